package standby

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// A new standby gets a gap for what its source has deleted, and then moves its log start over that gap. Anything may
// fail between the two steps, so the log itself says whether the second is due: it starts at 0, with a gap.

// resumeStart finishes that after a failure or a change of leader.
func (c *copying) resumeStart(ctx context.Context, p *part) error {
	gapEnd, err := c.leadingGap(ctx, p)
	if gapEnd == 0 {
		return err
	}
	answers, err := c.from.fetch(ctx, c.sourceID, c.leader, []want{{p.id.Index, 0, 1}})
	if err != nil {
		return err
	}
	if answers[0].err != nil {
		return answers[0].err
	}
	return c.adoptStart(p, gapEnd, answers[0].start)
}

// adoptStart moves the log start towards that of the source, and over no record.
func (c *copying) adoptStart(p *part, gapEnd, sourceStart model.Offset) error {
	start := min(gapEnd, sourceStart)
	willGapGrow := gapEnd == p.end && p.end < sourceStart
	if start <= 0 || willGapGrow {
		return nil
	}
	if err := c.cfg.Log.DeleteBefore(p.id, p.epoch, start); err != nil {
		return fmt.Errorf("begin at offset %d, as the source does: %w", start, err)
	}
	return nil
}

// leadingGap is the offset of the first record of a log that starts at 0, or its end if it has none. It is 0 for any
// other log, also for one whose beginning is only in the remote store: copying must not depend on that.
func (c *copying) leadingGap(ctx context.Context, p *part) (model.Offset, error) {
	if p.end == 0 {
		return 0, nil
	}
	query := dataapi.OffsetQuery{ID: p.id, Timestamp: dataapi.TimestampEarliestLocal, LeaderEpoch: model.NoEpoch}
	if local := c.cfg.Log.ListOffsets(ctx, []dataapi.OffsetQuery{query})[0]; local.Err != nil || local.Offset > 0 {
		return 0, local.Err
	}
	got := c.readOwn(ctx, p, 0)
	batch, _, h, err := record.Next(got.Records)
	if err := cmp.Or(got.Err, err); err != nil {
		return 0, fmt.Errorf("read the first records of the standby: %w", err)
	}
	if len(batch) > 0 && standsForGap(h) {
		return h.NextOffset(), nil
	}
	// The source may start inside a batch, whose first records were then left out.
	if records, err := record.Decode(batch, unpackedMax); err == nil && len(records) > 0 {
		return records[0].Offset, nil
	}
	return h.BaseOffset, nil
}
