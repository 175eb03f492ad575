package dataplane

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// The records are deleted one by one, so the largest timestamp of the segment is a deleted record's again and again.
func TestLargestTimestampIsThatOfARecordThatIsLeft(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	leader, random := c.leader(id), rand.New(rand.NewPCG(1, 2))
	var times []int64
	for range 20 {
		times = append(times, 1+random.Int64N(8)<<random.IntN(40))
		one := record.BuildChecked(record.BuildOptions{}, record.Rec{Timestamp: times[len(times)-1]})
		if got := leader.produce(id, dataapi.AcksAll, one); got.Err != nil {
			t.Fatal(got.Err)
		}
	}
	for start := range times {
		if got := leader.deleteRecords(t.Context(), id, model.Offset(start)); got.Err != nil {
			t.Fatal(got.Err)
		}
		largest := slices.Max(times[start:])
		want := model.Offset(start + slices.Index(times[start:], largest))
		if got := leader.offset(t, id, dataapi.TimestampMax); got.Offset != want || got.Timestamp != largest {
			t.Errorf("from offset %d on: got %+v, expected time %d at offset %d", start, got, largest, want)
		}
	}
}
