package dataplane

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
)

// A node that starts passes through old images, in which a partition that it holds may be
// gone. Acting on one would delete live data.
func TestImageOfBeforeThisStartIsNotActedOn(t *testing.T) {
	n := &testNode{id: 1, epoch: 7}
	p := &Plane{control: n}
	for epoch, want := range map[model.NodeEpoch]bool{0: false, 5: false, 7: true} {
		im := &metadata.Image{Level: metadata.LevelLowestServed, Nodes: map[model.NodeID]*metadata.Node{1: {ID: 1, Epoch: epoch}}}
		if got := p.current(im); got != want {
			t.Errorf("an image in which this node is at epoch %d is current: %v", epoch, got)
		}
	}
	if p.current(metadata.Empty()) {
		t.Error("an image without this node is current")
	}
}

// A leader reads for a follower without the replica's lock. When it has lost the epoch
// meanwhile, another leader may have cut the log and written it anew under the read.
func TestFollowerIsNotSentWhatWasReadInAnEpochThatIsOver(t *testing.T) {
	c := newCluster(t, 2, nil)
	id := c.topic("t", map[string]string{metadata.KeyMinISR: "1"}, 1, 2)
	c.send(id, "first")
	before := c.image().Partition(id).LeaderEpoch
	c.elect(id, 2)
	c.elect(id, 1)
	plane := c.nodes[0].plane
	l := plane.local(id)
	eventually(t, "node 1 leads again", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.serving(model.NoEpoch) == nil && l.replica.LeaderEpoch() > before
	})
	s := &session{plane: plane}
	f := &follow{session: s, local: l, position: peer.FetchPosition{Partition: id, LeaderEpoch: before}}
	if batches, err := s.read(f, l.log, 1<<20, l.log.LogEnd()); err == nil || batches != nil {
		t.Errorf("%d bytes were read for a follower in epoch %d, which is over: %v", len(batches), before, err)
	}
}
