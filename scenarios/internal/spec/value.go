package spec

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Values at run time are int64, float64, bool, string, time.Duration, []any and
// map[string]any, as their types say.

// ToValue turns a verb's typed output into a value.
func ToValue(v any) any { return toValue(reflect.ValueOf(v)) }

func toValue(v reflect.Value) any {
	if v.Type() == durationType {
		return time.Duration(v.Int())
	}
	if n, ok := v.Interface().(json.Number); ok {
		if whole, err := n.Int64(); err == nil {
			return whole
		}
		f, _ := n.Float64() // Beyond its range it is the nearest infinity.
		return f
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return nil
		}
		return toValue(v.Elem())
	case reflect.Map:
		out := map[string]any{}
		for key, item := range v.Seq2() {
			out[key.String()] = toValue(item)
		}
		return out
	case reflect.Bool:
		return v.Bool()
	case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64:
		return v.Int()
	case reflect.Float64:
		return v.Float()
	case reflect.String:
		return v.String()
	case reflect.Slice:
		out := make([]any, 0, v.Len())
		for i := range v.Len() {
			out = append(out, toValue(v.Index(i)))
		}
		return out
	case reflect.Struct:
		out := map[string]any{}
		for _, member := range membersOf(v.Type()) {
			name, _, _ := strings.Cut(member.Tag.Get("json"), ",")
			out[name] = toValue(v.FieldByIndex(member.Index))
		}
		return out
	default:
		panic(fmt.Sprintf("spec: %s is not a scenario value", v.Type()))
	}
}

// FromValue fills the struct that target points to from an object value. Fields
// without a value keep their zero.
func FromValue(value map[string]any, target any) error {
	v := reflect.ValueOf(target).Elem()
	for _, member := range membersOf(v.Type()) {
		name, _, _ := strings.Cut(member.Tag.Get("json"), ",")
		given, ok := value[name]
		if !ok || given == nil {
			continue
		}
		if err := setValue(v.FieldByIndex(member.Index), given); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// SetValue is FromValue for the one field that target points to.
func SetValue(target, value any) error { return setValue(reflect.ValueOf(target).Elem(), value) }

func setValue(field reflect.Value, given any) error {
	switch {
	case field.Type() == reflect.TypeFor[Curve]():
		curve, err := curveFrom(given)
		field.Set(reflect.ValueOf(curve))
		return err
	case field.Kind() == reflect.Struct:
		members, ok := given.(map[string]any)
		if !ok {
			return fmt.Errorf("want a mapping, got %T", given)
		}
		return FromValue(members, field.Addr().Interface())
	case field.Kind() == reflect.Slice:
		list, ok := given.([]any)
		if !ok {
			return fmt.Errorf("want a list, got %T", given)
		}
		out := reflect.MakeSlice(field.Type(), len(list), len(list))
		for i, item := range list {
			if err := setValue(out.Index(i), item); err != nil {
				return err
			}
		}
		field.Set(out)
		return nil
	case field.Kind() == reflect.Map:
		entries, ok := given.(map[string]any)
		if !ok {
			return fmt.Errorf("want a mapping, got %T", given)
		}
		field.Set(reflect.MakeMap(field.Type()))
		for key, entry := range entries {
			item := reflect.New(field.Type().Elem()).Elem()
			if err := setValue(item, entry); err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
			field.SetMapIndex(reflect.ValueOf(key), item)
		}
		return nil
	case given == nil:
		return errors.New("it has no value")
	case field.Kind() == reflect.Pointer:
		field.Set(reflect.New(field.Type().Elem()))
		return setValue(field.Elem(), given)
	case field.Kind() == reflect.Float64:
		if n, ok := given.(int64); ok {
			field.SetFloat(float64(n))
			return nil
		}
	}
	source := reflect.ValueOf(given)
	if !source.CanConvert(field.Type()) || (field.Kind() == reflect.String) != (source.Kind() == reflect.String) {
		return fmt.Errorf("want %s, got %T", field.Type(), given)
	}
	field.Set(source.Convert(field.Type()))
	return nil
}

// Format renders a value for people: short, stable, without Go syntax.
func Format(value any) string {
	switch v := value.(type) {
	case nil:
		return "none"
	case string:
		return v
	case bool:
		return strconv.FormatBool(v)
	case int64:
		return strconv.FormatInt(v, 10)
	case float64:
		return formatFloat(v)
	case time.Duration:
		return v.String()
	case []any:
		return strings.Join(xslices.Map(v, Format), " ")
	case map[string]any:
		keys := slices.Sorted(maps.Keys(v))
		parts := xslices.Map(keys, func(k string) string { return k + "=" + Format(v[k]) })
		return strings.Join(parts, " ")
	default:
		return fmt.Sprint(v)
	}
}

// formatFloat keeps four decimals at most: 0.2357, 12.5, 3.
func formatFloat(f float64) string {
	text := strconv.FormatFloat(f, 'f', 4, 64)
	text = strings.TrimRight(text, "0")
	return strings.TrimSuffix(text, ".")
}

// Compare applies an operator of a criterion. The operands have been
// type-checked; an error means that there is no value to compare (none).
func Compare(op string, observed, expected any) (bool, error) {
	if observed == nil {
		return false, nil
	}
	if op == "==" || op == "!=" {
		if err := checkComparable(observed, expected); err != nil {
			return false, err
		}
	}
	switch op {
	case "==":
		return equal(observed, expected), nil
	case "!=":
		return !equal(observed, expected), nil
	case "contains":
		list, ok := observed.([]any)
		if !ok {
			return false, fmt.Errorf("contains needs a list, got %T", observed)
		}
		for _, item := range list {
			if equal(item, expected) {
				return true, nil
			}
		}
		return false, nil
	case "excludes":
		contains, err := Compare("contains", observed, expected)
		return !contains, err
	}
	a, aok := number(observed)
	b, bok := number(expected)
	if !aok || !bok {
		return false, fmt.Errorf("%s needs numbers, got %s and %s", op, Format(observed), Format(expected))
	}
	switch op {
	case "<":
		return a < b, nil
	case "<=":
		return a <= b, nil
	case ">":
		return a > b, nil
	case ">=":
		return a >= b, nil
	}
	return false, fmt.Errorf("unknown operator %q", op)
}

func number(v any) (float64, bool) {
	switch n := v.(type) {
	case int64:
		return float64(n), true
	case float64:
		return n, true
	case time.Duration:
		return float64(n), true
	}
	return 0, false
}

func equal(a, b any) bool {
	if x, ok := number(a); ok {
		y, ok := number(b)
		return ok && x == y
	}
	return reflect.DeepEqual(a, b)
}

// kindOf is the kind of a value. That of none is any.
func kindOf(value any) Kind {
	switch value.(type) {
	case int64:
		return KindInt
	case float64:
		return KindFloat
	case bool:
		return KindBool
	case string:
		return KindString
	case time.Duration:
		return KindDuration
	case []any:
		return KindList
	case map[string]any:
		return KindMap
	}
	return KindAny
}

// checkComparable refuses two values that differ by their types alone. A != of them would always hold.
func checkComparable(a, b any) error {
	x, y := Type{Kind: kindOf(a)}, Type{Kind: kindOf(b)}
	switch {
	case a == nil || b == nil:
		return errors.New("one side of the comparison has no value")
	case x.Kind == y.Kind, x.is(KindInt, KindFloat) && y.is(KindInt, KindFloat):
		return nil
	}
	return fmt.Errorf("cannot compare the %s %s with the %s %s", x.Kind, Named(Format(a)), y.Kind, Named(Format(b)))
}

// conform gives a value whose type was not known before the run as the wanted type, if that loses nothing.
func conform(value any, want Type) (any, error) {
	got := kindOf(value)
	switch {
	case want.Kind == KindAny, got == want.Kind && want.Elem == nil, got == KindInt && want.Kind == KindFloat:
		return value, nil
	case got == KindMap && (want.Kind == KindMap || want.Kind == KindObject):
		return value, nil
	case want.Kind == KindList:
		items, isList := value.([]any)
		if !isList {
			items = []any{value}
		}
		out := make([]any, len(items))
		for i, item := range items {
			var err error
			if out[i], err = conform(item, *want.Elem); err != nil {
				return nil, err
			}
		}
		return out, nil
	case !(Type{Kind: got}).isScalar():
		return nil, fmt.Errorf("want %s, got %s", want, Format(value))
	}
	return ParseScalar(want, exactText(value))
}
