package app

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// commitMax is a little more than the commit interval of Kafka Streams, which holds results back until a commit.
const commitMax = 40 * time.Second

// uncommittedSettles is how many settle times a program must be quiet that has not committed its last inputs.
const uncommittedSettles = 5

// flow is how far the program has got in a partition of any topic.
type flow struct{ written, delivered, committed int64 }

// noteFlow needs mu.
func (l *ledger) noteFlow(kind intercept.EventKind, s intercept.Span) {
	f := l.flows[s.Partition]
	before := f
	switch kind {
	case intercept.Produced:
		f.written, l.activeAt = max(f.written, s.To), time.Now()
	case intercept.Delivered:
		f.delivered = max(f.delivered, s.To)
	case intercept.Committed:
		if f.committed = s.To; f != before {
			l.activeAt = time.Now()
		}
	}
	if l.flows[s.Partition] = f; f.delivered != before.delivered || f.committed != before.committed {
		l.movedAt = time.Now()
	}
}

// addResults notes more results.
func (l *ledger) addResults(results []effect.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(results) > 0 {
		l.evidence.Results, l.activeAt = append(l.evidence.Results, results...), time.Now()
	}
}

// replaceResults notes all rows of a target anew. A row keeps the time at which it was first seen. With hasTables
// each is the one member of an object, under the name of its table.
func (l *ledger) replaceResults(target int, rows []string, hasTables bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var kept []effect.Result
	seen := map[string][]time.Time{}
	for _, r := range l.evidence.Results {
		if r.Target == target {
			seen[r.Table+r.Value] = append(seen[r.Table+r.Value], r.At)
		} else {
			kept = append(kept, r)
		}
	}
	for i, row := range rows {
		r := effect.Result{Position: effect.Position{Offset: int64(i + 1)}, Target: target, Value: row, At: time.Now()}
		var tables map[string]json.RawMessage
		if hasTables && json.Unmarshal([]byte(row), &tables) == nil {
			for table, value := range tables {
				r.Table, r.Value = table, string(value)
			}
		}
		if times := seen[r.Table+r.Value]; len(times) > 0 {
			r.At, seen[r.Table+r.Value] = times[0], times[1:]
		} else {
			l.activeAt = r.At
		}
		kept = append(kept, r)
	}
	if len(kept) != len(l.evidence.Results) {
		l.activeAt = time.Now()
	}
	l.evidence.Results = kept
}

// ends are the offsets after the last inputs.
func (l *ledger) ends() map[intercept.Partition]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	ends := map[intercept.Partition]int64{}
	for at, p := range l.partitions {
		ends[at] = p.last
	}
	return ends
}

// standing is how near a program is to rest.
type standing struct {
	isDelivered bool // it has got every input
	isCommitted bool // it is done with the inputs that are due, and with all that it wrote for itself
	// When it last wrote or committed, and when it last got further in any partition.
	activeAt, movedAt time.Time
}

// standing takes as due the inputs before these offsets.
func (l *ledger) standing(due map[intercept.Partition]int64, hasGroup bool) standing {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := standing{true, true, l.activeAt, l.movedAt}
	for at, end := range due {
		p := l.partitions[at]
		s.isDelivered = s.isDelivered && l.flows[at].delivered >= max(end, p.lastOrZero())
		s.isCommitted = s.isCommitted && (p == nil || !hasGroup || l.evidence.Shared || l.committedOf(at) >= end)
	}
	for at, f := range l.flows {
		if l.partitions[at] == nil && l.assigned[at] && f.committed < f.written {
			s.isCommitted = false
		}
	}
	return s
}

func (p *partition) lastOrZero() int64 {
	if p == nil {
		return 0
	}
	return p.last
}

// awaitRest waits until the program has got all inputs, has committed the due ones, and has written nothing for the
// settle time. One that never commits is taken to be at rest when it gets no further.
func (a *App) awaitRest(ctx context.Context, due map[intercept.Partition]int64) error {
	began, patience := time.Now(), max(a.config.StallTimeout, commitMax, 2*a.config.Settle)
	since := func(t time.Time) time.Duration { return min(time.Since(t), time.Since(began)) }
	return a.poll(ctx, func() bool {
		hasGroup := slices.ContainsFunc(a.proxy.Statuses(), func(s intercept.Status) bool { return s.Member })
		isAtRest := func() bool {
			s, quiet := a.ledger.standing(due, hasGroup), a.config.Settle
			if !a.ledger.standing(a.ledger.ends(), true).isCommitted { // Only silence shows that it is done with the rest.
				quiet *= uncommittedSettles
			}
			return s.isDelivered && s.isCommitted && min(since(s.activeAt), since(s.movedAt)) > quiet
		}
		if isAtRest() { // It may only be the runner that has not seen the last results.
			return a.sync(ctx) != nil || isAtRest()
		}
		s := a.ledger.standing(due, hasGroup)
		moved := time.Now().Add(-since(s.movedAt))
		isOver := a.isOver(moved, patience)
		if !s.isDelivered && isOver {
			a.stalled(moved, fmt.Sprintf("it has not fetched all inputs, and nothing for %s", patience), a.ownerOfOldest())
		}
		return isOver || a.hasStalled()
	})
}

// awaitWork waits until the program writes or commits anything.
func (a *App) awaitWork(ctx context.Context) error {
	began, patience := time.Now(), max(a.config.StallTimeout, commitMax)
	return a.poll(ctx, func() bool {
		worked := a.ledger.standing(nil, false).activeAt.After(began)
		if !worked && a.isOver(began, patience) {
			what := fmt.Sprintf("it gets inputs, but has written and committed nothing for %s", patience)
			a.stalled(began, what, a.ownerOfOldest())
		}
		return worked || a.hasStalled()
	})
}

// fillTables writes one record for each key to each table, and waits until the program has read them.
func (a *App) fillTables(ctx context.Context) error {
	if len(a.config.Table) == 0 {
		return nil
	}
	inputs, err := a.feeder.tape.forEachKey(a.config.Table, 0)
	if err != nil {
		return err
	}
	ends := map[intercept.Partition]int64{}
	for _, in := range inputs {
		if err := a.feeder.client.ProduceSync(ctx, in.record).FirstErr(); err != nil {
			return fmt.Errorf("write to the table %s: %w", in.record.Topic, err)
		}
		ends[in.partition()] = in.record.Offset + 1
	}
	err = a.awaitStartup(ctx, func() *finding {
		if a.ledger.standing(ends, false).isDelivered {
			return nil
		}
		return &finding{what: "the program has not read all of " + listed(a.config.Table)}
	})
	if err != nil {
		return err
	}
	return a.awaitRest(ctx, ends)
}

// awaitDone waits until the program has committed the due inputs, or has been quiet for the settle time: one that
// commits a window's inputs only when it closes needs more inputs first.
func (a *App) awaitDone(ctx context.Context, due map[intercept.Partition]int64) error {
	began := time.Now()
	return a.poll(ctx, func() bool {
		s := a.ledger.standing(due, true)
		quiet := min(time.Since(s.activeAt), time.Since(began)) > a.config.Settle
		return s.isCommitted || quiet || min(time.Since(s.movedAt), time.Since(began)) > commitMax || a.hasStalled()
	})
}
