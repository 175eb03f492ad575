package schema

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// expectLevels checks a change under every level, given whether each of the two schemas reads the other's records.
func expectLevels(t *testing.T, old, next *Schema, isBackward, isForward bool) {
	t.Helper()
	for _, level := range Levels {
		want := map[string]bool{
			"NONE": true, "BACKWARD": isBackward, "FORWARD": isForward, "FULL": isBackward && isForward,
		}[strings.TrimSuffix(string(level), "_TRANSITIVE")]
		if got := verdict(level, next, old); (got == "") != want {
			t.Errorf("%s: got %q for\n%s\n%s", level, got, old.Text(), next.Text())
			return
		}
	}
}

// Every pair of types, at every kind of place. A pair is compatible only if it is listed, or is one type twice.
func TestAvroValuesKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	types := map[string]string{"int": `"int"`, "long": `"long"`, "bytes": `"bytes"`, "string": `"string"`}
	add := func(name, base, rest string) {
		if base == "fixed" {
			rest += `,"name":"F","size":12`
		}
		types[name] = fmt.Sprintf(`{"type":%q,%s}`, base, rest)
	}
	for name, time := range avroTimes {
		add(name, time.base.String(), fmt.Sprintf(`"logicalType":%q`, name))
	}
	for _, base := range []string{"bytes", "fixed"} {
		for _, digits := range [][2]int{{9, 2}, {12, 2}, {12, 4}} {
			add(fmt.Sprint(base, digits), base,
				fmt.Sprintf(`"logicalType":"decimal","precision":%d,"scale":%d`, digits[0], digits[1]))
		}
	}
	add("no scale", "bytes", `"logicalType":"decimal","precision":12`)
	add("scale 0", "bytes", `"logicalType":"decimal","precision":12,"scale":0`)
	add("big-decimal", "bytes", `"logicalType":"big-decimal"`)
	add("uuid", "string", `"logicalType":"uuid"`)
	add("duration", "fixed", `"logicalType":"duration"`)
	add("fixed", "fixed", `"doc":""`)
	readers := map[string][]string{
		"int": {"long"}, "bytes": {"string"}, "string": {"bytes"}, "uuid": {"string", "bytes"},
		"bytes[9 2]": {"bytes[12 2]"}, "fixed[9 2]": {"fixed[12 2]"}, "no scale": {"scale 0"}, "scale 0": {"no scale"},
	}
	reads := func(reader, writer string) bool {
		return reader == writer || strings.Contains(","+strings.Join(readers[writer], ",")+",", ","+reader+",")
	}
	for _, place := range []string{
		`%s`, `["null",%s]`, `{"type":"array","items":{"type":"map","values":[%s,"boolean"]}}`,
		record(`{"name":"next","type":["null","R"]},{"name":"a","type":%s}`),
	} {
		parsed := map[string]*Schema{}
		for name, text := range types {
			parsed[name] = mustParse(t, Avro, fmt.Sprintf(place, text))
		}
		for a, old := range parsed {
			for b, next := range parsed {
				expectLevels(t, old, next, reads(b, a), reads(a, b))
			}
		}
	}
}

func TestAvroAnnotationsKeepTheirMeaning(t *testing.T) {
	const changed = "LOGICAL_TYPE_CHANGED"
	checkChanges(t, Avro, func(s string) string { return `{"type":` + s + `}` }, []change{
		{`"long"`, `"long","logicalType":"epoch-seconds"`, "", ""},
		{`"long","logicalType":"epoch-seconds"`, `"long","logicalType":"epoch-minutes"`, changed, changed},
		{`"bytes","logicalType":"decimal","scale":2`, `"bytes","logicalType":"decimal","scale":4`, changed, changed},
		{`"int","logicalType":"date"`, `"long","logicalType":"date"`, changed, "TYPE_MISMATCH"},
		{`"long","connect.name":"io.debezium.time.Timestamp"`, `"long","connect.name":"io.debezium.time.MicroTimestamp"`,
			changed, changed},
		{`"bytes","connect.parameters":{"scale":"2"}`, `"bytes","connect.parameters":{"scale":"4"}`, changed, changed},
		{`"string","avro.java.string":"String"`, `"string","doc":"other"`, "", ""},
	})
}

// Protobuf's library is the oracle: a number may get another type only if the extremes of the old type read the same.
func TestProtobufNumbersKeepTheirValue(t *testing.T) {
	t.Parallel()
	signed32, signed64 := []any{int32(math.MinInt32), int32(math.MaxInt32)}, []any{int64(math.MinInt64), int64(1 << 40)}
	unsigned32, unsigned64 := []any{uint32(math.MaxUint32)}, []any{uint64(math.MaxUint64)}
	extremes := map[string][]any{
		"bool": {true}, "E": {protoreflect.EnumNumber(math.MinInt32), protoreflect.EnumNumber(math.MaxInt32)},
		"int32": signed32, "sint32": signed32, "sfixed32": signed32, "uint32": unsigned32, "fixed32": unsigned32,
		"int64": signed64, "sint64": signed64, "sfixed64": signed64, "uint64": unsigned64, "fixed64": unsigned64,
	}
	with := func(field string) *Schema {
		return mustParse(t, Protobuf, proto3("message M { "+field+" a = 1; } enum E { Z = 0; }"))
	}
	empty := func(of string) (*dynamicpb.Message, protoreflect.FieldDescriptor) {
		m, _ := with(of).format.(*protoFile).messageNamed("M") // The file has it.
		return dynamicpb.NewMessage(m), m.Fields().Get(0)
	}
	number := strings.NewReplacer("true", "1", "false", "0").Replace
	reads := func(reader, writer string) bool {
		if strings.HasPrefix(reader, "sint") != strings.HasPrefix(writer, "sint") {
			return false // Zigzag encoding is another one, although it can agree on single values.
		}
		for _, value := range extremes[writer] {
			written, from := empty(writer)
			read, to := empty(reader)
			written.Set(from, protoreflect.ValueOf(value))
			b, err := proto.Marshal(written)
			if err == nil {
				err = proto.Unmarshal(b, read)
			}
			if err != nil {
				t.Fatal(err)
			}
			if number(read.Get(to).String()) != number(fmt.Sprint(value)) {
				return false
			}
		}
		return true
	}
	for a := range extremes {
		for b := range extremes {
			isBackward, isForward := reads(b, a), reads(a, b)
			for _, place := range []string{"%s", "map<string, %s>"} {
				expectLevels(t, with(fmt.Sprintf(place, a)), with(fmt.Sprintf(place, b)), isBackward, isForward)
			}
		}
	}
}

func TestProtobufNamesKeepTheirNumbers(t *testing.T) {
	const field, value, fallback = "FIELD_NUMBER_REUSED", "ENUM_NUMBER_REUSED", "FIELD_DEFAULT_CHANGED"
	checkChanges(t, Protobuf, func(body string) string { return proto3("message M { " + body + " }") }, []change{
		{"int32 cents = 1; int32 degrees = 2;", "int32 degrees = 1; int32 cents = 2;", field, field},
		{"int32 a = 1; int32 b = 2;", "int32 a = 1; int32 c = 2; int32 b = 3;", field, field},
		{"int32 a = 1;", "int32 renamed = 1;", "", ""},
		{"int32 a = 1;", "reserved 1; string a = 2;", "", ""},
		{"string a = 1;", "repeated string a = 1;", "", "FIELD_NO_LONGER_REPEATED"},
		{"M a = 1;", "repeated M a = 1;", "", "FIELD_NO_LONGER_REPEATED"},
		{"enum E { Z = 0; A = 1; B = 2; } E e = 1;", "enum E { Z = 0; B = 1; A = 2; } E e = 1;", value, value},
		{"enum E { Z = 0; A = 1; } map<string, E> e = 1;", "enum E { Z = 0; N = 1; A = 2; } map<string, E> e = 1;",
			value, value},
		{"enum E { Z = 0; RED = 1; } E e = 1;", "enum F { Z = 0; SMALL = 1; } F e = 1;", value, value},
		{"enum E { Z = 0; A = 1; } E e = 1;", "enum F { Z = 0; A = 1; } F e = 1;", "", ""},
		{"enum E { Z = 0; A = 1; } E e = 1;", "enum E { Z = 0; RENAMED = 1; B = 2; } E e = 1;", "", ""},
		{"enum E { Z = 0; A = 1; } E e = 1;", "enum E { option allow_alias = true; Z = 0; B = 1; A = 1; } E e = 1;", "", ""},
	})
	checkChanges(t, Protobuf, func(body string) string { return proto2("message M { " + body + " }") }, []change{
		{"optional int32 a = 1;", "optional int32 a = 1 [default = 5];", fallback, fallback},
		{"optional int32 a = 1;", "optional int32 a = 1 [default = 0];", "", ""},
		{`optional string a = 1 [default = "x"];`, `optional bytes a = 1 [default = "x"];`, "", ""},
		{"enum E { A = 1; B = 2; } optional E e = 1;", "enum E { B = 2; A = 1; } optional E e = 1;", fallback, fallback},
	})
}

func TestJSONValuesKeepTheirMeaning(t *testing.T) {
	for _, c := range []struct {
		kind, old, next string
		isSame          bool
	}{
		{"string", `"format":"date"`, `"format":"date-time"`, false},
		{"integer", `"format":"unix-time"`, `"format":"unix-time-millis"`, false},
		{"string", `"contentEncoding":"base64"`, `"contentEncoding":"base16"`, false},
		{"string", `"title":"a"`, `"contentEncoding":"base64"`, false},
		{"string", `"contentMediaType":"image/png"`, `"contentMediaType":"text/html"`, false},
		{"number", `"connect.parameters":{"scale":"2"}`, `"connect.parameters":{"scale":"4"}`, false},
		{"integer", `"title":"org.apache.kafka.connect.data.Date"`, `"title":"io.debezium.time.Timestamp"`, false},
		{"string", `"title":"a"`, `"title":"b","format":"date"`, true},
		{"integer", `"format":"int32"`, `"format":"int64"`, true},
		{"string", `"format":"uri"`, `"format":"iri-reference"`, true},
	} {
		for _, place := range []string{
			`%s`, `{"oneOf":[{"type":"null"},%s]}`, `{"type":"object","properties":{"a b/~ü%%":{"items":%s}}}`,
			`{"$id":"http://example.com/a","items":{"$ref":"#/definitions/A"},"definitions":{"A":%s}}`, "a reference",
		} {
			with := func(keywords string) *Schema {
				text := fmt.Sprintf(`{"type":%q,%s}`, c.kind, keywords)
				if place == "a reference" {
					return mustParse(t, JSON, `{"items":{"$ref":"r.json"}}`, refer("r.json", JSON, text))
				}
				return mustParse(t, JSON, fmt.Sprintf(place, text))
			}
			expectLevels(t, with(c.old), with(c.next), c.isSame, c.isSame)
		}
	}
}

func TestJSONAnnotationsMoveWithTheirSubschemas(t *testing.T) {
	const blob, number = `{"type":"string","contentEncoding":"base64"}`, `{"type":"integer","format":"unix-time"}`
	checkChanges(t, JSON, func(s string) string { return `{"oneOf":[` + s + `]}` }, []change{
		{joined(blob, number), joined(number, blob), "", ""},
		{joined(blob, number), joined(`{"type":"null"}`, blob, number), "", "SUM_TYPE_NARROWED"},
	})
}
