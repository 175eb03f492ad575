package registry

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/schema"
)

type mapCache map[*Entry]*schema.Schema

func (c mapCache) Get(e *Entry) *schema.Schema    { return c[e] }
func (c mapCache) Put(e *Entry, s *schema.Schema) { c[e] = s }

func (mapCache) Likeness(_ *Entry, compute func() schema.Likeness) schema.Likeness { return compute() }

// logged is a State with the log that made it.
type logged struct {
	*State
	log []record.Rec
}

func newLogged() *logged { return &logged{State: New(mapCache{})} }

func (l *logged) do(t testing.TB, c Command) (Result, error) {
	t.Helper()
	records, result, err := l.Decide(c)
	if err != nil {
		return result, err
	}
	for _, r := range records {
		if err := l.Apply(r); err != nil {
			t.Fatal(err)
		}
	}
	l.log = append(l.log, records...)
	return result, nil
}

func (l *logged) must(t testing.TB, c Command) Result {
	t.Helper()
	result, err := l.do(t, c)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func (l *logged) refuses(t *testing.T, c Command, want Code) {
	t.Helper()
	_, err := l.do(t, c)
	if refused, ok := errors.AsType[*Error](err); !ok || refused.Code != want {
		t.Fatalf("got %v, expected the code %d", err, want)
	}
}

// avro is a record with an int field for each name. A field whose name ends with "?" has a default.
func avro(fields ...string) Definition {
	for i, f := range fields {
		name, hasDefault := strings.CutSuffix(f, "?")
		fields[i] = fmt.Sprintf(`{"name":%q,"type":"int"%s}`, name, map[bool]string{true: `,"default":0`}[hasDefault])
	}
	return Definition{Text: `{"type":"record","name":"R","fields":[` + strings.Join(fields, ",") + `]}`}
}

func referring(subject string, version int32) Definition {
	return Definition{
		Text:       `{"type":"record","name":"Outer","fields":[{"name":"r","type":"R"}]}`,
		References: []Reference{{"R", SubjectVersion{subject, version}}},
	}
}

func register(subject string, d Definition) Command { return registerAs(subject, 0, 0, d) }

func registerAs(subject string, version, id int32, d Definition) Command {
	return Command{Register: &Register{SubjectVersion: SubjectVersion{subject, version}, ID: id, Definition: d}}
}

func remove(subject string, version int32, isPermanent bool) Command {
	return Command{Delete: &Delete{SubjectVersion{subject, version}, isPermanent}}
}

func set(subject string, s Settings) Command {
	return Command{Configure: &Configure{Subject: subject, Set: s, IsMode: s.Mode != ""}}
}

// A check against one version compares with that version alone. Without a version, it says what a registration would
// say.
func TestTransitiveLevelCountsUnlessOneVersionIsNamed(t *testing.T) {
	l := newLogged()
	l.must(t, register("s", avro("a")))
	l.must(t, register("s", avro("a", "b?")))
	for _, level := range []schema.Level{schema.Backward, schema.BackwardTransitive, schema.Full, schema.FullTransitive} {
		l.must(t, set("s", Settings{Level: level}))
		for version, isCompatible := range map[int32]bool{0: !level.IsTransitive(), Latest: true, 2: true, 1: false} {
			messages, err := l.Check("s", version, avro("a", "b"), false)
			if err != nil || (len(messages) == 0) != isCompatible {
				t.Errorf("%s, version %d: %v, %v", level, version, messages, err)
			}
		}
	}
	l.must(t, set("s", Settings{Level: schema.BackwardTransitive}))
	l.refuses(t, register("s", avro("a", "b")), Incompatible)
	l.must(t, remove("s", 1, false))
	l.must(t, register("s", avro("a", "b")))
}

func TestReferencesOutliveWhatRefersToThem(t *testing.T) {
	l := newLogged()
	l.refuses(t, register("outer", referring("inner", 1)), InvalidSchema)
	l.must(t, register("inner", avro("a")))
	outer := l.must(t, register("outer", referring("inner", Latest)))
	if got := l.ReferencedBy(SubjectVersion{"inner", 1}, false); !slices.Equal(got, []int32{outer.ID}) {
		t.Fatalf("referenced by %v", got)
	}
	l.refuses(t, remove("inner", 0, false), StillReferenced)
	l.must(t, remove("outer", 0, false))
	l.must(t, remove("inner", 0, false))
	l.refuses(t, remove("inner", 1, true), StillReferenced)
	if _, err := l.Parsed(l.Users(outer.ID)[0].Entry); err != nil {
		t.Fatal(err)
	}
	l.must(t, remove("outer", 0, true))
	l.must(t, remove("inner", 0, true))
	if keys := l.Keys(); len(keys) != 1 || l.textBytes != 0 {
		t.Fatalf("%v and %d bytes are left", keys, l.textBytes)
	}
}

func TestModesDecideWhatIsRegistered(t *testing.T) {
	l := newLogged()
	l.must(t, register("s", avro("a")))
	l.refuses(t, registerAs("s", 0, 50, avro("b")), NotPermitted)
	l.refuses(t, set("s", Settings{Mode: ModeImport}), NotPermitted)
	l.must(t, set("new", Settings{Mode: ModeImport}))
	l.refuses(t, register("new", avro("b")), NotPermitted)
	l.refuses(t, registerAs("new", 7, 1, avro("b")), NotPermitted)
	l.must(t, registerAs("new", 7, 50, avro("b")))
	l.must(t, registerAs("new", 7, 50, avro("b")))
	l.refuses(t, registerAs("new", 7, 51, avro("c")), NotPermitted)
	l.must(t, registerAs("new", 3, 20, avro("c"))) // Neither the order nor compatibility counts.
	if got := l.must(t, register("s", avro("a", "b?"))); got.ID != 51 {
		t.Fatalf("id %d after an import of 50", got.ID)
	}
	l.must(t, set("", Settings{Mode: ModeReadOnly}))
	l.must(t, register("s", avro("a")))
	for _, c := range []Command{register("s", avro()), remove("s", 1, false), set("s", Settings{Level: schema.None})} {
		l.refuses(t, c, NotPermitted)
	}
}

func TestImportIsWholeAndRepeatable(t *testing.T) {
	source := newLogged()
	source.must(t, register("a", avro("a")))
	source.must(t, register("b", referring("a", 1)))
	source.must(t, register("gone", avro("x")))
	source.must(t, remove("gone", 0, false))
	source.must(t, remove("gone", 0, true))
	source.must(t, set("", Settings{Mode: ModeReadOnly}))
	all := source.Export(func(string) bool { return true })

	target := newLogged()
	for _, want := range []int{2, 0} {
		if got := target.must(t, Command{Import: &Import{Export: all}}); got.Added != want {
			t.Fatalf("%d added, expected %d", got.Added, want)
		}
	}
	if replayed := replay(t, compacted(target.log)); !equal(replayed, source.State) {
		t.Fatalf("got %v, expected %v", replayed.Keys(), source.Keys())
	}
	taken := newLogged()
	taken.must(t, register("other", avro("z")))
	taken.refuses(t, Command{Import: &Import{Export: all, IsDryRun: true}}, IDMismatch)
}

func replay(t *testing.T, log []record.Rec) *State {
	t.Helper()
	s := New(mapCache{})
	for _, r := range log {
		if err := s.Apply(r); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// compacted keeps the last record of each key, and reverses their order.
func compacted(log []record.Rec) (last []record.Rec) {
	seen := map[string]bool{}
	for _, r := range slices.Backward(log) {
		if !seen[string(r.Key)] {
			seen[string(r.Key)], last = true, append(last, r)
		}
	}
	return last
}

// equal compares what two states have, and what follows from it.
func equal(a, b *State) bool {
	content := func(s *State) (all []any) {
		for _, key := range s.Keys() {
			all = append(all, s.Snapshot(key))
		}
		for _, links := range []tree[link]{s.users, s.referrers} {
			links.Ascend(link{}, func(l link) bool { all = append(all, l); return true })
		}
		return append(all, maps.Collect(s.byFingerprint.from("")), maps.Collect(s.byGUID.from("")), s.textBytes, s.versions)
	}
	return reflect.DeepEqual(content(a), content(b))
}

// Random commands run on a state that is replaced now and then by the replay of its compacted log or of its snapshot.
func TestNoIDIsGivenTwiceOverCompactionAndSnapshots(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	l, given, retired := newLogged(), map[int32]string{}, 0
	for range 1500 {
		subject, version := fmt.Sprint("s", random.IntN(3)), random.Int32N(4)
		command := []Command{
			register(subject, avro(fmt.Sprintf("f%d?", random.IntN(6)))), register(subject, referring("s0", Latest)),
			remove(subject, version, false), remove(subject, version, true), remove(subject, 0, true),
			set(subject, Settings{Level: schema.None}),
		}[random.IntN(6)]
		before := l.Clone()
		keys := before.Keys()
		result, err := l.do(t, command)
		if err != nil && !errors.As(err, new(*Error)) || !slices.Equal(before.Keys(), keys) {
			t.Fatalf("%v, or a clone has changed", err)
		}
		if result.ID != 0 {
			if old, was := given[result.ID]; was && (old != result.GUID || before.entries.get(result.ID) == nil) {
				t.Fatalf("id %d was given again", result.ID)
			}
			given[result.ID] = result.GUID
		}
		retired += max(0, before.entries.size()-l.entries.size())
		switch random.IntN(20) {
		case 0:
			l.log = compacted(l.log)
		case 1:
			l.log = nil
			for _, key := range l.Keys() {
				l.log = append(l.log, l.Snapshot(key))
			}
		default:
			continue
		}
		replayed := replay(t, l.log)
		if !equal(replayed, l.State) {
			t.Fatalf("the replay has %v, expected %v", replayed.Keys(), l.Keys())
		}
		l.State = replayed
	}
	if retired < 10 {
		t.Fatalf("only %d schemas were deleted permanently", retired)
	}
}

func framed(id int32, body ...byte) []byte { return append(schema.AppendHeader(nil, id), body...) }

func TestValidationNamesTheBadRecords(t *testing.T) {
	l := newLogged()
	own := l.must(t, register("t-value", avro("a")))
	key := l.must(t, register("t-key", Definition{Text: `"int"`})).ID
	named := l.must(t, register("R", avro("a", "b"))).ID
	guid, _ := hex.DecodeString("01" + strings.ReplaceAll(own.GUID, "-", ""))
	inHeader := func(id, value []byte) record.Rec {
		return record.Rec{Value: value, Headers: []record.KV{{Key: "__value_schema_id", Value: id}}}
	}
	byID := record.Rules{Value: record.Validation{Depth: record.ValidateID}}
	byPayload := record.Rules{Value: record.Validation{Depth: record.ValidatePayload}}
	byName := record.Rules{Value: record.Validation{Depth: record.ValidateID, Strategy: record.RecordName}}
	keyed := record.Rules{Key: record.Validation{Depth: record.ValidatePayload}}
	for _, c := range []struct {
		rules     record.Rules
		second    record.Rec
		why       string
		isUnknown bool
	}{
		{byID, record.Rec{Value: framed(own.ID)}, "", false},
		{byID, record.Rec{Key: []byte("tombstone")}, "", false},
		{byID, record.Rec{Value: []byte{}}, "has no schema id", false},
		{byID, record.Rec{Value: []byte(`{"a":1}`)}, "has no schema id", false},
		{byID, record.Rec{Value: framed(0)}, "id 0, which the registry does not have", true},
		{byID, record.Rec{Value: framed(99)}, "id 99, which the registry does not have", true},
		{byID, record.Rec{Value: framed(key, 2)}, `no version of the subject "t-value"`, true},
		{byID, inHeader(framed(99), framed(own.ID, 2)), "id 99", true},
		{byID, inHeader([]byte{7}, nil), "", false},
		{byID, inHeader([]byte{7}, []byte{2}), "neither a schema id nor a GUID", false},
		{byPayload, inHeader(guid, []byte{2}), "", false},
		{byPayload, record.Rec{Value: framed(own.ID, 2, 2)}, "does not match the schema with id 1", false},
		{byName, record.Rec{Value: framed(named, 2, 2)}, "", false},
		{byName, record.Rec{Value: framed(own.ID, 2)}, `no version of the subject "R"`, true},
		{keyed, record.Rec{Key: framed(key, 2)}, "", false},
		{keyed, record.Rec{Key: []byte("plain")}, "the key has no schema id", false},
	} {
		good := record.Rec{Value: framed(own.ID, 2)}
		if c.rules.Value.Strategy == record.RecordName {
			good.Value = framed(named, 2, 2)
		}
		for codec := record.None; codec <= record.Zstd; codec++ {
			batch := record.BuildChecked(record.BuildOptions{Codec: codec}, good, c.second, good, c.second)
			isUnknown, err := l.Validate("t", &c.rules, batch)
			bad, _ := errors.AsType[*record.BadRecords](err)
			if c.why == "" && err == nil {
				continue
			}
			if bad == nil || c.why == "" || !strings.Contains(bad.Message, c.why) || isUnknown != c.isUnknown ||
				!slices.Equal(bad.Indexes, []int32{1, 3}) {
				t.Errorf("codec %d, %q: got %v and unknown %v, expected %q", codec, c.second.Value, err, isUnknown, c.why)
			}
		}
	}
}

// Whatever Validate accepts, a consumer has to find a registered id in each of its records.
func FuzzValidate(f *testing.F) {
	l := newLogged()
	id := l.must(f, register("t-value", avro("a"))).ID
	for codec := record.None; codec <= record.Zstd; codec++ {
		f.Add(record.Build(record.BuildOptions{Codec: codec}, record.Rec{Value: framed(id, 2)}, record.Rec{}))
	}
	rules := &record.Rules{Value: record.Validation{Depth: record.ValidatePayload}}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) < record.HeaderSize {
			return
		}
		b = slices.Clone(b)
		binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
		record.Seal(b)
		batch, err := record.CheckProduce(b)
		if err == nil {
			_, err = l.Validate("t", rules, batch)
		}
		if err != nil {
			return
		}
		records, _ := record.Decode(b, unpackedBytesMax)
		for _, r := range records {
			if got, _, _ := schema.Split(r.Value); r.Value != nil && len(r.Headers) == 0 && got != id {
				t.Fatalf("%q was accepted", r.Value)
			}
		}
	})
}

// BenchmarkValidate gives the time for one record of 100 bytes, in batches of 1,000.
func BenchmarkValidate(b *testing.B) {
	l, random := newLogged(), rand.New(rand.NewPCG(1, 2))
	id := l.must(b, register("t-value", Definition{Text: `"string"`})).ID
	records := make([]record.Rec, 1000)
	for i := range records {
		records[i].Value = fmt.Appendf(framed(id, 0xba, 1), "%016x%016x%061d", random.Uint64(), random.Uint64(), i)
	}
	rules := &record.Rules{Value: record.Validation{Depth: record.ValidateID}}
	for codec, name := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		batch := record.BuildChecked(record.BuildOptions{Codec: record.Codec(codec)}, records...)
		b.Run(name, func(b *testing.B) {
			for i := 0; i < b.N; i += len(records) {
				if _, err := l.Validate("t", rules, batch); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
