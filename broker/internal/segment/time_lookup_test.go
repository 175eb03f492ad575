package segment

import (
	"encoding/binary"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Every subset of a batch's records is left by compaction, and searched from every log start.
func TestTimeLookupNamesOnlyRecordsThatAreLeft(t *testing.T) {
	const count, base, at = 4, 10, 1000
	const attributesAt, logAppendTime = 21, 1 << 3
	for _, attributes := range []uint16{0, logAppendTime} {
		for left := range 1 << count {
			isLeft := func(offset model.Offset) bool { return left>>(offset-base)&1 == 1 }
			records := make([]record.Rec, count)
			for i := range records {
				records[i] = record.Rec{Timestamp: at, Key: []byte("k"), Value: []byte("v")}
			}
			whole := record.Build(record.BuildOptions{BaseOffset: base}, records...)
			binary.BigEndian.PutUint16(whole[attributesAt:], attributes)
			record.Seal(whole)
			batch, err := record.Filter(whole, maxDecodedBytes, func(r record.Keyed) bool { return isLeft(r.Offset) })
			if err != nil {
				t.Fatal(err)
			}
			h, _, err := record.Parse(batch)
			if err != nil {
				t.Fatal(err)
			}
			for start := model.Offset(base); start < base+count; start++ {
				want := start
				for want < base+count && !isLeft(want) {
					want++
				}
				got, timestamp, isFound := FirstInBatch(h, batch, start, at)
				if isFound != (want < base+count) || isFound && (got != want || timestamp != at) {
					t.Errorf("attributes %d, records %04b, start %d: got offset %d at time %d (found: %v), want %d",
						attributes, left, start, got, timestamp, isFound, want)
				}
			}
		}
	}
}
