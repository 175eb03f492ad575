package schema

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func mustParse(t testing.TB, kind Type, text string, references ...Reference) *Schema {
	t.Helper()
	s, err := Parse(Source{kind, text, references})
	if err != nil {
		t.Fatalf("parse %.300s: %v", text, err)
	}
	return s
}

func refer(name string, kind Type, text string, references ...Reference) Reference {
	return Reference{name, &Source{kind, text, references}}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %.300v, expected one with %q", err, want)
	}
}

func record(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }
func proto3(body string) string   { return `syntax = "proto3"; ` + body }
func proto2(body string) string   { return `syntax = "proto2"; ` + body }

// repeated joins n texts, in which %[1]d is the number of each and %[2]d is the number of the next.
func repeated(n int, format, separator string) string {
	texts := make([]string, n)
	for i := range texts {
		texts[i] = strings.NewReplacer("%[1]d", fmt.Sprint(i), "%[2]d", fmt.Sprint(i+1)).Replace(format)
	}
	return strings.Join(texts, separator)
}

// checkTexts checks what a registry relies on: a printed schema parses again, and then prints the same text.
func checkTexts(t *testing.T, s *Schema, references ...Reference) {
	t.Helper()
	again := mustParse(t, s.Type(), s.Text(), references...)
	if again.Text() != s.Text() || again.Identity() != s.Identity() {
		t.Errorf("the text\n%s\nparses to\n%s", s.Text(), again.Text())
	}
	if normal := mustParse(t, s.Type(), s.Normalized(), references...); normal.Text() != s.Normalized() ||
		normal.Normalized() != s.Normalized() {
		t.Errorf("the normalized text\n%s\nparses to\n%s", s.Normalized(), normal.Text())
	}
	if messages := Check(Full, again, []Version{{1, s}}); len(messages) > 0 && !strings.Contains(messages[0], "COMPLEX") {
		t.Errorf("%s is incompatible with itself: %v", s.Text(), messages)
	}
}

func TestTexts(t *testing.T) {
	for _, c := range []struct {
		kind                    Type
		given, text, normalized string
	}{
		{Avro, `{"type": "string"}`, `"string"`, `"string"`},
		{
			Avro,
			`{"z":1,"fields":[{"b":1,"a":2,"default":null,"doc":"é\n","type":"string","name":"f","order":"ascending"}],
			  "aliases":["Y","o.X"],"name":"a.R","type":"record"}`,
			`{"type":"record","name":"R","namespace":"a","fields":[{"name":"f","type":"string","doc":"é\n",` +
				`"default":null,"b":1,"a":2}],"z":1,"aliases":["Y","o.X"]}`,
			`{"type":"record","name":"R","namespace":"a","fields":[{"name":"f","type":"string","doc":"é\n",` +
				`"default":null,"a":2,"b":1}],"z":1,"aliases":["Y","o.X"]}`,
		},
		{
			JSON, "{ \"type\": \"object\",\n\"properties\": {\"b\": {}, \"a\": {\"maximum\": 1.50}} }",
			`{"type":"object","properties":{"b":{},"a":{"maximum":1.50}}}`,
			`{"properties":{"a":{"maximum":1.50},"b":{}},"type":"object"}`,
		},
		{
			Protobuf, proto3("package p; enum E { Z = 0; } // gone\n message M { E e = 2; map<string, M> m = 1; }"),
			"syntax = \"proto3\";\npackage p;\n\nmessage M {\n  E e = 2;\n  map<string, M> m = 1;\n}\nenum E {\n  Z = 0;\n}\n",
			"syntax = \"proto3\";\npackage p;\n\nmessage M {\n  map<string, .p.M> m = 1;\n  .p.E e = 2;\n}\n" +
				"enum E {\n  Z = 0;\n}\n",
		},
	} {
		s := mustParse(t, c.kind, c.given)
		if s.Text() != c.text || s.Normalized() != c.normalized {
			t.Errorf("got\n%s\n%s\nexpected\n%s\n%s", s.Text(), s.Normalized(), c.text, c.normalized)
		}
		checkTexts(t, s)
	}
}

func TestAvroDefaultsArePartOfTheIdentity(t *testing.T) {
	one := mustParse(t, Avro, record(`{"name":"a","type":"int","default":1}`))
	if two := mustParse(t, Avro, record(`{"name":"a","type":"int","default":2}`)); one.Identity() == two.Identity() {
		t.Error("schemas with different defaults have one identity")
	}
}

func TestInvalidSchemasAreRefused(t *testing.T) {
	deep := DepthMax + 1
	var many []Reference
	for i := range ReferencesMax + 1 {
		many = append(many, refer(fmt.Sprint(i), Avro, `"int"`))
	}
	_, err := Parse(Source{Avro, `"int"`, many})
	wantError(t, err, "more than 100 references")
	for _, c := range []struct {
		kind       Type
		text, want string
	}{
		{"XML", "<a/>", "expected AVRO"},
		{Avro, " ", "empty"},
		{Avro, `"int" "int"`, "not JSON"},
		{Avro, `"` + strings.Repeat("a", TextMaxBytes) + `"`, "expected at most 1048576"},
		{Avro, strings.Repeat(`{"type":"array","items":`, deep) + `"int"` + strings.Repeat("}", deep), "levels deep"},
		{Avro, record(`{"name":"a","type":"Other"}`), `unknown type "Other"`},
		{Avro, record(`{"name":"a","type":"int"},{"name":"a","type":"int"}`), "twice"},
		{Avro, record(`{"name":"a-b","type":"int"}`), "invalid name"},
		{Avro, record(`{"name":"a","type":` + record("") + `}`), "defined already"},
		{Avro, `["int",["long"]]`, "contains a union"},
		{Avro, `["int",{"type":"int","logicalType":"date"}]`, "twice"},
		{Avro, `{"type":"enum","name":"E","symbols":["A"],"default":"B"}`, "none of the symbols"},
		{Avro, `{"type":"fixed","name":"F","size":-1}`, "number of bytes"},
		{JSON, `{"type":"text"}`, "not a valid JSON Schema"},
		{JSON, `{"$ref":"#/definitions/gone"}`, "not found"},
		{JSON, `{"maximum":1e99999999}`, "exponent"},
		{JSON, `{"pattern":"(a"}`, "regular expression"},
		{JSON, `{"anyOf":[` + repeated(300, `{"pattern":"%[1]da{1000}"}`, ",") + `]}`, "too large"},
		{JSON, `{"anyOf":[` + strings.Repeat("true,", SubschemasMax) + `true]}`, "more than 10000"},
		{JSON, strings.Repeat(`{"not":`, deep) + "{}" + strings.Repeat("}", deep), "levels deep"},
		{Protobuf, proto3("message M { int32 a = 1 }"), "default:1:"},
		{Protobuf, proto3("message M { int32 a = 1; int32 b = 1; }"), "same tag"},
		{Protobuf, proto3("message M { Other a = 1; }"), "unknown type Other"},
		{Protobuf, proto3(`import "other.proto";`), "no reference has this name"},
		{Protobuf, proto3(`import "default";`), "cycle"},
		{Protobuf, proto3("option (o) = " + strings.Repeat("{a:", deep) + "1" + strings.Repeat("}", deep) + ";"), "deep"},
		{Protobuf, proto3(strings.Repeat("message "+strings.Repeat("a", 600)+" {", 2) + "}}"), "full name"},
		{Protobuf, "AAAA", "nor a FileDescriptorProto"},
	} {
		_, err := Parse(Source{Type: c.kind, Text: c.text})
		wantError(t, err, c.want)
	}
}

func TestReferencesAreNeverFetched(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("it was fetched") }))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "other.json")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, target := range []string{server.URL + "/other.json", "file://" + file} {
		for _, keyword := range []string{"$ref", "$schema"} {
			_, err := Parse(Source{Type: JSON, Text: fmt.Sprintf("{%q:%q}", keyword, target)})
			wantError(t, err, "never fetched")
		}
	}
}

func TestReferences(t *testing.T) {
	city := refer("a.City", Avro, `{"type":"enum","name":"a.City","symbols":["Ulm"]}`)
	home := refer("a.Home", Avro, `{"type":"record","name":"a.Home","fields":[{"name":"city","type":"City"}]}`, city)
	text := record(`{"name":"home","type":"a.Home"},{"name":"born","type":"a.City"}`)
	s := mustParse(t, Avro, text, home, city)
	if s.Text() != text {
		t.Errorf("got %s, expected the references by name", s.Text())
	}
	roundTrip(t, mustParse(t, Avro, s.Format("resolved")), `{"home":{"city":"Ulm"},"born":"Ulm"}`)

	number := `{"definitions":{"n":{"type":"integer"}}}`
	for name, text := range map[string]string{
		"n.json":              `{"$ref":"n.json#/definitions/n"}`,
		"dir/n.json":          `{"$id":"https://a.invalid/a","allOf":[{"$ref":"dir/n.json#/definitions/n"}]}`,
		"https://a.invalid/n": `{"$ref":"https://a.invalid/n#/definitions/n"}`,
	} {
		s := mustParse(t, JSON, text, refer(name, JSON, number))
		if s.Validate([]byte("1")) != nil || s.Validate([]byte("1.5")) == nil {
			t.Errorf("%s does not validate by its reference", text)
		}
	}
	_, err := Parse(Source{JSON, `{"$ref":"a/b"}`, []Reference{refer("a/b", JSON, `{"$ref":"a/b"}`)}})
	wantError(t, err, "too many URLs")
}

// roundTrip encodes JSON, and expects the same from decoding it.
func roundTrip(t *testing.T, s *Schema, text string) []byte {
	t.Helper()
	body, err := s.Encode(nil, []byte(text), "")
	if err != nil {
		t.Fatalf("encode %s: %v", text, err)
	}
	if got, err := s.Decode(body); string(got) != text || errors.Join(err, s.Validate(body)) != nil {
		t.Errorf("%s decodes to %s, %v", text, got, err)
	}
	return body
}

func fuzzParser(f *testing.F, kind Type, seeds ...string) {
	for _, seed := range seeds {
		f.Add(seed, []byte("\x00\x02\x02a\x00"))
		f.Add(seed, []byte(`{"a":[1]}`))
	}
	f.Fuzz(func(t *testing.T, text string, payload []byte) {
		s, err := Parse(Source{Type: kind, Text: text})
		if err != nil {
			return
		}
		checkTexts(t, s)
		if _, err := s.Decode(payload); err == nil && s.Validate(payload) != nil {
			t.Errorf("%q is decoded, but not valid", payload)
		}
		if body, err := s.Encode(nil, payload, ""); err == nil && s.Validate(body) != nil {
			t.Errorf("%q is encoded to what is not valid: %v", payload, s.Validate(body))
		}
	})
}

func FuzzAvro(f *testing.F) {
	fuzzParser(f, Avro, everyAvroType, record(`{"name":"a","type":{"type":"array","items":["int","R"]}}`))
}

func FuzzProtobuf(f *testing.F) {
	small := proto3("message M { repeated int32 a = 1; map<string, M> b = 2; }")
	fuzzParser(f, Protobuf, everyProto2, everyProto3, small, mustParse(f, Protobuf, small).Format("serialized"))
}

func FuzzJSONSchema(f *testing.F) {
	fuzzParser(f, JSON, `{"properties":{"a":{"items":{"$ref":"#"},"enum":[[1]]}},"patternProperties":{"^b":false}}`,
		`{"$schema":"https://json-schema.org/draft/2020-12/schema","$dynamicAnchor":"n","oneOf":[{"multipleOf":2},
		  {"type":["object","array"],"prefixItems":[{"$dynamicRef":"#n"}],"dependentRequired":{"a":["b"]}}]}`)
}
