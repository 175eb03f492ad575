package coordinator

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// holdMax is the longest that a hold delays the end of a transaction, also when nobody releases it.
const holdMax = 5 * time.Second

// hold keeps producers from ending their transactions while a backup looks up where the logs end. It exists in memory
// only, so a coordinator that takes over knows of none, and the release finds that out. The zero value holds nothing.
// See docs/decisions/0015-backups-hold-commits-for-a-moment.md.
type hold struct {
	ids []string
	// until is set by the first holder. Later ones do not extend it, or overlapping holds could last for ever.
	until time.Time
	// delayed are the requests to end a transaction, in order. Aborts wait too, so that none overtakes a commit.
	delayed []request
}

// HoldCommits returns once every committed transaction of the cluster has all of its markers. No other one is
// committed until ReleaseCommits is given the id, unless holdMax passes or a coordinator changes first.
func (c *Coordinator) HoldCommits(ctx context.Context) (string, error) {
	id := rand.Text()
	if err := askEveryPartition(ctx, c, holdHere, id); err != nil {
		_ = c.ReleaseCommits(context.WithoutCancel(ctx), id) // A coordinator that misses this lets the hold expire.
		return "", err
	}
	return id, nil
}

// ReleaseCommits ends a hold. It reports true only if no transaction was committed since HoldCommits returned.
func (c *Coordinator) ReleaseCommits(ctx context.Context, id string) (wasUnbroken bool) {
	return askEveryPartition(ctx, c, releaseHere, id) == nil
}

// askEveryPartition fails unless the answers of the coordinators name every partition of the internal topic.
func askEveryPartition[R any](ctx context.Context, c *Coordinator, q question[R, []int32], r R) error {
	named, err := statemachine.AskAll(ctx, c.cfg.Control, c.cfg.Peers, c, model.TransactionsTopic, q, r)
	if err != nil {
		return err
	}
	slices.Sort(named)
	t := c.cfg.Control.Image().Topic(model.TransactionsTopic)
	if t != nil && len(slices.Compact(named)) != len(t.Partitions) {
		return statemachine.ErrUnavailable
	}
	return nil
}

func (c *Coordinator) hold(ctx context.Context, id string) ([]int32, error) {
	return c.confirmed(ctx, func(p *partition, now time.Time, _ statemachine.Writer, done func(bool)) {
		p.beginHold(id, now, done)
	})
}

func (c *Coordinator) release(ctx context.Context, id string) ([]int32, error) {
	return c.confirmed(ctx, func(p *partition, now time.Time, w statemachine.Writer, done func(bool)) {
		p.release(id, now, w, done)
	})
}

// confirmed takes a step on every partition that is coordinated here, and lists those for which it calls done with
// true. The step calls done once, possibly later.
func (c *Coordinator) confirmed(ctx context.Context,
	step func(p *partition, now time.Time, w statemachine.Writer, done func(bool))) ([]int32, error) {
	type answer struct {
		index       int32
		isConfirmed bool
	}
	machines := c.host.Partitions()
	answers := make(chan answer, len(machines))
	for _, m := range machines {
		done := func(is bool) { answers <- answer{m.ID().Index, is} }
		if m.Do(func(p *partition, now time.Time, w statemachine.Writer) { step(p, now, w, done) }) != nil {
			done(false)
		}
	}
	var out []int32
	for range machines {
		select {
		case a := <-answers:
			if a.isConfirmed {
				out = append(out, a.index)
			}
		case <-ctx.Done():
			return nil, statemachine.ErrUnavailable
		}
	}
	return out, nil
}

// beginHold adds a holder, and tells done whether the commits that were under way got all of their markers.
func (p *partition) beginHold(id string, now time.Time, done func(bool)) {
	if len(p.hold.ids) == 0 {
		p.hold.until = now.Add(holdMax)
	}
	p.hold.ids = append(p.hold.ids, id)
	commits := slices.DeleteFunc(p.state.Endings(), func(e txn.Ending) bool { return !e.Marker.Commit })
	left, areOver := len(commits), true
	if left == 0 {
		done(true)
	}
	for _, e := range commits {
		p.waiting[e.ID] = append(p.waiting[e.ID], waiter{p.hold.until, func(isOver bool, _ error) {
			if left, areOver = left-1, areOver && isOver; left == 0 {
				done(areOver)
			}
		}})
	}
}

// release removes a holder, and tells done whether its hold has lasted until now.
func (p *partition) release(id string, now time.Time, w statemachine.Writer, done func(bool)) {
	i := slices.Index(p.hold.ids, id)
	if i < 0 {
		done(false)
		return
	}
	// Another node may have taken over and committed transactions without this one knowing. Then this record, which
	// changes nothing, cannot be committed.
	w.Write([]record.Rec{txn.Marker()})
	w.WhenCommitted(func(err error) { done(err == nil) })
	if p.hold.ids = slices.Delete(p.hold.ids, i, i+1); len(p.hold.ids) == 0 {
		p.endHold(now, w)
	}
}

// endHold forgets all holders, and takes the steps that were delayed.
func (p *partition) endHold(now time.Time, w statemachine.Writer) {
	delayed := p.hold.delayed
	p.hold = hold{}
	for _, r := range delayed {
		p.attempt(r, model.NoProducer, now, w)
	}
}
