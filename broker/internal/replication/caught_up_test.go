package replication

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// A follower does not repeat the position of an idle partition, so its previous request may be of any age.
func TestFollowerThatChasesTheFirstWritesAfterAPauseKeepsUp(t *testing.T) {
	now, both := time.Unix(0, 0), []model.NodeID{1, 2}
	assigned := Assignment{Replicas: both, ISR: both, MinISR: 2, Eligible: map[model.NodeID]model.NodeEpoch{1: 1, 2: 1}}
	l := NewLeader(1, 2*time.Second, assigned, 0, 0, 0, now)
	l.Fetched(2, 1, 0, now)
	now = now.Add(time.Minute)
	l.Appended(1, now)
	l.Appended(2, now)
	l.Fetched(2, 1, 1, now)
	if proposal, isProposed := l.Propose(now); isProposed {
		t.Errorf("the follower had everything a moment ago, and the leader proposes %+v", proposal.ISR)
	}
}

func TestFollowerThatMinISRNeedsStaysLongerWhileItsLogGrows(t *testing.T) {
	for _, c := range []struct{ minISR, growsFor, leavesAfter int }{{1, 60, 2}, {2, 0, 10}, {2, 5, 15}, {2, 60, 30}} {
		began, both := time.Unix(0, 0), []model.NodeID{1, 2}
		assigned := Assignment{
			Replicas: both, ISR: both, MinISR: c.minISR, Eligible: map[model.NodeID]model.NodeEpoch{1: 1, 2: 1},
		}
		l := NewLeader(1, 2*time.Second, assigned, 1000, 1000, 0, began)
		for second := range c.leavesAfter + 2 {
			now := began.Add(time.Duration(second) * time.Second)
			l.Fetched(2, 1, model.Offset(min(second, c.growsFor)), now)
			if _, leaves := l.Propose(now); leaves != (second > c.leavesAfter) {
				t.Errorf("%+v: after %d s it leaves: %v", c, second, leaves)
			}
		}
	}
}
