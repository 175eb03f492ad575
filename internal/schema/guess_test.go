package schema

import "testing"

func TestTypeOfASchemaFileIsGuessed(t *testing.T) {
	for _, c := range [][3]string{
		{"order.avsc", `{"type":"string","properties":1}`, "AVRO"},
		{"order.json", `{"type":"record","name":"R","fields":[{"name":"properties","type":"int"}]}`, "AVRO"},
		{"order.json", `{"type":"object","properties":{}}`, "JSON"},
		{"-", `{"$schema":"http://json-schema.org/draft-07/schema#","properties":{"fields":{}}}`, "JSON"},
		{"-", ` "int"`, "AVRO"},
		{"-", "", "AVRO"},
		{"-", `syntax = "proto3";`, "PROTOBUF"},
		{"-", `/* a licence */ {"type":"enum","name":"E","symbols":["A"]}`, "AVRO"},
		{"-", `/* a licence */ syntax = "proto3";`, "PROTOBUF"},
		{"code.json", `{"type":"string"}`, "AVRO"},
		{"code.json", `{"type":"string","maxLength":3}`, "JSON"},
		{"code.json", `{"type":"string","maxLength":3,"logicalType":"varchar"}`, "AVRO"},
		{"-", `{"type":"array","items":{"type":"string","format":"date"}}`, "JSON"},
		{"-", `{"type":"array","items":["null","string"]}`, "AVRO"},
		{"-", `{"type":["null","string"]}`, "JSON"},
		{"-", `{"type":"object","properties":{"fields":{}}}`, "JSON"},
		{"-", `{"type":"object","properties":{},}`, "JSON"},
		{"-", `{"name":"R","fields":[]}`, "AVRO"},
		{"-", `true`, "JSON"},
		{"ORDER.PROTO", "", "PROTOBUF"},
	} {
		if got := GuessType(c[0], c[1]); string(got) != c[2] {
			t.Errorf("%s with %s: got %s, expected %s", c[0], c[1], got, c[2])
		}
	}
}

// No generated schema of one format is taken for another, unless it is valid in both.
func TestGuessedTypeParses(t *testing.T) {
	for seed := range 300 {
		d, _ := versions(seed)
		for _, c := range []Source{{Type: Avro, Text: drawAvro(d)}, {Type: Protobuf, Text: drawProto(d)},
			{Type: JSON, Text: drawJSONSchema(d, 2)}} {
			got := GuessType("", c.Text)
			if _, err := Parse(Source{Type: got, Text: c.Text}); got != c.Type && err != nil {
				t.Errorf("%s is taken for %s: %v", c.Text, got, err)
			}
		}
	}
}
