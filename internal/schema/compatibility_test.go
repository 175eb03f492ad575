package schema

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var errorType = regexp.MustCompile(`errorType:.(\w+)`)

// verdict is the first code of a check, or "" for a compatible schema.
func verdict(level Level, next *Schema, earlier ...*Schema) string {
	var versions []Version
	for i, s := range earlier {
		versions = append(versions, Version{i + 1, s})
	}
	messages := strings.Join(Check(level, next, versions), " ")
	if match := errorType.FindStringSubmatch(messages); match != nil {
		return match[1]
	}
	return messages
}

// change is a schema before and after, with the verdicts in both directions.
type change struct{ old, next, backward, forward string }

func checkChanges(t *testing.T, kind Type, wrap func(string) string, changes []change) {
	t.Helper()
	for _, c := range changes {
		old, next := mustParse(t, kind, wrap(c.old)), mustParse(t, kind, wrap(c.next))
		if b, f := verdict(Backward, next, old), verdict(Forward, next, old); b != c.backward || f != c.forward {
			t.Errorf("%s to %s: got %q and %q, expected %q and %q", c.old, c.next, b, f, c.backward, c.forward)
		}
		if isFull := verdict(Full, next, old) == ""; isFull != (c.backward+c.forward == "") {
			t.Errorf("%s to %s: fully compatible is %v", c.old, c.next, isFull)
		}
	}
}

func asIs(s string) string { return s }

const noDefault = "READER_FIELD_MISSING_DEFAULT_VALUE"

func TestAvroCompatibility(t *testing.T) {
	checkChanges(t, Avro, asIs, []change{
		{`"int"`, `"double"`, "", "TYPE_MISMATCH"},
		{`"string"`, `"bytes"`, "", ""},
		{`"int"`, `["null","long"]`, "", "TYPE_MISMATCH"},
		{`["int","null"]`, `["null","string","int"]`, "", "MISSING_UNION_BRANCH"},
		{`{"type":"map","values":"int"}`, `{"type":"map","values":"long"}`, "", "TYPE_MISMATCH"},
		{`"int"`, `{"type":"int","logicalType":"date"}`, "LOGICAL_TYPE_CHANGED", "LOGICAL_TYPE_CHANGED"},
		{`{"type":"fixed","name":"a.F","size":1}`, `{"type":"fixed","name":"b.F","size":1}`, "", ""},
		{`{"type":"fixed","name":"F","size":1}`, `{"type":"fixed","name":"G","aliases":["F"],"size":2}`,
			"FIXED_SIZE_MISMATCH", "NAME_MISMATCH"},
		{record(""), record(`{"name":"a","type":"int","default":0}`), "", ""},
		{record(""), record(`{"name":"a","type":["null","int"]}`), noDefault, ""},
		{record(`{"name":"a","type":"int"}`), record(`{"name":"b","aliases":["a"],"type":"int"}`), "", noDefault},
		{record(`{"name":"a","type":["null","R"]}`), record(`{"name":"a","type":["R","int","null"]}`),
			"", "MISSING_UNION_BRANCH"},
	})
}

func TestFieldWithoutDefaultIsFoundInsideAUnion(t *testing.T) {
	old := mustParse(t, Avro, `["null",`+record("")+`]`)
	next := mustParse(t, Avro, `["null",`+record(`{"name":"a","type":"int"}`)+`]`)
	messages := Check(Backward, next, []Version{{1, old}})
	if len(messages) < 2 || !strings.Contains(messages[1], noDefault) {
		t.Errorf("got %q", messages)
	}
}

func TestEnumSymbolsChangeUnderFullOnlyWithADefault(t *testing.T) {
	checkChanges(t, Avro, func(s string) string { return `{"type":"enum","name":"E","symbols":` + s + `}` }, []change{
		{`["A"]`, `["A","B"]`, "", "MISSING_ENUM_SYMBOLS"},
		{`["A"],"default":"A"`, `["B"],"default":"B"`, "", ""},
	})
}

// Java's client takes an answer without messages for a yes.
func TestIncompatibleSchemasAlwaysHaveMessages(t *testing.T) {
	old := []Version{{3, mustParse(t, Avro, `"string"`)}}
	want := []string{
		"{errorType:'TYPE_MISMATCH', description:'The type at path '/' in the new schema cannot read the type in the " +
			"old schema', additionalInfo:'reader type: INT not compatible with writer type: STRING'}",
		"{oldSchemaVersion: 3}", `{oldSchema: '"string"'}`, "{validateFields: 'false', compatibility: 'BACKWARD'}",
	}
	if got := Check(Backward, mustParse(t, Avro, `"int"`), old); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	for _, level := range Levels {
		if got := Check(level, mustParse(t, JSON, `{}`), old); (len(got) == 0) != (level == None) {
			t.Errorf("another format under %s: got %q", level, got)
		}
	}
}

func TestOnlyTransitiveLevelsLookAtAllVersions(t *testing.T) {
	with := func(fields string) *Schema { return mustParse(t, Avro, record(fields)) }
	first, second, third := with(`{"name":"a","type":"int","default":0}`), with(""),
		with(`{"name":"a","type":"string","default":""}`)
	for _, level := range Levels {
		if got := verdict(level, third, first, second); (got != "") != level.IsTransitive() {
			t.Errorf("%s: got %q", level, got)
		}
	}
}

func TestProtobufCompatibility(t *testing.T) {
	const scalar, kind, label = "FIELD_SCALAR_KIND_CHANGED", "FIELD_KIND_CHANGED", "FIELD_NUMERIC_LABEL_CHANGED"
	message := func(body string) string {
		return "enum E { Z = 0; } message A {} message B {} message M { " + body + " }"
	}
	checkChanges(t, Protobuf, func(body string) string { return proto3(message(body)) }, []change{
		{"int32 a = 1;", "string b = 2;", "", ""},
		{"int32 a = 1; string s = 2;", "E b = 1; bytes s = 2;", "", ""},
		{"int32 a = 1;", "sint32 a = 1;", scalar, scalar},
		{"float a = 1;", "double a = 1;", scalar, scalar},
		{"bytes a = 1;", "A a = 1;", kind, kind},
		{"A a = 1;", "B a = 1;", "FIELD_NAMED_TYPE_CHANGED", "FIELD_NAMED_TYPE_CHANGED"},
		{"int32 a = 1;", "optional int32 a = 1;", "", ""},
		{"int32 a = 1;", "repeated int32 a = 1;", "", label},
		{"map<string, int32> a = 1;", "map<string, int64> b = 1;", "", "FIELD_RANGE_NARROWED"},
		{"map<string, int32> a = 1;", "map<string, string> a = 1;", scalar, scalar},
		{"map<string, A> a = 1;", "", "", ""},
		{"", "message Inner {}", "", "MESSAGE_REMOVED"},
		{"enum F { X = 0; }", "", "", ""},
		{"int32 a = 1;", "oneof o { int32 a = 1; int32 b = 2; }", "", "ONEOF_FIELD_REMOVED"},
		{"oneof o { int32 a = 1; }", "oneof o { int32 a = 1; int32 b = 2; }", "", "ONEOF_FIELD_REMOVED"},
		{"int32 a = 1; int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF", ""},
		{"int32 a = 1; oneof o { int32 b = 2; }", "oneof o { int32 a = 1; int32 b = 2; }",
			"FIELD_MOVED_TO_EXISTING_ONEOF", ""},
		{"oneof o { int32 a = 1; } oneof p { int32 b = 2; }", "oneof q { int32 a = 1; int32 b = 2; }",
			"FIELD_MOVED_TO_EXISTING_ONEOF", ""},
		{"oneof o { int32 a = 1; int32 b = 2; }", "oneof p { int32 a = 1; }", "ONEOF_FIELD_REMOVED", ""},
		{"oneof o { int32 a = 1; int32 b = 2; }", "", "", ""},
	})
	checkChanges(t, Protobuf, proto2, []change{
		{"message M {}", "message M { required int32 a = 1; }", "REQUIRED_FIELD_ADDED", "REQUIRED_FIELD_REMOVED"},
		{"message M { optional int32 a = 1; }", "message M { repeated int32 a = 1; }", label, label},
		{"package a;", "package b;", "PACKAGE_CHANGED", "PACKAGE_CHANGED"},
		{"message A {} message B {}", "message B {} message A {}", "", ""},
	})
}

func TestChangeInsideAReferenceIsFound(t *testing.T) {
	for _, c := range []struct {
		kind                  Type
		text, name, old, next string
	}{
		{Avro, `["null","R"]`, "R", record(`{"name":"a","type":"int"}`), record(`{"name":"a","type":"string"}`)},
		{JSON, `{"items":{"$ref":"r.json"}}`, "r.json", `{"type":"integer"}`, `{"type":"string"}`},
		{Protobuf, proto3(`import "r.proto"; message M { R r = 1; }`), "r.proto",
			proto3("message R { R r = 1; int32 a = 2; }"), proto3("message R { R r = 1; string a = 2; }")},
	} {
		with := func(text string) *Schema { return mustParse(t, c.kind, c.text, refer(c.name, c.kind, text)) }
		if verdict(Backward, with(c.next), with(c.old)) == "" || verdict(Backward, with(c.old), with(c.old)) != "" {
			t.Errorf("%s: the verdict does not follow the reference", c.kind)
		}
	}
}

func TestOptionalPropertyIsAddedBackwardOnlyToAClosedObject(t *testing.T) {
	const a, closed = `"properties":{"a":{"type":"string"}}`, `,"additionalProperties":false`
	const texts = `,"additionalProperties":{"type":"string"}`
	checkChanges(t, JSON, func(s string) string { return `{"type":"object",` + s + `}` }, []change{
		{`"properties":{}`, a, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{`"properties":{}`, `"properties":{"a":true}`, "", ""},
		{`"properties":{}` + closed, a + closed, "", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{`"properties":{}` + texts, a + texts, "", ""},
		{`"properties":{}` + texts, `"properties":{"a":{"type":"null"}}` + texts,
			"PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
			"PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"},
		{`"patternProperties":{"^a":{"type":"string"}}`, a, "", "PATTERN_PROPERTY_ADDED"},
		{`"patternProperties":{"^a":{"type":"null"}}` + closed,
			`"patternProperties":{"^a":{"type":"null"},"^b-.*":{"type":"string"}}` + closed, "", "PATTERN_PROPERTY_REMOVED"},
		{a, a + closed, "ADDITIONAL_PROPERTIES_REMOVED", ""},
		{a, a + texts, "ADDITIONAL_PROPERTIES_NARROWED", ""},
		{a, a + `,"required":["a"]`, "REQUIRED_ATTRIBUTE_ADDED", ""},
		{a, `"properties":{"a":{"type":"string","default":""}},"required":["a"]`, "", ""},
		{a, a + `,"dependencies":{"a":["b"]}`, "DEPENDENCY_ARRAY_ADDED", ""},
	})
}

func TestJSONSchemaCompatibility(t *testing.T) {
	const changed, draft2020 = "TYPE_CHANGED", `{"$schema":"https://json-schema.org/draft/2020-12/schema",`
	checkChanges(t, JSON, asIs, []change{
		{`false`, `{"type":"null"}`, "", changed},
		{`{"type":"null"}`, `{"description":"anything"}`, "", changed},
		{`{"type":"integer"}`, `{"type":"number"}`, "", "TYPE_NARROWED"},
		{`{"type":"string"}`, `{"type":["null","string"]}`, "", changed},
		{`{"type":["null","string"]}`, `{"type":["string","boolean","null"]}`, "", "SUM_TYPE_NARROWED"},
		{`{"oneOf":[{"type":"null"},{"type":"integer"}]}`, `{"oneOf":[{"type":"number"},{"type":"null"}]}`,
			"", "COMBINED_TYPE_SUBSCHEMAS_CHANGED"},
		{`{"oneOf":[{"type":"null"},{"type":"string"}]}`, `{"type":["null","string"]}`, "", "COMBINED_TYPE_CHANGED"},
		{`{"type":"string","enum":["a"]}`, `{"type":"string"}`, "", changed},
		{`{"const":1}`, `{"enum":[1.0,2]}`, "", "ENUM_ARRAY_NARROWED"},
		{`{"not":{"type":"number"}}`, `{"not":{"type":"integer"}}`, "", "NOT_TYPE_EXTENDED"},
		{`{"maxLength":1}`, `{"maxLength":2}`, "", "MAX_LENGTH_DECREASED"},
		{`{"minimum":1}`, `{"maximum":1}`, "MAXIMUM_ADDED", "MINIMUM_ADDED"},
		{`{"multipleOf":0.2}`, `{"multipleOf":0.1}`, "", "MULTIPLE_OF_EXPANDED"},
		{`{"pattern":"a"}`, `{"pattern":"b"}`, "PATTERN_CHANGED", "PATTERN_CHANGED"},
		{`{"items":{"type":"null"},"uniqueItems":true}`, `{"items":{"type":"null"}}`, "", "UNIQUE_ITEMS_ADDED"},
		{`{"items":[{},{"type":"null"}]}`, `{"items":[{}]}`, "", "ITEM_ADDED_TO_OPEN_CONTENT_MODEL"},
		{`{"items":[{}],"additionalItems":false}`, draft2020 + `"prefixItems":[{},{}],"items":false}`,
			"", "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{`{"items":{"$ref":"#"},"maxItems":1}`, `{"items":{"$ref":"#"}}`, "", "MAX_ITEMS_ADDED"},
	})
}

// A oneOf refuses what two of its subschemas accept, so it may grow only by a subschema that is disjoint from the
// others.
func TestOneOfGrowsWithoutOverlap(t *testing.T) {
	const narrowed, overlap = "SUM_TYPE_NARROWED", "ONEOF_SUBSCHEMAS_OVERLAP"
	tagged := func(tag string) string {
		return `{"type":"object","required":["tag"],"properties":{"tag":{"type":"string","enum":["` + tag + `"]}}}`
	}
	closed := func(names ...string) string {
		return `{"type":"object","additionalProperties":false,"properties":{"` + strings.Join(names, `":{},"`) + `":{}}}`
	}
	checkChanges(t, JSON, func(s string) string { return `{"oneOf":[` + s + `]}` }, []change{
		{`{"type":"null"},{"type":"integer"}`, `{"type":"null"},{"type":"integer"},{"type":"string"}`, "", narrowed},
		{`{"type":"null"},{"type":"integer"}`, `{"type":"null"},{"type":"integer"},{"type":"number"}`, overlap, narrowed},
		{`{"const":1,"title":"a"},{"const":2}`, `{"const":1},{"const":2},{"const":1.5}`, "", narrowed},
		{joined(tagged("a"), tagged("b")), joined(tagged("a"), tagged("b"), tagged("c")), "", narrowed},
		{joined(closed("a"), closed("b")), joined(closed("a", "c"), closed("b", "d")), "",
			"COMBINED_TYPE_SUBSCHEMAS_CHANGED"},
		{joined(closed("a"), closed("b")), joined(closed("a"), closed("b"), closed("c")), "", narrowed},
		{joined(closed("a"), closed("b")), joined(closed("a", "b"), closed("b")), overlap,
			"COMBINED_TYPE_SUBSCHEMAS_CHANGED"},
	})
}

func TestLongOneOfIsComparedWithinTheBound(t *testing.T) {
	for _, branch := range []string{`{"const":%[1]d}`, `{"type":"object","properties":{"p%[1]d":{"type":"null"}}}`} {
		branches := repeated(1000, branch, ",")
		old, next := mustParse(t, JSON, `{"oneOf":[`+branches+`]}`), mustParse(t, JSON,
			`{"oneOf":[`+branches+`,{"type":"null"}]}`)
		if got := verdict(Backward, next, old); got != "" {
			t.Errorf("%s: got %s", branch, got)
		}
	}
}

// B is first compared while A is assumed to be compatible, in a branch that then fails. B's result must not be cached.
func TestSuccessUnderAFalseAssumptionIsForgotten(t *testing.T) {
	with := func(kind, first string) *Schema {
		return mustParse(t, JSON, `{"properties":{"1":`+first+`,"2":{"$ref":"#/definitions/B"}},"definitions":{
			"A":{"properties":{"b":{"$ref":"#/definitions/B"},"z":{"type":"`+kind+`"}}},
			"B":{"properties":{"a":{"$ref":"#/definitions/A"}}}}}`)
	}
	const a = `{"$ref":"#/definitions/A"}`
	if verdict(Backward, with("null", `{"anyOf":[`+a+`,true]}`), with("string", a)) != "TYPE_CHANGED" {
		t.Error("the change of z is not found by way of B")
	}
}

func TestComparisonIsBounded(t *testing.T) {
	doubling := func(leaf string) *Schema {
		return mustParse(t, JSON, `{"$ref":"#/definitions/0","definitions":{"60":{"type":"`+leaf+`"},`+repeated(60,
			`"%[1]d":{"properties":{"a":{"$ref":"#/definitions/%[2]d"},"b":{"$ref":"#/definitions/%[2]d"}}}`, ",")+"}}")
	}
	messages := Check(Full, doubling("number"), []Version{{1, doubling("integer")}})
	if len(messages) > differencesMax+3 || !strings.Contains(messages[0], "TYPE_NARROWED") {
		t.Errorf("got %d messages: %.200s", len(messages), messages[0])
	}
	chain := mustParse(t, JSON, `{"$ref":"#/definitions/0","definitions":{"1100":{},`+
		repeated(1100, `"%[1]d":{"items":{"$ref":"#/definitions/%[2]d"}}`, ",")+"}}")
	if got := verdict(Backward, chain, mustParse(t, JSON, `{"items":{"$ref":"#"}}`)); got != "TOO_COMPLEX" {
		t.Errorf("got %q", got)
	}
}
