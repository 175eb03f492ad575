package dataplane

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func compactedCluster(t *testing.T, change func(*Config)) (*cluster, model.Partition) {
	c := newCluster(t, 3, change)
	config := map[string]string{metadata.KeyCleanup: metadata.CleanupCompact, metadata.KeySegmentMs: "1"}
	id := c.topic("table", config, 1, 2)
	c.elect(id, 1)
	c.send(id, "the follower is there")
	return c, id
}

// cutOff takes the controller away from some nodes, or gives it back.
func (c *cluster) cutOff(isCut bool, nodes ...*testNode) {
	for _, m := range nodes {
		var image *metadata.Image
		if isCut {
			image = c.image()
		}
		m.frozen.Store(image)
		m.lease.Store(!isCut)
		m.unheard.Store(isCut)
	}
}

func (c *cluster) wantPermit(id model.Partition, want error) {
	c.t.Helper()
	for _, m := range c.nodes[:2] {
		if err := m.plane.permitCompaction(m.plane.local(id)); !errors.Is(err, want) {
			c.t.Fatalf("node %d is told %v, want %v", m.id, err, want)
		}
	}
}

func (c *cluster) hold(command metadata.HoldCompaction) string {
	c.t.Helper()
	held, err := c.nodes[2].plane.HoldCompaction(context.Background(), &command)
	if err != nil {
		c.t.Fatal(err)
	}
	return held.ID
}

func TestCompactionGoesOnWithoutAController(t *testing.T) {
	c, id := compactedCluster(t, quickRounds)
	c.cutOff(true, c.nodes...)
	recs := make([]record.Rec, 100)
	for i := range recs {
		recs[i] = record.Rec{Key: []byte("k"), Value: make([]byte, 100)}
	}
	eventually(t, "the leader takes records", func() bool {
		return c.nodes[0].produce(id, dataapi.AcksAll, checked(record.Build(record.BuildOptions{}, recs...))).Err == nil
	})
	for _, m := range c.nodes[:2] {
		eventually(t, "one value is left", func() bool { return m.plane.local(id).log.Bytes() < 1000 })
	}
}

func TestHoldOfTheControllerBindsReplicasThatHaveLostIt(t *testing.T) {
	c, id := compactedCluster(t, nil)
	c.cutOff(true, c.nodes[1])
	c.wantPermit(id, nil)
	c.hold(metadata.HoldCompaction{Topics: []model.TopicID{id.Topic}})
	c.wantPermit(id, errCompactionHeld)
	c.cutOff(true, c.nodes[0])
	c.wantPermit(id, errCompactionHeld)
}

func TestNoHoldBeginsThatALeaderDoesNotKnow(t *testing.T) {
	c, id := compactedCluster(t, nil)
	for _, m := range []*testNode{c.nodes[0], c.nodes[2]} { // the leader, and the node that is asked
		c.cutOff(true, m)
		patience := time.Minute
		if m == c.nodes[0] {
			patience = 100 * time.Millisecond // It would try again for some seconds.
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		_, err := c.nodes[2].plane.HoldCompaction(ctx, &metadata.HoldCompaction{Topics: []model.TopicID{id.Topic}})
		wantRefusal(t, err, refusal.NodeNotReady)
		cancel()
		c.cutOff(false, m)
	}
}

func TestHoldWithoutAControllerLastsOrSaysThatItDidNot(t *testing.T) {
	c, id := compactedCluster(t, nil)
	for name, end := range map[string]func(hold string){
		"it is released": func(hold string) {
			release := &metadata.ReleaseCompaction{ID: hold}
			if err := c.nodes[1].plane.ReleaseCompaction(t.Context(), release); err != nil {
				t.Fatal(err)
			}
		},
		"the leader has a controller again": func(string) { c.cutOff(false, c.nodes[0]) },
	} {
		c.cutOff(true, c.nodes...)
		hold := c.hold(metadata.HoldCompaction{Topics: []model.TopicID{id.Topic}})
		c.wantPermit(id, errCompactionHeld)
		if renewed := c.hold(metadata.HoldCompaction{ID: hold}); renewed != hold {
			t.Fatalf("hold %s is renewed as %q", hold, renewed)
		}
		end(hold)
		if renewed := c.hold(metadata.HoldCompaction{ID: hold}); renewed != "" {
			t.Fatalf("%s, and the hold is renewed", name)
		}
		c.wantPermit(id, nil)
	}
}
