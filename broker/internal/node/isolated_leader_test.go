package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

const (
	linkedTopic = "linked"
	// resumeBound is the time in which the guarantees promise that writes resume.
	resumeBound = 30 * time.Second
	// quietSpan covers several hand-backs to a preferred leader.
	quietSpan = 100 * time.Second
)

// linkedReplicas are the three replicas of linkedTopic, the preferred leader first. The controller has none of them.
type linkedReplicas struct {
	*virtualCluster
	replicas []*virtualNode
	// acknowledged counts the records that were written with acks=all.
	acknowledged int
}

func onLinkedReplicas(t *testing.T, minISR string, test func(*linkedReplicas)) {
	synctest.Test(t, func(t *testing.T) {
		onClusterOf(t, 5, nil, func(c *virtualCluster) {
			r := &linkedReplicas{virtualCluster: c, replicas: c.others(c.controller())[:3]}
			c.createOn(r.replicas, linkedTopic, 1)
			c.setMinISR(linkedTopic, minISR)
			r.expectWriteWithin(resumeBound)
			test(r)
		})
	})
}

// cutBetween cuts the links between pairs of replicas, given by their indexes, in both directions.
func (r *linkedReplicas) cutBetween(pairs ...[2]int) (heal func()) {
	apply := func(change func(from, to string)) {
		for _, pair := range pairs {
			a, b := r.replicas[pair[0]].host, r.replicas[pair[1]].host
			change(a, b)
			change(b, a)
		}
	}
	apply(r.network.Cut)
	return func() { apply(r.network.Heal) }
}

func (r *linkedReplicas) partition() *metadata.Partition { return r.firstPartition(linkedTopic) }

func (r *linkedReplicas) leader() *virtualNode {
	for _, n := range r.replicas {
		if n.Node == nil {
			continue
		}
		if id, _ := n.Self(); id == r.partition().Leader {
			return n
		}
	}
	return nil
}

// write sends one record with acks=all to the leader, and reports whether it was acknowledged within a second.
func (r *linkedReplicas) write() bool {
	leader, request := r.leader(), plainProduce(linkedTopic, -1, 10)
	request.TimeoutMillis = 1000
	if leader == nil {
		return false
	}
	connection := r.connect(leader)
	defer func() { _ = connection.Close() }()
	if r.produceOne(connection, request) != nil {
		return false
	}
	r.acknowledged++
	return true
}

func (r *linkedReplicas) expectWriteWithin(bound time.Duration) {
	r.t.Helper()
	for began := time.Now(); !r.write(); r.wait(200 * time.Millisecond) {
		if time.Since(began) > bound {
			r.t.Fatalf("no write within %v: %+v", bound, r.partition())
		}
	}
}

// expectSameLeader keeps writing for quietSpan.
func (r *linkedReplicas) expectSameLeader() {
	r.t.Helper()
	leader := r.partition().Leader
	for began := time.Now(); time.Since(began) < quietSpan; r.wait(time.Second) {
		r.write()
		if now := r.partition(); now.Leader != leader {
			r.t.Fatalf("after %v the leader is no longer %v: %+v", time.Since(began), leader, now)
		}
	}
}

// expectNoLoss checks that the leader has committed at least as many records as were acknowledged.
func (r *linkedReplicas) expectNoLoss() {
	r.t.Helper()
	p := r.partition()
	for _, replica := range r.leader().Replicas() {
		if replica.Partition == p.ID && replica.HighWatermark >= model.Offset(r.acknowledged) && p.LossEpoch == 0 {
			return
		}
	}
	r.t.Errorf("%d records were acknowledged, and the leader has %+v", r.acknowledged, r.leader().Replicas())
}

func TestLeaderThatTooFewFollowersReachIsReplaced(t *testing.T) {
	t.Parallel()
	for name, is := range map[string]struct {
		minISR string
		cut    [][2]int
	}{
		"no follower reaches it": {"2", [][2]int{{0, 1}, {0, 2}}},
		// The former leader stays in the ISR here, so only the cut link keeps it from getting the partition back.
		"min ISR needs the follower that is cut off": {"3", [][2]int{{0, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			onLinkedReplicas(t, is.minISR, func(r *linkedReplicas) {
				heal := r.cutBetween(is.cut...)
				began := time.Now()
				r.expectWriteWithin(resumeBound)
				t.Logf("writes resumed after %v", time.Since(began))
				r.expectSameLeader()
				r.expectNoLoss()

				heal()
				eventually(r.t, "the preferred replica leads again", func() bool { return r.leader() == r.replicas[0] })
				r.expectWriteWithin(resumeBound)
				r.expectNoLoss()
			})
		})
	}
}

func TestLeaderStaysUnlessAnotherHasMoreFollowers(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(*linkedReplicas){
		"one follower is cut off":      func(r *linkedReplicas) { r.cutBetween([2]int{0, 1}) },
		"no replica reaches any other": func(r *linkedReplicas) { r.cutBetween([2]int{0, 1}, [2]int{0, 2}, [2]int{1, 2}) },
		"one follower is cut off, and the other is dead": func(r *linkedReplicas) {
			r.cutBetween([2]int{0, 1})
			r.replicas[2].kill()
		},
		"both followers are dead": func(r *linkedReplicas) {
			r.replicas[1].kill()
			r.replicas[2].kill()
		},
		"both followers are far away": func(r *linkedReplicas) {
			for _, follower := range r.replicas[1:] {
				r.network.Slow(r.replicas[0].host, follower.host, 3*time.Second)
				r.network.Slow(follower.host, r.replicas[0].host, 3*time.Second)
			}
		},
		"both followers are on thin links": func(r *linkedReplicas) {
			for _, follower := range r.replicas[1:] {
				r.network.Narrow(r.replicas[0].host, follower.host, 20_000)
			}
			for range 4 {
				r.post(r.connect(r.replicas[0]), plainProduce(linkedTopic, 1, 500_000))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onLinkedReplicas(t, "2", func(r *linkedReplicas) {
				harm(r)
				r.expectSameLeader()
			})
		})
	}
}
