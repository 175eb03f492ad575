package mcp

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Agents and their clients do not keep to a schema: they quote numbers, send lists and objects as text, and fill in ""
// for what they leave out. This file turns each form that has one meaning into that of the schema. Whatever it does not
// recognize stays as it is, and argument.parse refuses it.

// clamped are the arguments that only bound a call itself. A value beyond their range means the nearest one in it.
var clamped = []string{"limit", "lines", "max_wait_s", "watch_s"}

// textOf reads a JSON string. It is false for any other value.
func textOf(raw json.RawMessage) (text string, isText bool) {
	isText = bytes.HasPrefix(raw, []byte(`"`)) && json.Unmarshal(raw, &text) == nil
	return text, isText
}

// unquoted is the JSON in a string, if that begins with the bracket. Otherwise it is raw.
func unquoted(raw json.RawMessage, bracket string) json.RawMessage {
	text, _ := textOf(raw)
	if text = strings.TrimSpace(text); strings.HasPrefix(text, bracket) && json.Valid([]byte(text)) {
		return json.RawMessage(text)
	}
	return raw
}

// isBlank reports a value that stands for one that is left out.
func isBlank(raw json.RawMessage) bool {
	return len(raw) == 0 || string(raw) == "null" || string(raw) == `""`
}

func isComposite(raw json.RawMessage) bool { return len(raw) > 0 && (raw[0] == '[' || raw[0] == '{') }

// argumentsOf reads the arguments of a call by their names.
func argumentsOf(raw json.RawMessage) (map[string]json.RawMessage, error) {
	given := map[string]json.RawMessage{}
	raw = unquoted(bytes.TrimSpace(raw), "{")
	if !isBlank(raw) && json.Unmarshal(raw, &given) != nil {
		return nil, invalid("the arguments are no object", string(raw), "a JSON object")
	}
	return given, nil
}

// usualForm is a value in the form that the argument's schema gives.
func (a argument) usualForm(raw json.RawMessage) json.RawMessage {
	switch a.kind {
	case kindInteger:
		return a.integerForm(raw)
	case kindBoolean:
		if yes, err := userinput.Bool(scalarText(raw)); err == nil {
			return mustJSON(yes)
		}
	case kindStrings:
		return a.listForm(raw)
	case kindMap:
		return mapForm(raw)
	case kindString:
		if isComposite(raw) && !a.isDocument {
			return raw
		}
		return mustJSON(a.spelled(scalarText(raw)))
	}
	return raw
}

// scalarText is the content of a string, and the compact JSON of any other value.
func scalarText(raw json.RawMessage) string {
	if text, isText := textOf(raw); isText {
		return text
	}
	var compact bytes.Buffer
	_ = json.Compact(&compact, raw) // It has been decoded before.
	return compact.String()
}

// spelled is the allowed value that a text is but for case and hyphens, or else the text.
func (a argument) spelled(text string) string {
	fold := strings.NewReplacer("-", "_", " ", "_")
	for _, allowed := range a.oneOf {
		if strings.EqualFold(fold.Replace(allowed), fold.Replace(text)) {
			return allowed
		}
	}
	// A choice from never to always also takes a boolean.
	if yes, err := userinput.Bool(text); err == nil && slices.Index(a.oneOf, "never") == 0 {
		return map[bool]string{false: a.oneOf[0], true: a.oneOf[len(a.oneOf)-1]}[yes]
	}
	return text
}

// wholeNumber reads an integer, also one written as 4.0 or 1e3.
func wholeNumber(text string) (int64, bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}
	f, err := strconv.ParseFloat(text, 64)
	return int64(f), err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53
}

func (a argument) integerForm(raw json.RawMessage) json.RawMessage {
	text := strings.TrimSpace(scalarText(raw))
	n, isWhole := wholeNumber(text)
	if !isWhole && strings.HasSuffix(a.name, "_s") {
		d, err := userinput.Duration(text)
		n, isWhole = int64(math.Ceil(d.Seconds())), err == nil
	}
	if !isWhole {
		return raw
	}
	if slices.Contains(clamped, a.name) && n >= 0 {
		if fallback, has := a.fallback.(int64); has && n < a.min {
			n = fallback // A limit of 0 means "any".
		}
		n = min(n, a.max)
	}
	return mustJSON(n)
}

func (a argument) listForm(raw json.RawMessage) json.RawMessage {
	var items []json.RawMessage
	if json.Unmarshal(unquoted(raw, "["), &items) != nil {
		text, isText := textOf(raw)
		if isText && a.split != nil {
			return mustJSON(a.split(text))
		}
		items = []json.RawMessage{raw}
	}
	for i, item := range items {
		if string(item) != "null" && (a.isDocument || !isComposite(item)) {
			items[i] = mustJSON(scalarText(item))
		}
	}
	return mustJSON(items)
}

// splitNames reads names between commas or spaces.
func splitNames(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// splitCommand reads a command line. One that needs a shell gets one, which the plan shows.
func splitCommand(line string) []string {
	words := strings.Fields(line)
	setsVariable := len(words) > 0 && strings.Contains(words[0], "=")
	if setsVariable || strings.ContainsAny(line, "\"'\\$`|&;<>()*?~#\n") {
		return []string{"sh", "-c", line}
	}
	return words
}

func mapForm(raw json.RawMessage) json.RawMessage {
	var pairs map[string]json.RawMessage
	if json.Unmarshal(unquoted(raw, "{"), &pairs) != nil {
		return assignmentsForm(raw)
	}
	for name, value := range pairs {
		var list []string
		switch n, isWhole := wholeNumber(string(value)); {
		case string(value) == "null" || value[0] == '{':
		case isWhole:
			pairs[name] = mustJSON(strconv.FormatInt(n, 10))
		case value[0] != '[':
			pairs[name] = mustJSON(scalarText(value))
		case json.Unmarshal(argument{}.listForm(value), &list) == nil:
			pairs[name] = mustJSON(strings.Join(list, ","))
		}
	}
	return mustJSON(pairs)
}

// assignmentsForm reads NAME=VALUE, or a list of those, as a command line takes them.
func assignmentsForm(raw json.RawMessage) json.RawMessage {
	var assignments []string
	if json.Unmarshal(argument{}.listForm(raw), &assignments) != nil {
		return raw
	}
	pairs := map[string]string{}
	for _, one := range assignments {
		name, value, _ := strings.Cut(one, "=")
		// With a second = it may be one assignment or several.
		if _, isRepeated := pairs[name]; isRepeated || strings.Count(one, "=") != 1 {
			return raw
		}
		pairs[name] = value
	}
	return mustJSON(pairs)
}
