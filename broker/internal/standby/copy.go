package standby

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

const (
	appendTimeout = 10 * time.Second
	// heldPause is between two looks at a partition whose next records are not old enough, and heldBytes how much is read then.
	heldPause = 500 * time.Millisecond
	heldBytes = 64 << 10
	// marksMax is how many moments are remembered of the time that records are held back for.
	marksMax = 64
)

// part is a partition on its way.
type part struct {
	led
	end    model.Offset // of the log here
	start  model.Offset // of the source's log, once it has said that end lies before it
	isNew  bool         // nothing had arrived before
	pause  time.Time    // it rests until then
	isHeld bool
	isDone bool // it follows no further: the source has other records
	marks  []mark
	// isCompared reports that the source does not contradict the end of the log here. Nothing is appended before.
	isCompared bool
}

// mark is how far the source was at a moment.
type mark struct {
	at     time.Time
	stable model.Offset
}

// copying is the partitions whose source has the same leader.
type copying struct {
	*Standbys
	topic  *metadata.Topic
	from   source
	leader model.NodeID
	parts  []*part
	keys   *regexp.Regexp
	delay  time.Duration
}

func (c *copying) run(ctx context.Context) error {
	for first := 0; ; first++ {
		now := time.Now()
		var asked []*part
		for i := range c.parts {
			// Another one comes first each time, since an answer may be full before the last.
			p := c.parts[(first+i)%len(c.parts)]
			if p.isDone || now.Before(p.pause) {
				continue
			}
			if err := c.compare(ctx, p); err != nil {
				return err
			}
			if p.isCompared {
				asked = append(asked, p)
			}
		}
		if len(asked) == 0 {
			select {
			case <-time.After(heldPause / 5):
				continue
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if err := c.round(ctx, asked); err != nil {
			return err
		}
	}
}

// round asks the source once, and appends what comes.
func (c *copying) round(ctx context.Context, asked []*part) error {
	wanted := make([]want, len(asked))
	for i, p := range asked {
		wanted[i] = want{p.id.Index, max(p.end, p.start), partBytes}
		if p.isHeld {
			wanted[i].MaxBytes = heldBytes
		}
	}
	answers, err := c.from.fetch(ctx, c.leader, wanted)
	if err != nil {
		return err
	}
	// Once it is promoted, records of the source are none of the topic's.
	if t := c.cfg.Control.Image().Topics[c.topic.ID]; t == nil || t.Follows == nil {
		return errMoved
	}
	now := time.Now()
	isAll := !slices.ContainsFunc(answers, func(got fetched) bool { return len(got.records) > 0 })
	var failed error
	appended := make([]*kafka.ProduceRequest, len(asked))
	ends := make([]model.Offset, len(asked))
	done := make(chan struct{}, len(asked))
	waiting := 0
	for i, p := range asked {
		got := answers[i]
		if got.err != nil {
			failed = got.err
			continue
		}
		came, err := c.take(p, got, isAll, now)
		if err != nil {
			c.states.note(p.id, func(one *state) { one.Problem = err.Error() })
			failed = err
			continue
		}
		ends[i] = came.next
		if len(came.batches) > 0 {
			appended[i] = c.append(p, came.batches, done)
			waiting++
		}
	}
	for range waiting {
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for i, request := range appended {
		if request != nil {
			c.took(ctx, asked[i], ends[i], request.Results[0].Err)
		}
	}
	return failed
}

func (c *copying) append(p *part, batches []byte, done chan<- struct{}) *kafka.ProduceRequest {
	request := &kafka.ProduceRequest{
		Acks: kafka.AcksAll, Timeout: appendTimeout, Fence: &p.epoch,
		Partitions: []kafka.ProducePartition{{ID: p.id, Restored: batches}}, Results: make([]kafka.ProduceResult, 1),
	}
	c.cfg.Log.Produce(request, func() { done <- struct{}{} })
	return request
}

// take decides what of an answer is appended, and notes how far the source is. With isAll it had no records for any partition.
func (c *copying) take(p *part, got fetched, isAll bool, now time.Time) (arrival, error) {
	came := arrival{next: p.end}
	if got.isOutside {
		if got.start <= p.end {
			c.lost(p, endsEarly(got))
			return came, nil
		}
		if p.isNew = p.end == 0; !p.isNew {
			c.cfg.Logger.Warn("source deleted records before they arrived", "topic", c.topic.Name.String(), "partition", p.id.Index, "offset", int64(p.end), "start", int64(got.start))
			c.states.note(p.id, func(one *state) { one.Missed += int64(got.start - max(p.end, p.start)) })
		}
		p.start = got.start
		return came, nil
	}
	old := p.old(now, c.delay, got.stable)
	due := now.Add(-c.delay).UnixMilli()
	came, err := arrive(p.end, got, rules{keys: c.keys, isDue: func(h record.Header) bool {
		return c.delay == 0 || h.MaxTimestamp <= due || h.LastOffset() < old
	}})
	if err != nil {
		return came, err
	}
	if p.isHeld = came.isHeld; p.isHeld && len(came.batches) == 0 {
		p.pause = now.Add(heldPause)
	}
	c.states.note(p.id, func(one *state) {
		one.Problem, one.Seen, one.Known = "", now, &got.stable
		if came.isHeld || came.next >= got.stable || isAll {
			one.complete = now
		}
	})
	return came, nil
}

// took ends an append. After one that failed the log says what it has.
func (c *copying) took(ctx context.Context, p *part, end model.Offset, err error) {
	if err != nil {
		c.states.note(p.id, func(one *state) { one.Problem = "append here: " + err.Error() })
		if errors.Is(c.findEnd(ctx, p), nil) {
			p.pause = time.Now().Add(retryPause)
		} else {
			p.pause = time.Now().Add(retryPauseMax)
		}
		return
	}
	if p.isNew && end >= p.start { // the log begins where that of the source does
		p.isNew = false
		if err := c.cfg.Log.DeleteBefore(p.id, p.epoch, p.start); err != nil {
			c.cfg.Logger.Debug("log start of the source not taken over", "topic", c.topic.Name.String(), "partition", p.id.Index, "reason", err)
		}
	}
	p.end = end
	c.states.note(p.id, func(one *state) { one.End = &end })
}

// old is how far the source was before the delay. It lets records pass whose time lies in the future.
func (p *part) old(now time.Time, delay time.Duration, stable model.Offset) model.Offset {
	if delay == 0 {
		return stable
	}
	if n := len(p.marks); n == 0 || now.Sub(p.marks[n-1].at) >= delay/(marksMax/2) {
		p.marks = append(p.marks, mark{now, stable})
	}
	old := model.Offset(0)
	for len(p.marks) > 1 && now.Sub(p.marks[1].at) >= delay {
		p.marks = p.marks[1:]
	}
	if now.Sub(p.marks[0].at) >= delay {
		old = p.marks[0].stable
	}
	return old
}

func endsEarly(got fetched) string {
	return fmt.Sprintf("the source ends at offset %d, before the standby, which has records that were lost there",
		got.stable)
}

// lost stops a partition that has records which its source has lost.
func (c *copying) lost(p *part, why string) {
	p.isDone = true
	why += "; promote the standby to keep them, or delete it and follow anew"
	c.states.note(p.id, func(one *state) { one.Problem = why })
	c.cfg.Logger.Error("standby stopped", "topic", c.topic.Name.String(), "partition", p.id.Index, "reason", why)
}
