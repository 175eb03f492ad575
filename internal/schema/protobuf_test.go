package schema

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
)

const everyProto2 = `syntax = "proto2"; package shop;
import public "google/protobuf/descriptor.proto";
option java_package = "a\"b"; option (rule) = { tags: ["x y", 'z'] limit: -1.5 inner { limit: 2 } };
extend google.protobuf.FileOptions { optional Rule rule = 5000; }
message Rule { repeated string tags = 1; optional double limit = 2 [default = -inf]; optional Rule inner = 3; }
message Order {
  reserved 20, 30 to 40; reserved "old"; extensions 100 to max;
  required bytes id = 1 [default = "\001\xff", deprecated = true];
  optional string note = 2 [json_name = "remark", default = "é"];
  repeated group Line = 3 { optional sint32 count = 1; }
  enum State { option allow_alias = true; NEW = 1; FRESH = 1; GONE = -1 [deprecated = true]; reserved 5 to max; }
  optional State state = 4 [default = GONE];
}
service Shop { rpc Watch (stream Order) returns (stream Rule) { option deprecated = true; } }`

const everyProto3 = `syntax = "proto3"; package shop;
import "google/protobuf/timestamp.proto"; import "confluent/meta.proto"; import "google/protobuf/any.proto";
message Order {
  map<string, Line> lines = 1;
  message Line { int64 cents = 1 [(confluent.field_meta) = { doc: "d", params: [{ key: "k", value: "v" }] }]; }
  oneof payment { string card = 2; bool cash = 3; }
  optional string gift_note = 4;
  repeated sint32 codes = 5;
  google.protobuf.Timestamp at = 6;
  google.protobuf.Any extra = 7;
}
message Refund { Order order = 1; }`

func serialized(t *testing.T, file *descriptorpb.FileDescriptorProto) string {
	t.Helper()
	b, err := proto.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(b)
}

func TestProtobufHasOneIdentityAsTextAndAsDescriptor(t *testing.T) {
	editions := `edition = "2023"; option features.field_presence = IMPLICIT;
		message M { reserved old; int32 a = 1 [features.field_presence = EXPLICIT]; }`
	for _, text := range []string{everyProto2, everyProto3, editions} {
		s := mustParse(t, Protobuf, text)
		checkTexts(t, s)
		sent := mustParse(t, Protobuf, s.Format("serialized"))
		checkTexts(t, sent)
		if sent.Identity() != s.Identity() {
			t.Errorf("as a descriptor it is\n%s\nand as text\n%s", sent.Normalized(), s.Normalized())
		}
	}
}

func TestBuiltinImportsNeedNoReference(t *testing.T) {
	for _, file := range builtinFiles {
		mustParse(t, Protobuf, proto3(`import "`+file.name+`";`))
	}
	s := mustParse(t, Protobuf, proto3(`import "confluent/type/decimal.proto"; import "google/type/date.proto";
		message M { confluent.type.Decimal price = 1; google.type.Date day = 2; }`))
	roundTrip(t, s, `{"price":{"value":"AQ==","precision":3,"scale":2},"day":{"year":2026,"month":1,"day":31}}`)
}

func TestClientsMayUploadWellKnownImports(t *testing.T) {
	for _, name := range []string{"descriptor", "struct", "timestamp"} {
		name = "google/protobuf/" + name + ".proto"
		uploaded := mustParse(t, Protobuf, serialized(t, protodesc.ToFileDescriptorProto(wellKnownFile(name))))
		checkTexts(t, uploaded)
		mustParse(t, Protobuf, everyProto3, refer(name, Protobuf, uploaded.Text()))
	}
}

func TestUndefinedOptionsAreKept(t *testing.T) {
	s := mustParse(t, Protobuf, proto3(`option (z) = 1; option own = "x"; option go_package = "p";
		message M { int32 a = 1 [(rules).int32.gt = 0]; }`))
	for _, want := range []string{"option (z) = 1;", `option own = "x";`, "[(rules).int32.gt = 0]"} {
		if !strings.Contains(s.Text(), want) || !strings.Contains(s.Normalized(), want) {
			t.Errorf("%s is not in\n%s\n%s", want, s.Text(), s.Normalized())
		}
	}
	checkTexts(t, s)
}

// A client that sends a descriptor counts the entries of maps in its message indexes. Java's, with text, does not.
func TestMessageIndexesSurviveTheStoredText(t *testing.T) {
	const entry = "message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"
	spelled := mustParse(t, Protobuf, proto3("message M { repeated TagsEntry tags = 1; "+entry+" message Inner {} }"))
	sent := mustParse(t, Protobuf, mustParse(t, Protobuf, spelled.Format("serialized")).Text())
	text := mustParse(t, Protobuf, proto3("message M { map<string, string> tags = 1; message Inner {} }"))
	for s, indexes := range map[*Schema]string{spelled: "\x04\x00\x02", sent: "\x04\x00\x02", text: "\x04\x00\x00"} {
		if got := s.RecordName([]byte(indexes)); got != "M.Inner" {
			t.Errorf("the indexes %q name %q in\n%s", indexes, got, s.Text())
		}
		roundTrip(t, s, `{"tags":{"a":"b"}}`)
	}
}

// Confluent's Java library names the entry of a map differently than protoc does, when it has no generated class.
func TestMapIsTheSameHoweverItsEntryIsNamed(t *testing.T) {
	for field, entry := range map[string]string{
		"tags": "tagsEntry", "myTags": "myTagsEntry", "my_tags": "MyTagsEntry", "by_URL": "ByUrlEntry", "Up": "UpEntry",
	} {
		declared := "message " + entry + " { option map_entry = true; string key = 1; int64 value = 2; }"
		for _, around := range []string{"message M { %s }", "package p; message O { message M { %s } }"} {
			source := mustParse(t, Protobuf, proto3(fmt.Sprintf(around, "map<string, int64> "+field+" = 1;")))
			for _, reference := range []string{entry, "M." + entry} {
				body := "repeated " + reference + " " + field + " = 1; " + declared
				sent := mustParse(t, Protobuf, proto3(fmt.Sprintf(around, body)))
				checkTexts(t, sent)
				if sent.Identity() != source.Identity() {
					t.Errorf("%s is\n%s\nand its source\n%s", body, sent.Normalized(), source.Normalized())
				}
			}
		}
		// Here the entry counts in the message indexes, so the stored text has to spell it out.
		first := mustParse(t, Protobuf, proto3("message M { repeated "+entry+" "+field+" = 1; "+declared+" message I {} }"))
		checkTexts(t, first)
		if !strings.Contains(first.Text(), "message "+mapEntryName(field)) {
			t.Errorf("protoc would refuse the stored text\n%s", first.Text())
		}
		if got := mustParse(t, Protobuf, first.Text()).RecordName([]byte("\x04\x00\x02")); got != "M.I" {
			t.Errorf("the indexes name %q in\n%s", got, first.Text())
		}

		source := mustParse(t, Protobuf, proto3("message M { map<string, int64> "+field+" = 1; }"))
		file := proto.CloneOf(source.format.(*protoFile).linked)
		file.MessageType[0].NestedType[0].Name = &entry
		file.MessageType[0].Field[0].TypeName = &entry
		if sent := mustParse(t, Protobuf, serialized(t, file)); sent.Identity() != source.Identity() {
			t.Errorf("as a descriptor with %s it is\n%s", entry, sent.Normalized())
		}
	}
}
