package load

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// storeWindow bounds the stored records that wait for their acknowledgement. It is small enough for slow links, on
// which a longer queue would let requests time out.
const storeWindow = 32

// store writes the bytes that the topics hold before the load begins, and waits until the reader has them too. The
// sender has not begun yet.
func (l *Load) store(ctx context.Context) error {
	answers, waiting := make(chan error, storeWindow), 0
	awaitAtMost := func(n int) error {
		for ; waiting > n; waiting-- {
			select {
			case err := <-answers:
				if err != nil {
					return err
				}
			case <-l.failed:
				return l.failure
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		return nil
	}
	for at, shape := range l.config.Shapes {
		topic := l.config.Topics[at]
		count := storedRecords(shape.StoredBytes, int64(len(l.layout.Load().keys[topic])))
		for i := range count {
			if err := awaitAtMost(storeWindow - 1); err != nil {
				return fmt.Errorf("write stored_bytes, at %d of %d records of %s: %w", i, count, topic, err)
			}
			size := max((shape.StoredBytes+i)/count, 1) // The sizes add up to the bytes.
			l.sendTo(at, filler{size: int(size), isStored: true, done: func(err error) { answers <- err }})
			waiting++
		}
	}
	if err := awaitAtMost(0); err != nil {
		return fmt.Errorf("write stored_bytes, at the last records: %w", err)
	}
	if l.follower == nil {
		return nil
	}
	var marks []history.Mark
	for slot, offset := range l.acks.lastOffsets() {
		marks = append(marks, history.Mark{Slot: slot, HighWatermark: offset + 1})
	}
	return l.follower.waitFor(ctx, marks)
}

// storedRecords is how many records hold so many bytes: the same number for each key, and none above largeSize. Large
// records keep the history short.
func storedRecords(bytes, keys int64) int64 {
	round := keys * largeSize
	return (bytes + round - 1) / round * keys
}

// stores reports that some topic gets records before the load begins.
func (c *Config) stores() bool {
	return slices.ContainsFunc(c.Shapes, func(s Shape) bool { return s.StoredBytes > 0 })
}
