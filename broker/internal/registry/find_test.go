package registry

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/schema"
)

func protobuf(body string) Definition {
	return Definition{Type: schema.Protobuf, Text: `syntax = "proto3"; message Cart { ` + body + ` message Item {} }`}
}

const (
	asMap   = "map<string, int64> counts = 1;"
	spelled = "repeated .Cart.CountsEntry counts = 1; " +
		"message CountsEntry { option map_entry = true; string key = 1; int64 value = 2; }"
)

func TestSchemaIsFoundAsSerializersSendIt(t *testing.T) {
	double := func(fallback string) Definition {
		return Definition{Text: `{"type":"record","name":"R","fields":[{"name":"a","type":"double","default":` +
			fallback + `}]}`}
	}
	inlined := Definition{Text: `{"type":"record","name":"Outer","fields":[{"name":"r","type":` + avro("a").Text + `}]}`}
	for name, c := range map[string]struct {
		registered, sent Definition
		normalize, finds bool
	}{
		"references written out":   {referring("inner", 1), inlined, false, true},
		"references added":         {inlined, referring("inner", 1), false, false},
		"a number printed anew":    {double("0.00"), double("0.0"), false, true},
		"a number as a string":     {double(`"1e7"`), double("1.0E7"), false, true},
		"another number":           {double("0.10"), double("0.01"), true, false},
		"a map as its entry":       {protobuf(asMap), protobuf(spelled), true, true},
		"an entry that is indexed": {protobuf(asMap), protobuf(spelled), false, false},
	} {
		l := newLogged()
		l.must(t, set("", Settings{Level: schema.None}))
		l.must(t, register("inner", avro("a")))
		id := l.must(t, register("s", c.registered)).ID
		found, err := l.Lookup("s", c.sent, c.normalize, false)
		again := register("s", c.sent)
		again.Register.Normalize = c.normalize
		if added := l.must(t, again).Added; (found.ID == id) != c.finds || (added == 0) != c.finds {
			t.Errorf("%s: the look-up gives %d, %v, and registering adds %d", name, found.ID, err, added)
		}
	}
}

func TestClientThatCountsIndexesOtherwiseGetsItsOwnVersion(t *testing.T) {
	l := newLogged()
	counting := l.must(t, register("s", protobuf(spelled))).ID
	if found, err := l.Lookup("s", protobuf(spelled), true, false); found.ID != counting {
		t.Errorf("the look-up gives %d, %v", found.ID, err)
	}
	skipping := register("s", protobuf(spelled))
	skipping.Register.Normalize = true
	if l.must(t, skipping).ID == counting {
		t.Error("one id stands for both ways to count")
	}
}

// The records are those that f797d7f2 wrote for the schemas that are registered again here.
func TestStoredSchemasKeepTheirIDs(t *testing.T) {
	l := newLogged()
	for _, r := range storedRecords(t) {
		if err := l.Apply(r); err != nil {
			t.Fatal(err)
		}
	}
	fresh := newLogged()
	for _, c := range storedCommands() {
		result, was := fresh.must(t, c), l.must(t, c)
		if was.Added != 0 || was.ID != result.ID || was.GUID != result.GUID {
			t.Errorf("%+v: the stored registry answers %+v, and a new one %+v", c.Register, was, result)
		}
	}
	for _, r := range storedRecords(t) {
		if got := l.Snapshot(string(r.Key)); string(got.Value) != string(r.Value) && string(r.Key) != keyNextID {
			t.Errorf("%s is written again as %s, and was %s", r.Key, got.Value, r.Value)
		}
	}
	if !equal(l.State, fresh.State) {
		t.Error("this build stores the schemas otherwise, so a standby would take them for others")
	}
}

func storedRecords(t *testing.T) (records []record.Rec) {
	t.Helper()
	text, err := os.ReadFile("testdata/f797d7f2.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		records = append(records, record.Rec{Key: []byte(key), Value: []byte(value)})
	}
	return records
}

func storedCommands() []Command {
	normalized := func(c Command) Command { c.Register.Normalize = true; return c }
	const odd = `{"type":"record","name":"a.R","z":1.50,"aliases":["Q"],
		"fields":[{"name":"s","type":"string","default":null},
		{"name":"d","type":"double","default":0.00,"doc":"/* é"},{"name":"m","type":
		{"type":"bytes","logicalType":"decimal","scale":2,"precision":9}}]}`
	const object = `{"type":"object","properties":{"b":{"maximum":1.50},"a":{}}}`
	return []Command{
		register("inner", avro("a")), register("outer", referring("inner", 1)),
		register("odd", Definition{Text: odd}), normalized(register("odd-normalized", Definition{Text: odd})),
		register("json", Definition{Type: schema.JSON, Text: object}),
		normalized(register("json-normalized", Definition{Type: schema.JSON, Text: object})),
		register("source", protobuf(asMap)), normalized(register("source-normalized", protobuf(asMap))),
		register("java", protobuf(spelled)),
	}
}

// Each spelling of a number finds a schema with any other spelling of it, and no schema with a different number.
func TestNumbersAreComparedByValue(t *testing.T) {
	numbers := [][]string{
		{"1e3", "1E+3", "1000", "1000.0", "10.00e2", "0.1E4"}, {"-1e3", "-1000"}, {"100"}, {"0", "0.0", "-0", "0e5"},
		{"1.50", "1.5", "15e-1"}, {"0.001", "1E-3"}, {"9007199254740993"}, {"9007199254740992"},
	}
	shapes := []string{`{"maximum":%s}`, `{"enum":["1e3",[%s]]}`, `{"properties":{"a":{"default":{"b":%s}}}}`}
	for _, shape := range shapes {
		of := func(number string) Definition { return Definition{Type: schema.JSON, Text: fmt.Sprintf(shape, number)} }
		l, ids := newLogged(), map[int32]bool{}
		l.must(t, set("", Settings{Level: schema.None}))
		for _, spellings := range numbers {
			id := l.must(t, register("s", of(spellings[0]))).ID
			ids[id] = true
			for _, number := range spellings {
				for _, normalize := range []bool{false, true} {
					if found, err := l.Lookup("s", of(number), normalize, false); found.ID != id {
						t.Errorf("%s: got id %d, %v, expected that of %s", of(number).Text, found.ID, err, spellings[0])
					}
				}
				if l.must(t, register("s", of(number))).Added != 0 {
					t.Errorf("%s became a version of its own", of(number).Text)
				}
			}
		}
		if len(ids) != len(numbers) {
			t.Errorf("%s: %d numbers have %d ids", shape, len(numbers), len(ids))
		}
	}
}

// Earlier releases made a version of each spelling, as the mode IMPORT still can.
func TestSpellingsThatAreStoredKeepTheirIDs(t *testing.T) {
	l := newLogged()
	l.must(t, set("s", Settings{Mode: ModeImport}))
	texts := []string{`{"maximum":1e3}`, `{"maximum":1E+3}`, `{"maximum":1000}`}
	for i, text := range texts {
		c := register("s", Definition{Type: schema.JSON, Text: text})
		c.Register.ID = int32(i + 1)
		l.must(t, c)
	}
	for i, text := range texts {
		if found, err := l.Lookup("s", Definition{Type: schema.JSON, Text: text}, false, false); int(found.ID) != i+1 {
			t.Errorf("%s: got id %d, %v, expected %d", text, found.ID, err, i+1)
		}
	}
}
