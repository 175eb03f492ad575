package dataplane

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
)

// TestClientsAreSeenOff: a node that stopped closed the connections of clients that had not heard of the
// new leaders yet, and each of them paused for 40 ms and more before it asked another node.
func TestClientsAreSeenOff(t *testing.T) {
	for _, c := range []struct {
		name    string
		comeFor time.Duration // a client comes every 60 ms
		want    time.Duration
	}{
		{"nobody comes", 0, seeOffQuiet},
		{"until nobody comes any more", 250 * time.Millisecond, 400 * time.Millisecond},
		{"not for ever", time.Hour, seeOffMost},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &Plane{}
				began := time.Now()
				left := make(chan struct{})
				go func() {
					p.SeeOff(context.Background())
					close(left)
				}()
				tick := time.NewTicker(60 * time.Millisecond)
				defer tick.Stop()
				for {
					select {
					case <-left:
						if took := time.Since(began); took != c.want {
							t.Errorf("it took %v, want %v", took, c.want)
						}
						return
					case <-tick.C:
						if time.Since(began) <= c.comeFor {
							p.redirected.Add(1)
						}
					}
				}
			})
		})
	}
}

func TestEachClientThatIsSentElsewhereCounts(t *testing.T) {
	c := newCluster(t, 1, nil)
	p := c.nodes[0].plane
	elsewhere := model.Partition{Topic: model.TopicID{9}, Index: 3}
	before := p.redirected.Load()
	p.Fetch(t.Context(), &dataapi.FetchRequest{Partitions: []dataapi.FetchPartition{{ID: elsewhere}}})
	if got := p.redirected.Load(); got != before+1 {
		t.Errorf("after a fetch %d more, want 1", got-before)
	}
	request := &dataapi.ProduceRequest{Partitions: []dataapi.ProducePartition{{ID: elsewhere}}, Results: make([]dataapi.ProduceResult, 1)}
	done := make(chan struct{})
	p.Produce(request, func() { close(done) })
	<-done
	if got := p.redirected.Load(); got != before+2 {
		t.Errorf("after a produce %d more, want 2", got-before)
	}
}
