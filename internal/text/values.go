package text

import (
	"bytes"
	"encoding/json"
	"reflect"
	"unicode/utf8"
)

// Marshal is json.Marshal with every string and map key of v encoded, where json.Marshal would silently replace
// what is not UTF-8. A value with ordinary strings gives the same bytes as with json.Marshal. v is not changed.
func Marshal(v any) ([]byte, error) {
	if v != nil {
		encoded, _ := mapStrings(reflect.ValueOf(v), Encode)
		v = encoded.Interface()
	}
	return json.Marshal(v)
}

// Unmarshal reads what Marshal wrote into the zero value that v points to.
func Unmarshal(data []byte, v any) error {
	if err := json.Unmarshal(data, v); err != nil || !bytes.Contains(data, []byte(opening)) {
		return err
	}
	target := reflect.ValueOf(v).Elem()
	decoded, _ := mapStrings(target, Decode)
	target.Set(decoded)
	return nil
}

// FindInvalid returns a string or map key of v that is not UTF-8: the least, if there are several.
func FindInvalid(v any) (s string, isFound bool) {
	mapStrings(reflect.ValueOf(v), func(one string) string {
		if !utf8.ValidString(one) && (!isFound || one < s) {
			s, isFound = one, true
		}
		return one
	})
	return s, isFound
}

// mapStrings returns v with f applied to each string that exported fields lead to. It copies what it changes and
// shares the rest. v must have no cycle.
func mapStrings(v reflect.Value, f func(string) string) (out reflect.Value, isChanged bool) {
	switch v.Kind() {
	case reflect.String:
		if s := f(v.String()); s != v.String() {
			return reflect.ValueOf(s).Convert(v.Type()), true
		}
	case reflect.Interface:
		if elem, isChanged := mapStrings(v.Elem(), f); isChanged {
			return elem, true
		}
	case reflect.Pointer:
		if elem, isChanged := mapStrings(v.Elem(), f); isChanged {
			return shallowCopy(elem).Addr(), true
		}
	case reflect.Struct:
		return mapParts(v, v.NumField(), reflect.Value.Field, f)
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			return mapParts(v, v.Len(), reflect.Value.Index, f)
		}
	case reflect.Map:
		out = reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, value := range v.Seq2() {
			key, isKeyChanged := mapStrings(key, f)
			value, isValueChanged := mapStrings(value, f)
			out.SetMapIndex(key, value)
			isChanged = isChanged || isKeyChanged || isValueChanged
		}
		if isChanged {
			return out, true
		}
	}
	return v, false
}

// mapParts is mapStrings for the n fields or elements of v.
func mapParts(v reflect.Value, n int, part func(reflect.Value, int) reflect.Value,
	f func(string) string) (out reflect.Value, isChanged bool) {
	out = v
	for i := range n {
		if !part(v, i).CanInterface() {
			continue
		}
		if mapped, isPartChanged := mapStrings(part(v, i), f); isPartChanged {
			if !isChanged {
				out, isChanged = shallowCopy(v), true
			}
			part(out, i).Set(mapped)
		}
	}
	return out, isChanged
}

func shallowCopy(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	if v.Kind() == reflect.Slice {
		v = reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v)
	}
	out.Set(v)
	return out
}
