package record

import (
	"errors"
	"reflect"
	"slices"
	"testing"
)

func TestWalkAgreesWithDecode(t *testing.T) {
	for codec := None; codec <= Zstd; codec++ {
		batch := Build(BuildOptions{BaseOffset: 7, Codec: codec},
			Rec{Timestamp: 5, Key: []byte("k"), Value: make([]byte, 3*sinceBuffer)},
			Rec{Timestamp: 3, Key: []byte{}, Headers: []KV{{Key: "a", Value: []byte("b")}, {Key: "null"}}},
			Rec{Timestamp: 9, Value: []byte{}})
		want, err := Decode(batch, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		var packed []byte
		if err := Walk(batch, 1<<20, func(v View) bool { packed = v.Append(packed); return true }); err != nil {
			t.Fatal(err)
		}
		var got []Rec
		for v, rest, ok := CutView(packed); ok; v, rest, ok = CutView(rest) {
			r := Rec{Offset: v.Offset, Timestamp: v.Timestamp, Key: v.Key, Value: v.Value}
			for key, value := range v.Headers() {
				r.Headers = append(r.Headers, KV{Key: string(key), Value: value})
			}
			got = append(got, r)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("codec %d: the records differ from those of Decode", codec)
		}
		all := func(View) bool { return true }
		if err := Walk(batch, sinceBuffer, all); codec != None && !errors.Is(err, ErrOpaque) {
			t.Errorf("codec %d: a batch beyond the bound gave %v", codec, err)
		}
		more := slices.Clone(batch)
		more[atRecords+3]++
		more[atLastOffsetDelta+3]++
		if err := Walk(more, 1<<20, all); !errors.Is(err, ErrOpaque) {
			t.Errorf("codec %d: a batch that lacks a record gave %v", codec, err)
		}
	}
}
