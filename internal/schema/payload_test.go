package schema

import (
	"encoding/binary"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

var everyAvroType = record(`{"name":"n","type":"null"},{"name":"b","type":"boolean"},{"name":"i","type":"int"},
	{"name":"l","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"f","type":"float"},
	{"name":"d","type":"double"},{"name":"y","type":"bytes"},{"name":"s","type":"string"},
	{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},
	{"name":"x","type":{"type":"fixed","name":"n.X","size":2}},{"name":"a","type":{"type":"array","items":"int"}},
	{"name":"m","type":{"type":"map","values":"E"}},{"name":"o","type":["null","R"]},
	{"name":"u","type":["null","int","long"]}`)

const everyAvroValue = `{"n":null,"b":true,"i":-1,"l":{"long":9007199254740993},"f":0.1,"d":"NaN","y":"\u0000\u00ff",` +
	`"s":"é\"","e":"B","x":"ab","a":[1,2],"m":{"k":"A"},"o":null,"u":{"long":1}}`

func TestWireFormat(t *testing.T) {
	if id, body, ok := Split(append(AppendHeader(nil, 258), "x"...)); id != 258 || string(body) != "x" || !ok {
		t.Errorf("got %d, %q, %v", id, body, ok)
	}
	for _, b := range []string{"", "\x00\x00\x00\x00", "\x01\x00\x00\x00\x01"} {
		if _, _, ok := Split([]byte(b)); ok {
			t.Errorf("%q is taken for the wire format", b)
		}
	}
}

func TestEncode(t *testing.T) {
	roundTrip(t, mustParse(t, Avro, everyAvroType), everyAvroValue)
	roundTrip(t, mustParse(t, Protobuf, everyProto3), `{"lines":{"a":{"cents":"0"}},"cash":false,"gift_note":"","codes":`+
		`[-1],"at":"2026-01-31T12:00:00Z","extra":{"@type":"x/shop.Order.Line","cents":"5"}}`)
	optional := record(`{"name":"a","type":["null","string"]},{"name":"b","type":"int","default":3}`)
	for _, c := range []struct {
		kind                        Type
		schema, json, message, body string
	}{
		{Avro, optional, `{"a":"x"}`, "", "\x02\x02x\x06"},
		{Avro, optional, `{"b":1,"a":{"string":"x"}}`, "", "\x02\x02x\x02"},
		{Avro, optional, `{}`, "", "\x00\x06"},
		{Avro, `["int","string"]`, `"x"`, "", "\x02\x02x"},
		{Avro, `"bytes"`, `"ab"`, "", "ab"},
		{JSON, `{}`, "{ \"a\": 1.0 }\n", "", `{"a":1.0}`},
		{Protobuf, everyProto3, `{"giftNote":"x"}`, "", "\x00\x22\x01x"},
		{Protobuf, everyProto3, `{}`, "Refund", "\x02\x02"},
		{Protobuf, everyProto3, `{"cents":1}`, "shop.Order.Line", "\x04\x00\x00\x08\x01"},
	} {
		if body, err := mustParse(t, c.kind, c.schema).Encode(nil, []byte(c.json), c.message); string(body) != c.body {
			t.Errorf("%s: got %q, %v; expected %q", c.json, body, err, c.body)
		}
	}
}

func TestJSONThatDoesNotFitIsRefused(t *testing.T) {
	nested := record(`{"name":"a","type":["null",{"type":"array","items":"int"}]},{"name":"b","type":"int"}`)
	for _, c := range []struct {
		kind                        Type
		schema, json, message, want string
	}{
		{Avro, nested, `{"a":[1,"2"],"b":1}`, "", `field a.1: got "2", expected int`},
		{Avro, nested, `{"b":2147483648}`, "", "expected int"},
		{Avro, nested, `{}`, "", "field b: it is missing"},
		{Avro, nested, `{"b":1,"c":1}`, "", "field c: R has no such field"},
		{Avro, nested, `{"b":1}`, "M", "not PROTOBUF"},
		{Avro, `["int","boolean"]`, `"x"`, "", "no branch of the union of int, boolean"},
		{Avro, record(`{"name":"a","type":"R","default":{}}`), `{}`, "", "levels deep"},
		{JSON, `{"properties":{"a":{"minimum":1}}}`, `{"a":0}`, "", "at '/a': minimum"},
		{Protobuf, everyProto3, `{"colour":1}`, "", "unknown field"},
		{Protobuf, everyProto3, `{}`, "Invoice", "expected one of shop.Order, shop.Refund"},
	} {
		_, err := mustParse(t, c.kind, c.schema).Encode(nil, []byte(c.json), c.message)
		wantError(t, err, c.want)
	}
}

func TestInvalidPayloadsAreRefused(t *testing.T) {
	huge := string(binary.AppendVarint(nil, 1<<60))
	var deep []byte
	for range DepthMax {
		deep = protowire.AppendBytes([]byte{0x0a}, deep)
	}
	// Each record has two fields of the previous record type, so that an empty payload stands for 2^60 values.
	doubling := `[{"type":"record","name":"R0","fields":[]},` + repeated(60,
		`{"type":"record","name":"R%[2]d","fields":[{"name":"a","type":"R%[1]d"},{"name":"b","type":"R%[1]d"}]}`, ",") + "]"
	twice := `{"$ref":"#/definitions/0","definitions":{"60":{},` + repeated(60,
		`"%[1]d":{"allOf":[{"$ref":"#/definitions/%[2]d"},{"$ref":"#/definitions/%[2]d"}]}`, ",") + "}}"
	for _, c := range []struct {
		kind               Type
		schema, body, want string
	}{
		{Avro, `"int"`, "", "ends too early"},
		{Avro, `"int"`, "\x02\x02", "1 bytes follow"},
		{Avro, `"int"`, huge, "32 bits"},
		{Avro, `"boolean"`, "\x02", "expected a boolean"},
		{Avro, `"string"`, huge, "0 are left"},
		{Avro, `"string"`, "\x02\xff", "UTF-8"},
		{Avro, `["null","int"]`, "\x04", "2 branches"},
		{Avro, `{"type":"array","items":"null"}`, huge, "more work"},
		{Avro, `{"type":"map","values":"int"}`, huge, "ends too early"},
		{Avro, record(`{"name":"a","type":["null","R"]}`), strings.Repeat("\x02", 1000), "levels deep"},
		{Avro, doubling, "\x78", "more work"},
		{JSON, `{}`, `{"a":`, "not JSON"},
		{JSON, `{}`, strings.Repeat("[", 1000), "levels deep"},
		{JSON, `{"multipleOf":3}`, "1e999999", "exponent"},
		{JSON, `{"pattern":"^\\u00e9$"}`, `"e"`, "does not match"},
		{JSON, twice, "1", "more work"},
		{JSON, `{"items":{"allOf":[{"$ref":"#"},{"$ref":"#"}]}}`, strings.Repeat("[", 60) + strings.Repeat("]", 60), "work"},
		{JSON, `{"minimum":1,"exclusiveMinimum":true}`, "1", "exclusiveMinimum"},
		{JSON, `{"$ref":"urn:a","$defs":{"a":{"$id":"urn:a","type":"null"}}}`, "1", "want null"},
		{JSON, `{"$schema":"http://json-schema.org/draft-04/schema#","maximum":1,"exclusiveMaximum":true}`, "1", "Maximum"},
		{JSON, `{"$schema":"https://json-schema.org/draft/2020-12/schema","prefixItems":[false]}`, "[1]", "false"},
		{Protobuf, everyProto3, "", "message indexes"},
		{Protobuf, everyProto3, "\x02\x04", "one of 2 messages"},
		{Protobuf, everyProto3, huge, "message indexes"},
		{Protobuf, everyProto3, "\x00\x12\xff\xff\xff\xff\x07", "unexpected EOF"},
		{Protobuf, everyProto3, "\x00\x10\x01", "field card: got wire type 0"},
		{Protobuf, everyProto3, "\x00\x12\x01\xff", "UTF-8"},
		{Protobuf, everyProto3, "\x00\x2a\x01\x80", "field codes"},
		{Protobuf, everyProto2, "\x02\x02", "field id: it is required"},
		{Protobuf, proto3("message M { M a = 1; }"), "\x00" + string(deep), "levels deep"},
	} {
		s := mustParse(t, c.kind, c.schema)
		wantError(t, s.Validate([]byte(c.body)), c.want)
		_, err := s.Decode([]byte(c.body))
		wantError(t, err, c.want)
	}
}

func TestPatternThatNeedsBacktrackingIsNotEnforced(t *testing.T) {
	roundTrip(t, mustParse(t, JSON, `{"pattern":"^(?!a)"}`), `"a"`)
}

func TestBinaryValidationAllocatesNothing(t *testing.T) {
	for s, text := range map[*Schema]string{
		mustParse(t, Avro, everyAvroType):   everyAvroValue,
		mustParse(t, Protobuf, everyProto3): `{"lines":{"a":{"cents":"1"}},"card":"x","codes":[1]}`,
	} {
		body := roundTrip(t, s, text)
		if n := testing.AllocsPerRun(10, func() { _ = s.Validate(body) }); n > 0 {
			t.Errorf("%s: %v allocations", s.Type(), n)
		}
	}
}
