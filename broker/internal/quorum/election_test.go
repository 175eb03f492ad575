package quorum

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A candidate waits long for a voter's disk, and helps nobody else meanwhile. A voter that is gone must not get that time.
func TestVoterThatDiesAfterItsPreVoteDelaysTheElectionLittle(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, seed, 3, SnapshotPolicy{})
			former := l.nodes[0]
			stands, goesOn := make(chan *labNode), make(chan struct{})
			var hasStood atomic.Bool
			for _, n := range l.others(former) {
				fillPool(l, n)
				n.disk.beforeTerm.Store(new(func() {
					if !hasStood.Swap(true) {
						stands <- n
						<-goesOn
					}
				}))
			}
			former.kill()

			// The candidate has won its pre-vote. That voter loses its power, and the other misses the request for its vote.
			candidate := <-stands
			for _, n := range l.others(former) {
				if n != candidate {
					n.kill()
				}
			}
			l.start(former)
			time.AfterFunc(100*time.Millisecond, candidate.mute(former))
			began := time.Now()
			close(goesOn)

			l.commit(former, candidate)
			if took, bound := time.Since(began), 2*ioTimeout+time.Second; took > bound {
				t.Errorf("seed %d: a live majority had no leader for %v, expected at most %v", seed, took, bound)
			}
		})
	}
}

// fillPool leaves a member with as many idle connections to each other one as raft keeps, as a former leader has.
func fillPool(l *lab, n *labNode) {
	defer l.distance(n, time.Millisecond)() // so that the requests overlap
	var requests sync.WaitGroup
	for _, other := range l.others(n) {
		for range poolPerMember {
			requests.Go(func() {
				id, address := serverID(other.member), raft.ServerAddress(other.member.Address)
				request := &raft.RequestPreVoteRequest{RPCHeader: anonymous}
				if err := n.transport.RequestPreVote(id, address, request, &raft.RequestPreVoteResponse{}); err != nil {
					l.t.Error(err)
				}
			})
		}
	}
	requests.Wait()
}
