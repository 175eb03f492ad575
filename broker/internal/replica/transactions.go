package replica

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// LastStable is the offset below which every transaction has ended: what lies before it is committed to its log, and is
// sure to count or not to count. It is never above the high watermark.
func (r *Replica) LastStable() model.Offset { return r.log.LastStable(r.HighWatermark()) }

// EndTransaction appends a marker as the leader. One that the log has already is answered like a duplicate batch.
// Refusals: those of Produce that are not about the batch, and INVALID_PRODUCER_EPOCH for a marker of a fenced instance.
func (r *Replica) EndTransaction(m record.Marker, leaseValid bool, now time.Time) (ProduceResult, error) {
	if r.role != RoleLeader {
		return ProduceResult{}, notLeader(r.id, r.Leader())
	}
	if err := r.judgeProduce(leaseValid); err != nil {
		return ProduceResult{}, err
	}
	isDuplicate, at, err := r.log.CheckMarker(m)
	if err != nil {
		return ProduceResult{}, err
	}
	if isDuplicate {
		return ProduceResult{First: at, Last: at, LogStart: r.log.LogStart(), Epoch: r.partition.LeaderEpoch, Duplicate: true}, nil
	}
	r.log.ForgetMarkers(r.HighWatermark())
	return r.appendOwn(r.log.Marker(m), now)
}

// appendOwn gives a batch to the log as the leader.
func (r *Replica) appendOwn(batch record.Checked, now time.Time) (ProduceResult, error) {
	result := ProduceResult{LogStart: r.log.LogStart(), Epoch: r.partition.LeaderEpoch}
	var err error
	result.First, result.Last, err = r.log.AppendLeader(batch, r.partition.LeaderEpoch)
	if err != nil {
		return ProduceResult{}, fmt.Errorf("append to %s: %w", r.id, err)
	}
	r.leader.Appended(r.log.LogEnd(), now)
	result.HighWatermarkChanged = r.leader.Counted(r.counted(), now)
	return result, nil
}
