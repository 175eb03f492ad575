package coordinator

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func beat(c *Coordinator, b group.Beat) (group.Beaten, error) {
	type answer struct {
		beaten group.Beaten
		err    error
	}
	done := make(chan answer, 1)
	c.Beat(&b, func(a group.Beaten, err error) { done <- answer{a, err} })
	a := <-done
	return a.beaten, a.err
}

// When the coordinator moves, members whose partitions it assigned notice nothing. When their topic
// grows, they get the new partitions.
func TestConsumersMoveWithTheirPartition(t *testing.T) {
	w := newWorld(t)
	first, second := w.start(1, 0), w.start(2, 0)
	if _, err := first.GroupCoordinator(t.Context(), "g"); err != nil {
		t.Fatal(err)
	}
	w.lead("g", 1)
	b := group.Beat{
		Caller: group.Caller{Group: "g", Member: "m"}, Kind: group.Consumer, Topics: []string{"t"},
		RebalanceTimeout: time.Minute, Owned: []model.Partition{},
	}
	var joined group.Beaten
	eventually(t, "the member joins", func() (ok bool) {
		a, err := beat(first, b)
		joined = a
		return err == nil
	})
	if len(joined.Assigned) != 4 {
		t.Fatalf("joined with %+v", joined)
	}
	next := group.Beat{Caller: b.Caller, Kind: group.Consumer}
	next.Generation = joined.Epoch
	w.lead("g", 2)
	eventually(t, "the other node answers", func() bool {
		a, err := beat(second, next)
		if err == nil && (a.Epoch != joined.Epoch || a.IsAssigned) {
			t.Fatalf("after the move the member is told %+v, before %+v", a, joined)
		}
		return err == nil
	})
	if _, err := beat(first, next); !refusal.Is(err, refusal.NotCoordinator) {
		t.Errorf("the former coordinator answers %v", err)
	}
	w.must(&metadata.AddPartitions{ID: w.Image().TopicByKafkaName("t").ID, Partitions: 6})
	eventually(t, "the member reads the new partitions", func() bool {
		a, err := beat(second, next)
		if err != nil {
			t.Fatal(err)
		}
		next.Generation = a.Epoch
		return len(a.Assigned) == 6
	})
}
