package app

import (
	"cmp"
	"fmt"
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
	for _, c := range w.conditions {
		if !c.holds(document) {
			return effect.None, nil
		}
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

// holds compares numbers as numbers, and all else as text. A missing field is null.
func (c condition) holds(document any) bool {
	value, _ := lookup(document, c.field)
	got := scalar(value)
	if value == nil {
		if got = "null"; c.op[0] == '<' || c.op[0] == '>' {
			return false
		}
	}
	order := strings.Compare(got, c.value)
	a, aErr := strconv.ParseFloat(got, 64)
	b, bErr := strconv.ParseFloat(c.value, 64)
	if aErr == nil && bErr == nil {
		order = cmp.Compare(a, b)
	}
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
