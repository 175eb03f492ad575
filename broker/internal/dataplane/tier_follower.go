package dataplane

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/tiering"
)

// factsFor gives the facts for the fetch of a follower. They are nil for the usual one, which goes on in this log and
// after the store's end. Under mu.
func (l *local) factsFor(f *follow) (*tierFacts, tiering.Follower) {
	o := tiering.Follower{HasFetched: true, Start: f.position.LogStart, End: f.position.Offset}
	if head := l.head(); head == nil || o.End >= head.End && o.End >= l.replica.LogStart() {
		return nil, o
	}
	return l.tierFacts(), o
}

// skipTo is where a follower may start anew instead of copying what is in the store; 0 if it has to copy. Under mu.
func (l *local) skipTo(f *follow) (to model.Offset) {
	if facts, o := l.factsFor(f); facts != nil {
		l.withRules(func(r *tiering.Replica) { to = r.SkipTo(&facts.Facts, o) })
	}
	return to
}

// awaitsAudit reports that the fetch of a follower is not to be answered yet. Under mu.
func (l *local) awaitsAudit(f *follow) bool {
	facts, o := l.factsFor(f)
	if facts == nil || facts.Role != tiering.Leads {
		return false
	}
	var admission tiering.Admission
	l.withRules(func(r *tiering.Replica) { admission = r.Admit(&facts.Facts, o, time.Now()) })
	if admission == tiering.Serve {
		return false
	}
	l.tier.holdsFollower = true
	if admission == tiering.Audit {
		l.plane.start(func() {
			_ = l.audit(l.plane.ctx, facts.store, facts.Place) // A store that is away holds nothing up.
			l.mu.Lock()
			defer l.mu.Unlock()
			l.releaseFollowers()
		})
	}
	return true
}

// releaseFollowers has the fetches that awaitsAudit has left unanswered looked at again. Under mu.
func (l *local) releaseFollowers() {
	if !l.tier.holdsFollower {
		return
	}
	l.tier.holdsFollower = false
	for _, f := range l.follows {
		f.session.mark(f, true)
	}
}

// mayBeLastCopy reports that the store cannot be counted on.
func (l *local) mayBeLastCopy() (mayBe bool) {
	_, state := l.plane.remote.State()
	l.withRules(func(r *tiering.Replica) { mayBe = r.MayBeLastCopy(l.head(), state) })
	return mayBe
}
