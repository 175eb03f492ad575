package standby

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/recordage"
)

// A delay counts from the append at the source. Timestamps say nothing about that, since producers set them, and a
// faulty replay keeps the old timestamps. Two sources of information do, and both err towards a longer delay:
//
//   - An Ister source reports how long ago the last record of each segment was appended.
//   - The standby's leader records the source's position over time, in marks. The marks are in the metadata too, so
//     that a new leader does not wait the whole delay again.

// marksMax is twice the number of marks that are made during one delay.
const marksMax = 64

func (f *follower) delay() time.Duration { return time.Duration(f.follows.DelayMs) * time.Millisecond }

func markInterval(delay time.Duration) time.Duration { return delay / (marksMax / 2) }

// due is the offset before which all records were appended at least the delay ago.
func (p *part) due(now time.Time, delay time.Duration, stable model.Offset) model.Offset {
	due := p.old(now, delay, stable)
	for _, segment := range p.ages {
		if segment.LastMs >= (delay - now.Sub(p.agesAt)).Milliseconds() {
			due = max(due, model.Offset(segment.Next))
		}
	}
	return due
}

// old records the source's current position, and returns its position of one delay ago.
func (p *part) old(now time.Time, delay time.Duration, stable model.Offset) model.Offset {
	for i := range p.marks { // A source that has lost records gives their offsets to new ones.
		p.marks[i].offset = min(p.marks[i].offset, stable)
	}
	if n := len(p.marks); n == 0 || now.Sub(p.marks[n-1].at) >= markInterval(delay) {
		p.marks = append(p.marks, mark{now, stable})
	}
	for len(p.marks) > 1 && now.Sub(p.marks[1].at) >= delay {
		p.marks = p.marks[1:]
	}
	if now.Sub(p.marks[0].at) < delay {
		return 0
	}
	return p.marks[0].offset
}

// savedMarks converts the marks that earlier leaders have made. Their times come from a controller's clock.
func savedMarks(saved []metadata.SourceMark, now time.Time) (out []mark) {
	if len(saved) == 0 {
		return nil
	}
	newest := time.UnixMilli(saved[len(saved)-1].AtMs)
	since := recordage.Downtime(newest, now)
	for _, m := range saved {
		out = append(out, mark{now.Add(-since - newest.Sub(time.UnixMilli(m.AtMs))), m.End})
	}
	return slices.Clip(out)
}

// saveMarks writes the source's position to the metadata, for the partitions whose records are held back.
func (f *follower) saveMarks(ctx context.Context) {
	isDue := time.Since(f.markedAt) >= max(markInterval(f.delay()), lookInterval/2)
	if f.delay() == 0 || !isDue {
		return
	}
	ends := map[int32]model.Offset{}
	for _, p := range f.parts {
		f.states.note(p.id, func(one *state) {
			if one.heldUpTo > 0 {
				ends[p.id.Index] = one.heldUpTo
			}
		})
	}
	if len(ends) == 0 {
		return
	}
	if _, err := f.propose(ctx, &metadata.MarkSource{ID: f.id, Ends: ends}); err == nil { // Or else at the next look.
		f.markedAt = time.Now()
	}
}
