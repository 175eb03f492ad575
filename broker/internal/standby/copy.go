package standby

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/recordage"
)

const (
	appendTimeout = 10 * time.Second
	// heldPause is between two looks at a partition whose next records are not old enough, and heldBytes how much is read then.
	heldPause = 500 * time.Millisecond
	heldBytes = 64 << 10
)

// part is a partition on its way.
type part struct {
	led
	end      model.Offset // of the log here, while isCompared
	start    model.Offset // of the source's log, once it has said that end lies before it
	pause    time.Time    // it rests until then
	failures int          // in a row
	isHeld   bool
	isDone   bool // it follows no further: the source has other records
	marks    []mark
	lags     bool // the source had more than the last answer brought
	ages     recordage.Ages
	agesAt   time.Time // when they were told; zero: not since the last failure
	// goal is a high watermark of the source that the standby has not reached, and when it was seen. A busy source is
	// always some records ahead, so the standby is behind by the age of the last goal that it has reached.
	goal mark
	// isCompared reports that the source does not contradict the end of the log here. Nothing is appended before.
	isCompared bool
}

// mark is how far the source was at a moment.
type mark struct {
	at     time.Time
	offset model.Offset
}

// errThrottled says that a fetch is to be repeated. The client waits for as long as the source has asked it to.
var errThrottled = errors.New("the source throttles this client")

// copying is the partitions whose source has the same leader. One that fails rests, and the others go on.
type copying struct {
	*follower
	from     source
	sourceID model.TopicID // as the source has it, so zero where it has none
	leader   model.NodeID
	parts    []*part
}

func (c *copying) run(ctx context.Context) {
	for first := 0; ctx.Err() == nil; first++ {
		var asked []*part
		for i := range c.parts {
			// Another one comes first each time, since an answer may be full before the last.
			p := c.parts[(first+i)%len(c.parts)]
			if p.isDone || time.Now().Before(p.pause) {
				continue
			}
			if err := c.prepare(ctx, p); err != nil {
				c.fail(ctx, err, p)
			}
			if p.isCompared {
				asked = append(asked, p)
			}
		}
		if len(asked) == 0 {
			_ = sleep.For(ctx, heldPause/5)
		} else {
			c.learnAges(ctx, asked)
			c.round(ctx, asked)
		}
	}
}

// prepare finds out where a partition goes on. Records behind the high watermark are not counted; an append fails until
// they are committed.
func (c *copying) prepare(ctx context.Context, p *part) error {
	if p.isCompared {
		return nil
	}
	own := c.ownOffsets(ctx, p.id)
	if own.err != nil {
		return own.err
	}
	p.end = own.end
	// The start comes first, since a partition that is compared may be promoted.
	err := c.resumeStart(ctx, p)
	if err == nil {
		err = c.compare(ctx, p)
	}
	c.states.note(p.id, func(one *state) { one.End, one.IsUnchecked = &own.end, !p.isCompared })
	if errors.Is(err, errThrottled) {
		return nil
	}
	return err
}

// fail has partitions rest. Most failures come from a change of leader at the source.
func (c *copying) fail(ctx context.Context, err error, parts ...*part) {
	if ctx.Err() != nil {
		return
	}
	for _, p := range parts {
		c.report(p, err)
		p.pause = time.Now().Add(sleep.Backoff(p.failures-1, retryPause, retryPauseMax))
	}
	c.askForLook()
}

// round asks the source once, and appends what comes.
func (c *copying) round(ctx context.Context, asked []*part) {
	wanted := make([]want, len(asked))
	for i, p := range asked {
		wanted[i] = want{p.id.Index, max(p.end, p.start), partBytes}
		if p.isHeld {
			wanted[i].MaxBytes = heldBytes
		}
	}
	answers, err := c.from.fetch(ctx, c.sourceID, c.leader, wanted)
	if err != nil {
		c.fail(ctx, err, asked...)
		return
	}
	// Once it is promoted, records of the source are none of the topic's.
	if _, err := c.topic(); err != nil {
		_ = sleep.For(ctx, retryPauseMax)
		return
	}
	now := time.Now()
	appended := make([]*dataapi.ProduceRequest, len(asked))
	ends := make([]model.Offset, len(asked))
	done := make(chan struct{}, len(asked))
	waiting := 0
	for i, p := range asked {
		came, err := c.take(p, answers[i], now)
		if err != nil && !errors.Is(err, errThrottled) {
			c.fail(ctx, err, p)
		}
		if ends[i] = came.next; err == nil && len(came.batches) > 0 {
			if err := c.prepareSchemas(ctx, came.batches); err != nil {
				c.fail(ctx, err, p)
				continue
			}
			if _, err := c.topic(); err != nil { // It was promoted while another partition waited for the registry.
				break
			}
			appended[i] = c.append(p, came.batches, done)
			waiting++
		} else if err == nil && !answers[i].isOutside {
			c.reached(p, answers[i], now)
		}
	}
	for range waiting {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
	for i, request := range appended {
		switch {
		case request == nil:
		case request.Results[0].Err != nil:
			c.fail(ctx, fmt.Errorf("append here: %w", request.Results[0].Err), asked[i])
		default:
			if err := c.took(ctx, asked[i], ends[i]); err != nil {
				c.fail(ctx, err, asked[i])
				continue
			}
			c.reached(asked[i], answers[i], now)
		}
	}
}

func (c *copying) append(p *part, batches []byte, done chan<- struct{}) *dataapi.ProduceRequest {
	p.ages.Stamp(batches, time.Since(p.agesAt))
	request := &dataapi.ProduceRequest{
		Acks: dataapi.AcksAll, Timeout: appendTimeout, Fence: &p.epoch,
		Partitions: []dataapi.ProducePartition{{ID: p.id, Restored: batches}}, Results: make([]dataapi.ProduceResult, 1),
	}
	c.cfg.Log.Produce(request, func() { done <- struct{}{} })
	return request
}

// take decides what of an answer is appended, and notes how far the source is.
func (c *copying) take(p *part, got fetched, now time.Time) (arrival, error) {
	if got.err != nil {
		return arrival{}, got.err
	}
	c.states.note(p.id, func(one *state) { one.Seen, one.Known, one.SourceStart = now, &got.end, got.start })
	if got.isOutside {
		return arrival{}, c.skip(p, got)
	}
	due := model.Offset(math.MaxInt64)
	if delay := c.delay(); delay > 0 {
		due = p.due(now, delay, got.stable)
	}
	isDue := func(h record.Header) bool { return h.LastOffset() < due }
	came, err := arrive(p.end, got, rules{keys: c.keys, isDue: isDue})
	if p.isHeld = came.isHeld; p.isHeld && len(came.batches) == 0 {
		p.pause = now.Add(heldPause)
	}
	c.states.note(p.id, func(one *state) {
		if one.marks, one.heldUpTo = p.marks, 0; due < got.stable {
			one.heldUpTo = got.stable
		}
	})
	return came, err
}

// skip handles a source that does not have the offset that was asked for.
func (c *copying) skip(p *part, got fetched) error {
	from := max(p.end, p.start)
	switch {
	case got.end < p.end:
		c.lost(p, endsEarly(got))
	case got.start <= from:
		p.start = 0
		return fmt.Errorf("the source has the offsets %d to %d, and refused a fetch at %d", got.start, got.end, from)
	default:
		if p.end > 0 {
			c.cfg.Logger.Warn("source deleted records before they arrived",
				"topic", c.name, "partition", p.id.Index, "offset", int64(from), "start", int64(got.start))
			c.states.note(p.id, func(one *state) { one.Missed += int64(got.start - from) })
		}
		p.start = got.start
	}
	return nil
}

// took ends an append that is committed.
func (c *copying) took(ctx context.Context, p *part, end model.Offset) error {
	hasSkipped := p.end < p.start
	p.end = end
	if !hasSkipped {
		return nil
	}
	gapEnd, err := c.leadingGap(ctx, p)
	if err != nil {
		return err
	}
	return c.adoptStart(p, gapEnd, p.start)
}

// reached notes that everything is here which could be taken from an answer.
func (c *copying) reached(p *part, got fetched, answered time.Time) {
	var complete time.Time
	if p.isHeld || p.end >= got.end {
		complete, p.goal = answered, mark{}
	} else if p.end >= p.goal.offset {
		complete, p.goal = p.goal.at, mark{answered, got.end}
	}
	end := p.end
	p.failures, p.lags = 0, p.end < got.stable
	c.states.note(p.id, func(one *state) {
		one.Problem, one.End = "", &end
		if !complete.IsZero() && one.growth == nil {
			one.complete = complete
		}
	})
}

func endsEarly(got fetched) string {
	return fmt.Sprintf("the source ends at offset %d, before the standby, which has records that were lost there",
		got.end)
}

// lost stops a partition that has records which its source has lost.
func (c *copying) lost(p *part, why string) {
	p.isDone = true
	c.distrust(p)
	why += "; promote the standby to keep them, or delete it and follow anew, which loses them"
	c.states.note(p.id, func(one *state) { one.Problem, one.IsStopped = why, true })
	c.cfg.Logger.Error("standby stopped", "topic", c.name, "partition", p.id.Index, "reason", why)
}
