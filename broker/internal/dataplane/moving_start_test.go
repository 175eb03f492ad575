package dataplane

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
)

// slowCaller lets things happen before its call to a node.
type slowCaller struct {
	*Plane
	node      model.NodeID
	meanwhile func()
}

func (s slowCaller) call(ctx context.Context, id model.NodeID, method string, request, response any) error {
	if id == s.node {
		s.meanwhile()
	}
	return s.Plane.call(ctx, id, method, request, response)
}

// While the leader asks for the log starts, tiering comes on again and the leader frees its disk. A follower that does
// not know of the new head takes that start over, and answers with it.
func TestStartThatAFollowerTookFromATieredLeaderDeletesNothing(t *testing.T) {
	t.Parallel()
	for seed, nodes := range []struct{ slow, late model.NodeID }{{2, 2}, {2, 3}, {3, 2}, {3, 3}} {
		t.Run(fmt.Sprintf("%+v", nodes), func(t *testing.T) {
			t.Parallel()
			dice := rand.New(rand.NewPCG(uint64(seed), 0))
			records := 1 + dice.Int32N(4)
			freed := model.Offset(1 + dice.Int32N(records))
			c, store, id := newTieredCluster(t, 1, 2, 3)
			c.switchTieringOff(store, id)
			im, leader, late := c.image(), c.nodes[0], c.nodes[nodes.late-1]
			for _, m := range c.nodes {
				c.awaitCarriedOut(m)
			}
			late.frozen.Store(im)

			host := slowCaller{Plane: leader.plane, node: nodes.slow, meanwhile: func() {
				store.failsListings.Store(false)
				c.must(&metadata.AlterTopic{ID: id.Topic, Set: map[string]string{metadata.KeyRemoteStorage: "true"}})
				c.storeChunks(id, records)
				leader.dropLocal(t, id, freed)
				if err := leader.produce(id, dataapi.AcksAll, chunkOf(records)).Err; err != nil {
					t.Fatal(err)
				}
				eventually(t, "the follower has taken the start over", func() bool {
					return late.plane.LogOf(id).LogStart() == freed
				})
			}}
			asker := &Tiering{host: host, ctx: t.Context()}
			due := map[*local]agreement{leader.plane.local(id): {epoch: im.Partition(id).LeaderEpoch}}
			done := asker.agreeOnStarts(im, leader.id, due)
			if head := c.image().Head(id); head.Start != 0 || len(done) != 1 {
				t.Errorf("freed up to %d: the head starts at %d; %d of 1 are done", freed, head.Start, len(done))
			}
		})
	}
}

// An answer with only a high watermark has no producer state, so it must not make a follower start anew. The log has
// no hook between two reads: the test asks without a pause, while one deletion after another overtakes the follower.
func TestHighWatermarkAloneNeverRestartsAFollower(t *testing.T) {
	t.Parallel()
	const records = 2000
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	c.send(id, make([]string, records)...)
	l, log := c.leader(id).plane.local(id), c.leader(id).plane.LogOf(id)
	s := &session{plane: l.plane}
	f := &follow{session: s, local: l, position: peer.FetchPosition{Partition: id, LeaderEpoch: model.NoEpoch}}
	s.parts = map[model.Partition]*follow{id: f}
	deleted := make(chan error, 1)
	go func() {
		var err error
		for to := model.Offset(1); to <= records && err == nil; to++ {
			err = log.DeleteTo(to)
		}
		deleted <- err
	}()
	for len(deleted) == 0 {
		var response peer.FetchResponse
		f.position.Offset = log.LogStart()
		f.calm, s.calm = true, append(s.calm, f)
		s.addCalm(&response)
		for _, answer := range response.Partitions {
			if answer.LogStart > f.position.Offset {
				t.Errorf("a follower that ends at %d is told to start at %d", f.position.Offset, answer.LogStart)
			}
		}
	}
	if err := <-deleted; err != nil {
		t.Fatal(err)
	}
}
