package dataplane

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/tier"
)

// largestKeptTime finds the first record with the largest timestamp from the log start on, or nil. It is for a log whose
// largest timestamp is that of a deleted record: a segment or a chunk knows only the largest that it ever had. So the
// search halves the times between a record that is kept and that one, in at most 63 lookups.
func (l *local) largestKeptTime(ctx context.Context, log *segment.Log) (*tier.Timed, error) {
	most := int64(-1)
	for _, s := range log.Segments() {
		most = max(most, s.MaxTimestamp)
	}
	if head := l.head(); head != nil {
		most = max(most, head.MaxTimestamp)
	}
	best, err := l.offsetForTime(ctx, log, 0)
	for best != nil && err == nil && best.Timestamp < most {
		middle := most - (most-best.Timestamp)/2
		var later *tier.Timed
		if later, err = l.offsetForTime(ctx, log, middle); later != nil {
			best = later
		} else {
			most = middle - 1
		}
	}
	if err != nil {
		return nil, err
	}
	return best, nil
}
