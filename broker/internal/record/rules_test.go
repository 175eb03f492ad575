package record

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"
	"testing"
)

const unbounded = math.MaxInt64

func conform(t *testing.T, r Rules, b []byte, now int64) (Checked, error) {
	t.Helper()
	r.Complete()
	checked, err := CheckProduce(b)
	if err != nil {
		t.Fatal(err)
	}
	return r.Conform(checked, now, 1<<20)
}

func TestRulesRefuseRecords(t *testing.T) {
	const now = 1_000_000
	records := []Rec{{Key: []byte("a"), Timestamp: now}, {Timestamp: now + 500}, {Key: []byte{}, Timestamp: now - 500}}
	for name, c := range map[string]struct {
		rules Rules
		want  []int32
		late  bool
	}{
		"no key":           {Rules{Keyed: true, BeforeMax: unbounded, AfterMax: unbounded, Codec: AnyCodec}, []int32{1}, false},
		"too new":          {Rules{BeforeMax: unbounded, AfterMax: 499, Codec: AnyCodec}, []int32{1}, true},
		"too old":          {Rules{BeforeMax: 499, AfterMax: unbounded, Codec: AnyCodec}, []int32{2}, true},
		"both":             {Rules{BeforeMax: 0, AfterMax: 0, Codec: AnyCodec}, []int32{1, 2}, true},
		"in bounds":        {Rules{BeforeMax: 500, AfterMax: 500, Codec: AnyCodec}, nil, false},
		"the broker's":     {Rules{AppendTime: true, Codec: AnyCodec}, nil, false},
		"nothing is asked": {Rules{BeforeMax: unbounded, AfterMax: unbounded, Codec: AnyCodec}, nil, false},
	} {
		for codec := None; codec <= Zstd; codec++ {
			_, err := conform(t, c.rules, Build(BuildOptions{Codec: codec}, records...), now)
			var bad *BadRecords
			if c.want == nil {
				if err != nil {
					t.Errorf("%s, codec %d: %v", name, codec, err)
				}
			} else if !errors.As(err, &bad) || !reflect.DeepEqual(bad.Indexes, c.want) || bad.Untimely != c.late {
				t.Errorf("%s, codec %d: %v, want records %v", name, codec, err, c.want)
			}
		}
	}
}

func TestRulesGiveTheBrokersTime(t *testing.T) {
	for codec := None; codec <= Zstd; codec++ {
		out, err := conform(t, Rules{AppendTime: true, Codec: AnyCodec}, Build(BuildOptions{Codec: codec}, someRecs...), 77_000)
		if err != nil || out.AppendTime() != 77_000 {
			t.Fatalf("codec %d: append time %d, %v", codec, out.AppendTime(), err)
		}
		records, err := Decode(out.Bytes(), 1<<20)
		if err != nil || len(records) != len(someRecs) || records[1].Timestamp != 77_000 {
			t.Errorf("codec %d: %+v, %v", codec, records, err)
		}
	}
}

func TestRulesCompressAgain(t *testing.T) {
	producer := &Producer{ID: 7, Epoch: 2, Sequence: 40}
	for from := None; from <= Zstd; from++ {
		for to := None; to <= Zstd; to++ {
			for _, level := range []int{1, 9, 17} {
				name := fmt.Sprintf("%d to %d at level %d", from, to, level)
				b := Build(BuildOptions{Codec: from, Producer: producer}, someRecs...)
				want, err := Decode(b, 1<<20)
				if err != nil {
					t.Fatal(err)
				}
				r := Rules{BeforeMax: unbounded, AfterMax: unbounded, Codec: to, Level: level}
				if to == Gzip {
					r.Level = min(level, 9)
				}
				out, err := conform(t, r, b, 0)
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				h := out.Header()
				got, err := Decode(out.Bytes(), 1<<20)
				if err != nil || !reflect.DeepEqual(got, want) || h.Codec() != to || h.ProducerID != 7 || h.BaseSequence != 40 {
					t.Errorf("%s: %+v, %v; header %+v", name, got, err, h)
				}
				if from == to && !bytes.Equal(out.Bytes(), b) {
					t.Errorf("%s: the batch was changed", name)
				}
			}
		}
	}
}

// A batch that unpacks to more than is looked at cannot be judged, so it is refused.
func TestRulesRefuseWhatUnpacksWithoutEnd(t *testing.T) {
	bomb := Build(BuildOptions{Codec: Gzip}, Rec{Key: []byte("k"), Value: make([]byte, 2<<20)})
	for name, r := range map[string]Rules{
		"keys":     {Keyed: true, BeforeMax: unbounded, AfterMax: unbounded, Codec: AnyCodec},
		"compress": {BeforeMax: unbounded, AfterMax: unbounded, Codec: Zstd},
	} {
		if _, err := conform(t, r, bomb, 0); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRulesBoundDecompressedRecords(t *testing.T) {
	rules := Rules{RecordBytesMax: 100, BeforeMax: unbounded, AfterMax: unbounded, Codec: AnyCodec}
	for codec := None; codec <= Zstd; codec++ {
		batch := Build(BuildOptions{Codec: codec}, Rec{Value: make([]byte, 90)}, Rec{Value: make([]byte, 100)})
		_, err := conform(t, rules, batch, 1)
		bad, _ := errors.AsType[*BadRecords](err)
		if codec == None && err != nil || codec != None && (bad == nil || !reflect.DeepEqual(bad.Indexes, []int32{1})) {
			t.Errorf("codec %d: %v", codec, err)
		}
	}
}
