package quorum

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/awake"
)

// watchdog keeps raft's three timeouts: a follower's wait for its leader, a candidate's for votes, and a leader's for a
// majority. It counts only the time in which this process has run, and none in which a vote is being stored. One
// goroutine owns it.
type watchdog struct {
	q *Quorum

	state raft.RaftState
	term  uint64
	// began is the earliest time from which the present wait counts.
	began time.Time
	// spread is drawn from [0, 1) for each wait, so that candidates do not try again together.
	spread float64
	// proven is the latest proof that this member led. It is zero once another member has led since.
	proven time.Time
}

// runWatchdog runs until the quorum is closed.
func (q *Quorum) runWatchdog() {
	w := watchdog{q: q}
	w.restart()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-q.wakeWatchdog:
		case <-q.stop:
			return
		}
		timer.Reset(min(w.check(), awake.Interval))
	}
}

func (w *watchdog) restart() {
	w.began = time.Now()
	w.spread = rand.Float64()
}

// check ends the wait of the member's role if it has lasted too long, and returns when to check again.
func (w *watchdog) check() time.Duration {
	q := w.q
	q.clock.Tick()
	state, term := q.raft.State(), q.raft.CurrentTerm()
	if state != w.state || term != w.term {
		w.state, w.term = state, term
		w.restart()
	}
	var left time.Duration
	switch state {
	case raft.Follower:
		left = w.leftForLeader()
	case raft.Candidate:
		left = w.leftForVotes()
	case raft.Leader:
		left = w.leftForMajority()
	default:
		return awake.Interval
	}
	if left > 0 {
		return left
	}
	w.expire()
	return deposeTurn
}

// expire ends the present wait. Raft may be busy storing entries, and then the next check does so again.
func (w *watchdog) expire() {
	q := w.q
	if w.state == raft.Follower {
		if q.wouldElectItselfWrongly() {
			return
		}
		q.timers.expireContact()
		if _, hasLeader := q.Leader(); !hasLeader {
			q.standIfDemoted()
			w.restart()
		}
		return
	}
	q.timers.isTransferring.Store(false) // Raft would let such a candidate go on.
	if q.transport.stepDown(w.term) && w.state == raft.Candidate {
		q.timers.expireContact() // It stands again at once.
		w.restart()
	}
}

// leftForLeader is how much longer a follower waits.
func (w *watchdog) leftForLeader() time.Duration {
	q, limits := w.q, w.q.timers.get()
	leader, hasLeader := q.Leader()
	if hasLeader {
		w.proven = time.Time{}
	}
	if hasLeader && q.heartbeats.isGone(w.term) {
		return 0
	}
	contact := q.raft.LastContact()
	if contact.IsZero() && !hasLeader {
		return w.leftToStand(limits)
	}
	left := limits.silence() - q.clock.Since(later(w.began, contact))
	if left > 0 {
		return left
	}
	return left + time.Duration(max(0, q.turnAfter(leader)))*limits.turn()
}

// leftForVotes is how much longer a candidate waits.
func (w *watchdog) leftForVotes() time.Duration {
	if w.q.transport.isElectionUnderWay(w.term) {
		w.restart()
	}
	return w.leftToStand(w.q.timers.get())
}

// leftToStand is the time until the next attempt to be elected.
func (w *watchdog) leftToStand(limits timeouts) time.Duration {
	return time.Duration(float64(limits.election())*(1+w.spread)) - w.q.clock.Since(w.began)
}

// leftForMajority is how much longer a leader waits.
func (w *watchdog) leftForMajority() time.Duration {
	q := w.q
	if q.isSettledLearner() {
		return 0
	}
	proven := q.LedAt(model.Term(w.term))
	if proven.After(w.proven) {
		if !w.proven.IsZero() {
			q.heartbeats.noteSilence(q.clock.Between(w.proven, proven) / leaderPatience)
		}
		w.proven = proven
	}
	waited, limits := q.clock.Since(later(w.began, proven)), q.timers.get()
	if waited >= limits.times(desertedTimeout) && q.isDeserted() {
		return 0
	}
	return limits.isolation() - waited
}

// isDeserted reports that the voters which refuse connections leave no majority.
func (q *Quorum) isDeserted() bool {
	members, _ := q.Members() // Without members nobody is known to refuse.
	refusing := 0
	for _, m := range members.All {
		if _, refuses := q.transport.refusing.Load(serverID(m)); refuses && m.Voter {
			refusing++
		}
	}
	return refusing > 0 && 2*refusing >= members.Voters()
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// heartbeats is what a member knows of the heartbeats of its leaders.
type heartbeats struct {
	clock *awake.Clock

	mu sync.Mutex // guards the fields below
	// newest and older are of the two highest terms, since a leader that was only slow is heard after its successor.
	newest, older heartbeat
	goneIn        uint64        // the term whose leader's process is gone; 0: none
	silence       time.Duration // the longest that has ended since takeSilence
}

// heartbeat is the latest one of a term.
type heartbeat struct {
	term uint64
	at   time.Time
}

// note takes a heartbeat in.
func (h *heartbeats) note(term uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.goneIn == term {
		h.goneIn = 0
	}
	got := heartbeat{term: term, at: time.Now()}
	if term > h.newest.term {
		h.older, h.newest = h.newest, got
		return
	}
	for _, known := range []*heartbeat{&h.newest, &h.older} {
		if known.term == term {
			h.silence = max(h.silence, h.clock.Between(known.at, got.at))
			*known = got
		}
	}
}

// noteGone says that the leader of a term has ended. Its next heartbeat takes that back.
func (h *heartbeats) noteGone(term uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.goneIn = term
}

func (h *heartbeats) isGone(term uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.goneIn == term
}

// noteSilence takes in a silence that has ended.
func (h *heartbeats) noteSilence(length time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.silence = max(h.silence, length)
}

// takeSilence returns the longest silence that has ended since the last call.
func (h *heartbeats) takeSilence() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	longest := h.silence
	h.silence = 0
	return longest
}
