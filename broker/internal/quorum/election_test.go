package quorum

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A candidate waits long for a voter's disk, and helps nobody else meanwhile. A voter that is gone must not get that time.
func TestVoterThatDiesAfterItsPreVoteDelaysTheElectionLittle(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, seed, 3, SnapshotPolicy{})
			former := l.nodes[0]
			stands, goesOn := make(chan *labNode), make(chan struct{})
			var first sync.Once
			for _, n := range l.others(former) {
				n.disk.beforeTerm.Store(new(func() {
					first.Do(func() {
						stands <- n
						<-goesOn
					})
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
