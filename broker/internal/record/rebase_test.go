package record

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
)

func TestRebaseKeepsEveryRecordAtItsOffset(t *testing.T) {
	const first, count, limit = 40, 70, 1 << 20 // An offset delta of 64 takes one byte more than one of 63.
	var records []Rec
	for i := range count {
		value := fmt.Appendf(nil, "%*d", i, i)
		records = append(records, Rec{Value: value, Timestamp: int64(5000 + i*i), Headers: []KV{{"h", value}}})
	}
	for codec := None; codec <= Zstd; codec++ {
		whole := Build(BuildOptions{BaseOffset: first, Codec: codec}, records...)
		want, err := Decode(whole, limit)
		if err != nil {
			t.Fatal(err)
		}
		for base := model.Offset(first); base < first+count; base++ {
			b, err := Filter(whole, limit, func(k Keyed) bool { return k.Offset >= base })
			if err != nil {
				t.Fatal(err)
			}
			if _, err := Rebase(b, base+1, limit); err == nil {
				t.Errorf("codec %d: the record at offset %d was passed over", codec, base)
			}
			if b, err = Rebase(b, base, limit); err != nil {
				t.Fatalf("codec %d, base %d: %v", codec, base, err)
			}
			h, err := Check(b)
			if err != nil || h.BaseOffset != base || h.NextOffset() != first+count || h.Codec() != codec {
				t.Fatalf("codec %d, base %d: header %+v: %v", codec, base, h, err)
			}
			if got, err := Decode(b, limit); err != nil || !reflect.DeepEqual(got, want[base-first:]) {
				t.Fatalf("codec %d, base %d: records %v: %v", codec, base, got, err)
			}
		}
	}
}
