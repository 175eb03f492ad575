package schema

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// drawJSONSchema uses every keyword that the comparison looks at, except default.
func drawJSONSchema(d dice, depth int) string {
	sub := func(step string) string {
		if depth == 0 {
			return d.pick(step, "true", "false", `{"type":"null"}`, `{"type":"integer"}`, `{"type":"number"}`)
		}
		return drawJSONSchema(d.at(step), depth-1)
	}
	with := func(n int, keyword, step string) string {
		if d.roll(keyword, n) > 0 {
			return ""
		}
		return fmt.Sprintf("%q:%s", keyword, sub(step))
	}
	typed := func(name string) string { return d.pick("typed", `"type":"`+name+`"`, `"type":"`+name+`"`, "") }
	switch d.roll("kind", 5+5*min(depth, 1)) {
	case 0:
		return "{" + d.pick("type", "", `"type":"null"`, `"type":["null","string"]`,
			`"type":["integer","null","object"]`) + "}"
	case 1:
		return "{" + joined(typed("string"), d.rarely(2, "length", `"maxLength":1`, `"minLength":2`, `"pattern":"^a"`)) + "}"
	case 2:
		return "{" + joined(typed(d.pick("number", "integer", "number")), d.rarely(2, "bound", `"minimum":1`,
			`"maximum":1`, `"exclusiveMinimum":1`, `"exclusiveMaximum":1`, `"multipleOf":2`, `"multipleOf":0.5`)) + "}"
	case 3:
		return "{" + d.pick("values", `"const":1`, `"enum":[1.0,"a"]`, `"enum":[1.50,null]`, `"const":1.5`,
			`"const":[1]`) + "}"
	case 4:
		return "{" + joined(typed("array"), d.pick("items", "", `"items":`+sub("0"), `"items":[`+sub("0")+"]"),
			with(3, "additionalItems", "rest"), d.rarely(3, "size", `"maxItems":1`, `"minItems":2`, `"uniqueItems":true`)) + "}"
	case 5, 6, 7:
		return "{" + joined(typed("object"), `"properties":{`+joined(with(2, "a", "a"), with(3, "xa", "xa"))+"}",
			d.pick("patterns", "", "", `"patternProperties":{`+joined(with(2, "^x", "x"), with(3, "a$", "a"), with(3, "^y",
				"y"))+"}"),
			d.pick("rest", "", `"additionalProperties":false`, `"additionalProperties":`+sub("rest")),
			d.rarely(2, "more", `"required":["a"]`, `"required":["a"]`, `"maxProperties":1`, `"dependencies":{"a":["y"]}`,
				`"dependencies":{"a":`+sub("dependent")+"}")) + "}"
	}
	parts := joined(sub("0"), sub("1"), d.pick("third", "", sub("2")))
	return "{" + d.pick("combined", `"oneOf":[`+parts+"]", `"oneOf":[`+parts+"]", `"anyOf":[`+parts+"]",
		`"allOf":[`+parts+"]", `"not":`+sub("0"), `"allOf":[`+sub("0")+"]") + "}"
}

// jsonDocuments are made of the names and the values that the generated schemas tell apart.
func jsonDocuments() []string {
	scalars := []string{"null", "true", "0", "1", "2", "1.5", "0.3", `""`, `"a"`, `"bb"`, `"ab"`, "[]", "{}"}
	around := func(values []string) (all []string) {
		for _, v := range values {
			all = append(all, "["+v+"]", "[1,"+v+"]", "["+v+","+v+"]", `{"a":1,"y":`+v+"}", `{"a":null,"x":`+v+"}")
			for _, name := range []string{"a", "xa", "x", "y", "ba", "z"} {
				all = append(all, fmt.Sprintf("{%q:%s}", name, v))
			}
		}
		return all
	}
	return slices.Concat(scalars, around(scalars), around([]string{"[1]", "[null]", `{"a":1}`, `{"a":null}`, `{"x":1}`}))
}

// The validator is the oracle: no document that the writer accepts may be rejected by a reader that is called compatible.
func TestNoDocumentBreaksACompatibleJSONSchema(t *testing.T) {
	t.Parallel()
	texts := jsonDocuments()
	documents := make([]any, len(texts))
	for i, text := range texts {
		documents[i], _ = jsonschema.UnmarshalJSON(bytes.NewReader([]byte(text))) // They are JSON.
	}
	pairs, compatible, wrong := 0, 0, 0
	for seed := 0; pairs < 4000; seed++ {
		old, next := versions(seed)
		a, b := drawJSONSchema(old, 1+seed%2), drawJSONSchema(next, 1+seed%2)
		if a == b {
			continue
		}
		both := [2]*Schema{mustParse(t, JSON, a), mustParse(t, JSON, b)}
		for i, reader := range both {
			writer := both[1-i]
			if got := verdict(Backward, reader, reader); got != "" {
				t.Errorf("%s is not compatible with itself: %s", reader.Text(), got)
			}
			pairs++
			if verdict(Backward, reader, writer) != "" {
				continue
			}
			compatible++
			if at := slices.IndexFunc(documents, func(document any) bool {
				return reader.format.(*jsonSchema).root.Validate(document) != nil &&
					writer.format.(*jsonSchema).root.Validate(document) == nil
			}); at >= 0 {
				wrong++
				if wrong <= 5 {
					t.Errorf("%s breaks\nreader %s\nwriter %s", texts[at], reader.Text(), writer.Text())
				}
			}
		}
	}
	t.Logf("%d of %d pairs are compatible", compatible, pairs)
	if wrong > 0 || compatible < pairs/10 {
		t.Errorf("%d of %d compatible pairs are broken by a document", wrong, compatible)
	}
}
