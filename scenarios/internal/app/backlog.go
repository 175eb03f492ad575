package app

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// An input that the first service has committed may still wait in a topic for the next. It is then not lost: the
// program has stalled.

// backlog names a topic between services with a record that was written before a time and is not committed yet, and a
// copy that reads it. The copy is nil if there is none.
func (a *App) backlog(before time.Time) (topic string, reader *replica) {
	if len(a.site.services) == 1 {
		return "", nil
	}
	e := a.ledger.snapshot(nil)
	committed, hasCommits := map[intercept.Partition]int64{}, map[string]bool{}
	for _, c := range e.Commits {
		if at := (intercept.Partition{Topic: c.Topic, Index: c.Partition}); c.Applied {
			committed[at], hasCommits[c.Topic] = max(committed[at], c.Offset), true
		}
	}
	for _, w := range e.Writes {
		at := intercept.Partition{Topic: w.Topic, Index: w.Partition}
		if hasCommits[w.Topic] && w.At.Before(before) && w.Last >= committed[at] {
			return w.Topic, a.readerOf(at)
		}
	}
	return "", nil
}

// readerOf is the copy that a partition is assigned to, else one that subscribes to its topic, else the first.
func (a *App) readerOf(at intercept.Partition) *replica {
	reader := a.copies[0]
	for _, r := range a.copies {
		for _, p := range r.recent() {
			if s := p.endpoint.Status(); slices.Contains(s.Assigned, at) {
				return r
			} else if slices.Contains(s.Subscribed, at.Topic) {
				reader = r
			}
		}
	}
	return reader
}

// excuseUnderWay takes the inputs that a stalled program with stages may still have under way out of the verdict on
// losses, and counts them as unfinished. Those that were awaited in vain before the stall stay lost.
func (a *App) excuseUnderWay(e *effect.Evidence) {
	if !a.hasStalled() || !a.ledger.isStaged() {
		return
	}
	underWay := 0
	a.ledger.mu.Lock()
	for i := range a.ledger.open {
		if !a.ledger.writtenOff[i] {
			e.Inputs[i].Want.Min = 0
			underWay++
		}
	}
	a.ledger.mu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unfinished = max(a.unfinished, underWay)
}
