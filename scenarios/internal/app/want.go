package app

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// fanOutMax bounds the outputs of one input.
const fanOutMax = 10_000

// wants says how many outputs an input must have.
type wants struct {
	fixed      effect.Want
	field      string // when not "": it has a number of outputs, or an array with one element for each
	conditions []condition
}

// condition compares a field of an input with a value.
type condition struct{ field, op, value string }

var (
	conditionPattern = regexp.MustCompile(`^\s*([^<>=!]+?)\s*(==|!=|<=|>=|<|>|=)\s*([^<>=\s].*?)\s*$`)
	rangePattern     = regexp.MustCompile(`^(\d+)(\.\.(\d*))?$`)
)

// parseWants reads a fan-out (N, MIN..MAX, MIN.., any, or a field) and conditions such as amount>50.
func parseWants(fanOut string, where []string) (wants, error) {
	w := wants{fixed: effect.One}
	bounds := rangePattern.FindStringSubmatch(fanOut)
	switch {
	case fanOut == "":
	case fanOut == "any":
		w.fixed = effect.AtLeastOne
	case bounds != nil:
		least, leastErr := strconv.Atoi(bounds[1])
		most, mostErr := strconv.Atoi(cmp.Or(bounds[3], bounds[1]))
		if leastErr != nil || mostErr != nil || least > most || most > fanOutMax {
			err := fmt.Errorf("%s is not a number of outputs or a range such as 0..1, up to %d", fanOut, fanOutMax)
			return w, &SettingError{"fan_out", err}
		}
		if w.fixed = (effect.Want{Min: least, Max: most}); bounds[2] == ".." {
			w.fixed.Max = effect.Unbounded
		}
	default:
		field, err := parsePlace("field:" + strings.TrimPrefix(fanOut, "field:"))
		if err != nil {
			return w, &SettingError{"fan_out", err}
		}
		w.field = field.name
	}
	for _, given := range where {
		m := conditionPattern.FindStringSubmatch(given)
		if m == nil {
			err := fmt.Errorf("%q is not a condition: expected a field, one of == != < <= > >=, and a value, "+
				"such as 'amount>50' (in quotes, for the shell)", given)
			return w, &SettingError{"where", err}
		}
		field, err := parsePlace("field:" + m[1])
		if err != nil {
			return w, &SettingError{"where", err}
		}
		value := m[3]
		if last := len(value) - 1; last > 0 && value[0] == value[last] && strings.ContainsAny(value[:1], `"'`) {
			value = value[1:last]
		}
		w.conditions = append(w.conditions, condition{field.name, m[2], value})
	}
	return w, nil
}

// of is what one input wants. name stands for it in an error.
func (w wants) of(document any, name string) (effect.Want, error) {
	passes := true
	for _, c := range w.conditions {
		holds, err := c.holds(document)
		if err != nil {
			return effect.None, mistake("where", "%s%s%s cannot be decided for %s: %w", c.field, c.op, c.value, name, err)
		}
		passes = passes && holds
	}
	if !passes {
		return effect.None, nil
	}
	if w.field == "" {
		return w.fixed, nil
	}
	value, _ := lookup(document, w.field)
	if items, ok := value.([]any); ok {
		return effect.Want{Min: len(items), Max: len(items)}, nil
	}
	n, err := strconv.Atoi(scalar(value))
	if err != nil || n < 0 || n > fanOutMax {
		err := fmt.Errorf("expected a number, a range such as 0..1, any, or a field with an array or a count; "+
			"%s has no such field %s: %s", name, w.field, fieldsOf(document))
		return effect.None, &SettingError{"fan_out", err}
	}
	return effect.Want{Min: n, Max: n}, nil
}

// holds compares numbers as numbers, and text as text. A missing field is null. It refuses to guess how the program
// reads anything else, since an input that wrongly wants no output hides its loss.
func (c condition) holds(document any) (bool, error) {
	value, _ := lookup(document, c.field)
	got, orders := scalar(value), c.op[0] == '<' || c.op[0] == '>'
	a, b := decimal(got), decimal(c.value)
	switch value.(type) {
	case nil:
		return !orders && c.allows(strings.Compare("null", c.value)), nil
	case map[string]any, []any:
		if c.value == "null" && !orders {
			return c.allows(1), nil
		}
		return false, errors.New("the field is an object or an array: name a number or a text within it")
	}
	switch {
	case a != nil && b != nil:
		return c.allows(a.Cmp(b)), nil
	case b != nil && (orders || formatted.MatchString(got)):
		return false, fmt.Errorf("the field is %q, which is no plain number such as 1200.5", excerpt(got))
	case a != nil && (orders || formatted.MatchString(c.value)):
		return false, fmt.Errorf("the field is the number %s, and %q is no plain number such as 1200.5", got, c.value)
	}
	return c.allows(strings.Compare(got, c.value)), nil
}

var (
	plainNumber = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d{1,3})?$`)
	// formatted matches a number with separators, a currency or a percent sign.
	formatted = regexp.MustCompile(`^[-+(\s\p{Sc}]*\d[\d\s\p{Zs},.'_]*[)%\s\p{Sc}]*$`)
)

// decimal returns nil for text that is no number.
func decimal(text string) *big.Rat {
	if !plainNumber.MatchString(text) {
		return nil
	}
	number, _ := new(big.Rat).SetString(text)
	return number
}

// allows reports whether the operator holds for the result of a comparison.
func (c condition) allows(order int) bool {
	switch c.op {
	case "!=":
		return order != 0
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	case ">":
		return order > 0
	case ">=":
		return order >= 0
	}
	return order == 0
}
