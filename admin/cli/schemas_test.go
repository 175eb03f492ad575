package cli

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
		{"ORDER.PROTO", "", "PROTOBUF"},
	} {
		if got := guessSchemaType(c[0], c[1]); got != c[2] {
			t.Errorf("%s with %s: got %s, expected %s", c[0], c[1], got, c[2])
		}
	}
}
