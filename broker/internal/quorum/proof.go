package quorum

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Raft's state says nothing about the present: a process that was paused is the leader in its own eyes until it has
// looked at its timers. What proves leadership is a majority of the voters that answered in the leader's term. Each
// answer counts from when its request was sent, since it may have waited in a socket for any time. Raft's own
// heartbeats bring these answers, so the proof costs no message.

// acceptance says that a member had not gone beyond a term at some moment after sent.
type acceptance struct {
	term uint64
	sent time.Time
}

// acceptances has the latest acceptance of each member.
type acceptances struct {
	mu     sync.Mutex // guards latest
	latest map[raft.ServerID]acceptance
}

func (a *acceptances) note(id raft.ServerID, got acceptance) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.latest == nil {
		a.latest = map[raft.ServerID]acceptance{}
	}
	if known := a.latest[id]; got.term > known.term || got.term == known.term && got.sent.After(known.sent) {
		a.latest[id] = got
	}
}

// byMajority is the latest time after which a majority of the voters was in a term, or zero. Self is in it now.
func (a *acceptances) byMajority(servers []raft.Server, self raft.ServerID, term uint64, now time.Time) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	times := make([]time.Time, 0, 7)
	for _, s := range servers {
		switch known := a.latest[s.ID]; {
		case s.Suffrage != raft.Voter:
		case s.ID == self:
			times = append(times, now)
		case known.term == term:
			times = append(times, known.sent)
		default:
			times = append(times, time.Time{})
		}
	}
	if len(times) == 0 {
		return time.Time{}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[(len(times)-1)/2]
}

// LedAt is the latest time at which this member provably led in a term: no leader of a later term was elected before
// it. It is zero without such a proof.
func (q *Quorum) LedAt(term model.Term) time.Time {
	now := time.Now()
	if !q.Leading() || q.raft.CurrentTerm() != uint64(term) {
		return time.Time{}
	}
	servers := q.raft.GetConfiguration().Configuration().Servers
	return q.transport.accepted.byMajority(servers, serverID(q.cfg.Self), uint64(term), now)
}
