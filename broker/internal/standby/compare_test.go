package standby

import (
	"context"
	"log/slog"
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/statemachine"
)

// ownLog begins at offset 2, has x, a and b there, and only gaps behind them.
type ownLog struct{ statemachine.Log }

func (ownLog) Fetch(_ context.Context, r *dataapi.FetchRequest) dataapi.FetchResponse {
	result := dataapi.FetchResult{LogStart: 2}
	switch r.Partitions[0].Offset {
	case 0, 1:
		result.Err = refusal.New(refusal.OffsetOutOfRange, "", "before the log start", "")
	case 2:
		result.Records = at(2, "x", 0)
	case 3, 4:
		result.Records = at(3, "ab", 0)
	}
	return dataapi.FetchResponse{Partitions: []dataapi.FetchResult{result}}
}

// fixedSource has one answer.
type fixedSource struct {
	source
	answer fetched
}

func (s fixedSource) fetch(context.Context, model.TopicID, model.NodeID, []want) ([]fetched, error) {
	return []fetched{s.answer}, nil
}

func TestOtherRecordsAtTheSameOffsetsAreSeen(t *testing.T) {
	has := func(batch []byte) fetched { return fetched{records: batch, stable: 2000} }
	last := func(value string, time int64, codec record.Codec) fetched {
		return has(record.Build(record.BuildOptions{BaseOffset: 4, Codec: codec},
			record.Rec{Key: []byte("b"), Value: []byte(value), Timestamp: time}))
	}
	for _, one := range []struct {
		name          string
		answer        fetched
		goesOn, stops bool
	}{
		{"the same", has(at(3, "ab", 0)), true, false},
		{"the same of a producer", has(at(3, "ab", 7)), true, false},
		{"compacted and packed there", last("b", 3, record.Gzip), true, false},
		{"compacted away", has(at(9, "z", 0)), true, false},
		{"deleted by retention", fetched{isOutside: true, start: 5, stable: 2000, end: 2000}, true, false},
		{"compacted away at the end", has(marker(4, -1, true)), true, false},
		{"others", has(at(3, "ax", 0)), false, true},
		{"others in a longer batch", has(at(1, "wxyz", 0)), false, true},
		{"another in a shorter batch", last("x", 3, record.None), false, true},
		{"another, packed", last("x", 3, record.Gzip), false, true},
		{"the same value of another time", last("b", 9, record.None), false, true},
		{"a marker", has(marker(4, 7, true)), false, true},
		{"the source is shorter", fetched{isOutside: true, stable: 2, end: 2}, false, true},
		{"nothing yet, as from a slow store", has(nil), false, false},
		{"not committed there", fetched{stable: 4}, false, false},
	} {
		for _, end := range []model.Offset{5, 6, 1000} {
			s := &Standbys{cfg: Config{Log: ownLog{}, Logger: slog.New(slog.DiscardHandler)}}
			s.states.all = map[model.Partition]*state{}
			c, p := &copying{follower: &follower{Standbys: s}, from: fixedSource{answer: one.answer}}, &part{end: end}
			if err := c.compare(t.Context(), p); err != nil || p.isCompared != one.goesOn || p.isDone != one.stops {
				t.Errorf("%s, log end %d: goes on %v, stops %v, error %v", one.name, end, p.isCompared, p.isDone, err)
			}
		}
	}
}
