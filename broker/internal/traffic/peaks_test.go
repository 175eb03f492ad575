package traffic

import (
	"maps"
	"math/rand"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

func TestAPeakIsKeptForADayAndNotForTwo(t *testing.T) {
	id := model.Partition{Index: 1}
	for hour := range int64(24) {
		var p Peaks
		then := time.Unix(1_700_000_000+hour*3600, 0)
		p.Note(Counts{id: {Written: rate}}, then)
		p.Note(Counts{id: {Written: 1, Read: 5}}, then.Add(time.Hour))
		p.Merge([]Peak{{id, periodOf(then.AddDate(1, 0, 0)), placement.Traffic{Requests: 1}}}, then)
		if got := p.Highest(then.Add(24 * time.Hour))[id]; got != (placement.Traffic{Written: rate, Read: 5}) {
			t.Errorf("hour %d: after a day, got %+v", hour, got)
		}
		if got := p.Highest(then.Add(37 * time.Hour)); len(got)+len(p.log) > 0 {
			t.Errorf("hour %d: after 37 hours, got %+v", hour, got)
		}
	}
}

func TestACopyThatReadsInPagesMissesNoPeak(t *testing.T) {
	for seed := range int64(50) {
		var source, copied Peaks
		var read uint64
		r, now := rand.New(rand.NewSource(seed)), time.Unix(1_700_000_000, 0)
		readPage := func() {
			page, through := source.Since(read, 1+r.Intn(3))
			copied.Merge(page, now)
			if isRepeated := r.Intn(2) == 0; !isRepeated {
				read = through
			}
		}
		for i := range int64(600) {
			now = now.Add(5 * time.Minute)
			source.Note(Counts{{Index: r.Int31n(9)}: {Written: r.Int63n(1 + i*i), Read: r.Int63n(rate)}}, now)
			if r.Intn(4) == 0 {
				readPage()
			}
		}
		for read < source.Version() {
			readPage()
		}
		if !maps.Equal(source.Highest(now), copied.Highest(now)) || len(source.log) > 2*9*(periodsKept+1)+1 {
			t.Fatalf("seed %d: got %v, expected %v, of %d entries", seed, copied.highest, source.highest, len(source.log))
		}
	}
}

func TestAReplayIsNotRememberedButLastingReadsAre(t *testing.T) {
	c := newCluster(t, 1)
	for range 2 { // in a young ledger, and in an old one
		c.run(time.Minute, 100*rate)
		if got := c.ledger.Memorable(c.image, c.now)[c.topic.Partitions[0].ID]; got.Read > 2*rate {
			t.Errorf("after a replay, got %+v", got)
		}
		c.run(10*time.Minute, rate)
		if got := c.ledger.Memorable(c.image, c.now)[c.topic.Partitions[0].ID]; got.Read < rate*9/10 {
			t.Errorf("after ten minutes, got %+v", got)
		}
	}
}
