package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A JSON tree is nil, a bool, a json.Number, a string, a []any or an object.

// object is a JSON object that keeps the order of its members, as a registry does.
type object []member

type member struct {
	name  string
	value any
}

func (o object) lookup(name string) (any, bool) {
	for _, m := range o {
		if m.name == name {
			return m.value, true
		}
	}
	return nil, false
}

func (o object) get(name string) any {
	value, _ := o.lookup(name)
	return value
}

// without returns the members with other names than these.
func (o object) without(names ...string) object {
	return slices.DeleteFunc(slices.Clone(o), func(m member) bool { return slices.Contains(names, m.name) })
}

// A number is compared exactly, so without these limits 1e999999 would take a megabyte and a long time.
const (
	numberMaxBytes = 1000
	exponentMax    = 1000
)

// checkJSON returns an error unless text is one JSON value within the limits on depth and numbers.
func checkJSON(text []byte) error {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			i = endOfString(text, i)
		case c == '{' || c == '[':
			depth++
			if depth > DepthMax {
				return errDepth
			}
		case c == '}' || c == ']':
			depth--
		case c >= '0' && c <= '9':
			number := text[i : len(text)-len(bytes.TrimLeft(text[i:], "0123456789.eE+-"))]
			if isHugeNumber(number) {
				return fmt.Errorf("the number %.40s has more than %d digits, or an exponent beyond %d",
					number, numberMaxBytes, exponentMax)
			}
			i += len(number) - 1
		}
	}
	if !utf8.Valid(text) {
		return errors.New("not JSON: invalid UTF-8")
	}
	if json.Valid(text) {
		return nil
	}
	err := json.Unmarshal(text, new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("not JSON: %w, at byte %d", err, syntax.Offset)
	}
	return fmt.Errorf("not JSON: %w", err)
}

func isHugeNumber(number []byte) bool {
	exponent := 0
	if at := bytes.IndexAny(number, "eE"); at >= 0 {
		exponent, _ = strconv.Atoi(string(number[at+1:])) // Out of range gives the largest int.
	}
	return len(number) > numberMaxBytes || exponent > exponentMax || exponent < -exponentMax
}

// endOfString returns the index of the quote that closes the one at start, or one beyond the text.
func endOfString(text []byte, start int) int {
	i := start + 1
	for ; i < len(text) && text[i] != text[start]; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}

// parseTree parses JSON. If a name is repeated, the member keeps the position of the first and the value of the last.
func parseTree(text []byte) (any, error) {
	if err := checkJSON(text); err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return readTree(decoder)
}

func readTree(decoder *json.Decoder) (any, error) {
	token, err := decoder.Token()
	if _, opens := token.(json.Delim); err != nil || !opens {
		return token, err
	}
	items := []any{} // An object's names and values alternate.
	for decoder.More() {
		item, err := readTree(decoder)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	if _, err := decoder.Token(); err != nil || token == json.Delim('[') {
		return items, err
	}
	members, places := make(object, 0, len(items)/2), map[string]int{}
	for pair := range slices.Chunk(items, 2) {
		name := pair[0].(string)
		if at, ok := places[name]; ok {
			members[at].value = pair[1]
			continue
		}
		places[name], members = len(members), append(members, member{name, pair[1]})
	}
	return members, nil
}

// appendTree appends a tree as JSON without white space.
func appendTree(dst []byte, tree any) []byte {
	switch v := tree.(type) {
	case bool:
		return strconv.AppendBool(dst, v)
	case json.Number:
		return append(dst, v...)
	case string:
		return appendQuoted(dst, v)
	case []any:
		dst = append(dst, '[')
		for _, item := range v {
			dst = append(appendTree(dst, item), ',')
		}
		return closeList(dst, ']')
	case object:
		dst = append(dst, '{')
		for _, m := range v {
			dst = append(appendTree(append(appendQuoted(dst, m.name), ':'), m.value), ',')
		}
		return closeList(dst, '}')
	}
	return append(dst, "null"...)
}

// closeList ends an array or an object in which a comma follows every element.
func closeList(dst []byte, bracket byte) []byte {
	return append(bytes.TrimSuffix(dst, []byte{','}), bracket)
}

// appendQuoted escapes only what JSON requires, as Jackson does for Confluent's registry.
func appendQuoted(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else if at := strings.IndexByte("\"\\\b\f\n\r\t", c); at >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[at])
		} else {
			dst = fmt.Appendf(dst, `\u%04X`, c)
		}
	}
	return append(dst, '"')
}

// sortedTree returns a copy in which the members of every object are in the order of their names.
func sortedTree(tree any) any {
	switch v := tree.(type) {
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = sortedTree(item)
		}
		return items
	case object:
		members := make(object, len(v))
		for i, m := range v {
			members[i] = member{m.name, sortedTree(m.value)}
		}
		slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
		return members
	}
	return tree
}

// withUniformNumbers changes a tree so that numbers of the same value have the same text, and returns it.
func withUniformNumbers(tree any) any {
	switch v := tree.(type) {
	case json.Number:
		return uniformNumber(v)
	case []any:
		for i, item := range v {
			v[i] = withUniformNumbers(item)
		}
	case object:
		for i, m := range v {
			v[i].value = withUniformNumbers(m.value)
		}
	}
	return tree
}

// uniformNumber writes a number exactly, as its significant digits and an exponent: 1.50 is 15e-1.
func uniformNumber(number json.Number) json.Number {
	unsigned := strings.TrimPrefix(string(number), "-")
	sign := string(number[:len(number)-len(unsigned)])
	mantissa, power, _ := strings.Cut(strings.ToLower(unsigned), "e")
	exponent, _ := strconv.Atoi(power) // checkJSON has bounded it, and none gives 0.
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimLeft(whole+fraction, "0")
	significant := strings.TrimRight(digits, "0")
	if significant == "" {
		return "0"
	}
	exponent += len(digits) - len(significant) - len(fraction)
	return json.Number(sign + significant + "e" + strconv.Itoa(exponent))
}

// excerpt returns the beginning of a value, for an error.
func excerpt(tree any) string {
	switch tree.(type) {
	case []any:
		return "an array"
	case object:
		return "an object"
	case string:
		return fmt.Sprintf("%.60q", tree)
	}
	return fmt.Sprintf("%.60s", appendTree(nil, tree))
}
