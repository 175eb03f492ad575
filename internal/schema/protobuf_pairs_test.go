package schema

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func drawProto(d dice) string {
	syntax := d.pick("syntax", "proto2", "proto3")
	return fmt.Sprintf(`syntax = %q; message M { %s message N { %s } } message O { } enum E { Z = 0; Y = 1; }`,
		syntax, drawProtoFields(d, syntax, 4), drawProtoFields(d.at("N"), syntax, 2))
}

func drawProtoFields(d dice, syntax string, count int) string {
	var loose string
	var oneofs [2]string
	for i := range count {
		d := d.at(i)
		of := d.pick("type", "int32", "int64", "bool", "E", "sint32", "fixed32", "float", "string", "bytes", "O", "M.N")
		field := fmt.Sprintf(" f%d = %d; ", i, i+1)
		switch place := d.roll("place", 10); {
		case place < 4:
			oneofs[place%2] += of + field
		case place == 4:
			loose += "repeated " + of + field
		case place == 5:
			loose += "map<string, " + of + ">" + field
		case place == 6 && syntax == "proto2" && of != "M.N":
			loose += "required " + of + field
		case place == 7 && syntax == "proto3":
			loose += of + field
		case place < 9:
			loose += "optional " + of + field
		}
	}
	for i, members := range oneofs {
		if members != "" {
			loose += fmt.Sprintf("oneof %s%d { %s} ", d.at(i).pick("oneof", "a", "b"), i, members)
		}
	}
	return loose
}

// fill sets some fields, each to one value that is not the default and that all types of its encoding have.
func fill(m protoreflect.Message, random *rand.Rand, depth int) {
	value := func(field protoreflect.FieldDescriptor, empty protoreflect.Value) protoreflect.Value {
		if field.Message() != nil {
			fill(empty.Message(), random, depth+1)
			return empty
		}
		return protoreflect.ValueOf(map[protoreflect.Kind]any{
			protoreflect.Int32Kind: int32(1), protoreflect.Sint32Kind: int32(1), protoreflect.Int64Kind: int64(1),
			protoreflect.BoolKind: true, protoreflect.EnumKind: protoreflect.EnumNumber(1), protoreflect.BytesKind: []byte("x"),
			protoreflect.Fixed32Kind: uint32(1), protoreflect.FloatKind: float32(1), protoreflect.StringKind: "x",
		}[field.Kind()])
	}
	for field := range listed(m.Descriptor().Fields()) {
		switch {
		case field.Cardinality() != protoreflect.Required && (depth > 2 || random.IntN(3) == 0):
		case field.IsMap():
			entries := m.Mutable(field).Map()
			entries.Set(protoreflect.ValueOfString("k").MapKey(), value(field.MapValue(), entries.NewValue()))
		case field.IsList():
			list := m.Mutable(field).List()
			list.Append(value(field, list.NewElement()))
		default:
			m.Set(field, value(field, m.NewField(field)))
		}
	}
}

// lostField names a written field that is not read although the reader has its number or the rest of its oneof.
func lostField(written, read protoreflect.Message) string {
	fields := read.Descriptor().Fields()
	isKnown := func(field protoreflect.FieldDescriptor) bool { return fields.ByNumber(field.Number()) != nil }
	for old, value := range written.Range {
		switch field := fields.ByNumber(old.Number()); {
		case field == nil:
			if oneof := old.ContainingOneof(); oneof != nil && slices.ContainsFunc(slices.Collect(listed(oneof.Fields())),
				isKnown) {
				return string(old.FullName())
			}
		case !read.Has(field):
			return string(old.FullName())
		case old.Message() != nil && field.Message() != nil && !old.IsMap() && !field.IsMap():
			if lost := lostField(itemsOf(old, value)[0].Message(), itemsOf(field, read.Get(field))[0].Message()); lost != "" {
				return lost
			}
		}
	}
	return ""
}

// breakingRecord looks for a record of any message of the writer that protobuf does not read whole with the reader.
func breakingRecord(t *testing.T, reader, writer *Schema) string {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 40 {
		name := []string{"M", "M.N"}[i%2]
		from, _ := writer.format.(*protoFile).messageNamed(name) // Every generated file has both.
		to, _ := reader.format.(*protoFile).messageNamed(name)
		written, read := dynamicpb.NewMessage(from), dynamicpb.NewMessage(to)
		fill(written, random, 0)
		b, err := proto.MarshalOptions{Deterministic: true}.Marshal(written)
		if err != nil {
			t.Fatal(err)
		}
		if err := proto.Unmarshal(b, read); err != nil {
			return fmt.Sprintf("%v: %v", written, err)
		} else if lost := lostField(written, read); lost != "" {
			return fmt.Sprintf("%v loses %s", written, lost)
		}
	}
	return ""
}

// Protobuf's library is the oracle: no record breaks a pair that is called compatible. If a pair is refused because of
// which fields are set, some record breaks it.
func TestNoRecordBreaksACompatibleProtobuf(t *testing.T) {
	t.Parallel()
	pairs, compatible, wrong := 0, 0, 0
	for seed := 0; pairs < 3000; seed++ {
		old, next := versions(seed)
		a, b := drawProto(old), drawProto(next)
		if a == b {
			continue
		}
		both := [2]*Schema{mustParse(t, Protobuf, a), mustParse(t, Protobuf, b)}
		for i, reader := range both {
			pairs++
			got := verdict(Backward, reader, both[1-i])
			if got == "" {
				compatible++
			} else if !strings.Contains(got, "_MOVED_") && got != "REQUIRED_FIELD_ADDED" {
				continue
			}
			if broken := breakingRecord(t, reader, both[1-i]); (broken == "") != (got == "") {
				wrong++
				if wrong <= 5 {
					t.Errorf("the verdict is %q, and the record %q\nreader %s\nwriter %s", got, broken, reader.Text(),
						both[1-i].Text())
				}
			}
		}
	}
	t.Logf("%d of %d pairs are compatible", compatible, pairs)
	if wrong > 0 || compatible < pairs/10 {
		t.Errorf("%d verdicts are wrong, and %d pairs compatible", wrong, compatible)
	}
}

// Each client counts message indexes in its own way. Under the text that is stored for it they name what it meant.
func TestMessageIndexesMeanWhatTheClientMeant(t *testing.T) {
	for layout := range 1 << 4 { // Each bit makes a declaration a map, or else a message.
		var source, spelled string
		counted, skipping := map[string]int{}, map[string]int{}
		for i := range 4 {
			if name := fmt.Sprint("N", i); layout>>i&1 == 0 {
				declaration := "message " + name + " {} "
				source, spelled, counted[name], skipping[name] = source+declaration, spelled+declaration, i, len(skipping)
				continue
			}
			source += fmt.Sprintf("map<string, int32> m%d = %d; ", i, i+1)
			spelled += fmt.Sprintf("repeated .M.M%[1]dEntry m%[1]d = %d; message M%[1]dEntry { option map_entry = true; "+
				"string key = 1; int32 value = 2; } ", i, i+1)
		}
		file, java := mustParse(t, Protobuf, proto3("message M {"+source+"}")), mustParse(t, Protobuf,
			proto3("message M {"+spelled+"}"))
		descriptor := mustParse(t, Protobuf, java.Format("serialized"))
		for client, c := range map[string]struct {
			stored  string
			indexes map[string]int
		}{
			"a source file": {file.Text(), skipping}, "Java": {java.Text(), counted},
			"Java with normalize": {java.Normalized(), skipping}, "a descriptor": {descriptor.Text(), counted},
			"a descriptor with normalize": {descriptor.Normalized(), counted},
		} {
			stored := mustParse(t, Protobuf, c.stored)
			for name, at := range c.indexes {
				if got := stored.RecordName([]byte{4, 0, byte(2 * at)}); got != "M."+name {
					t.Errorf("%s: %s is read as %q under\n%s", client, name, got, c.stored)
				}
			}
			if stored.Likeness().Normalized != file.Likeness().Normalized {
				t.Errorf("%s does not find the source file by\n%s", client, c.stored)
			}
		}
	}
}

func TestIndexOfAMapEntryIsCountedTheOtherWay(t *testing.T) {
	const entry = "message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"
	for body, indexes := range map[string]string{
		"repeated TagsEntry tags = 1; " + entry: "\x04\x00\x00", "map<string, string> tags = 1;": "\x04\x00\x02",
	} {
		if got := mustParse(t, Protobuf,
			proto3("message M { "+body+" message Inner {} }")).RecordName([]byte(indexes)); got != "M.Inner" {
			t.Errorf("%q is read as %q after %s", indexes, got, body)
		}
	}
}

func TestFileWithOnlyAPublicImportStandsForIt(t *testing.T) {
	inner := refer("a.proto", Protobuf, proto3("package p; message A { int32 a = 1; }"))
	roundTrip(t, mustParse(t, Protobuf, proto3(`import public "a.proto";`), inner), `{"a":1}`)
}
