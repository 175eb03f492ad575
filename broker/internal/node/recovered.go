package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/verify"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// openWait is how long the new leaders of a recovery get to salvage or create their logs. Together with returnWait
	// it is less than the default timeout of a command.
	openWait  = 20 * time.Second
	openPause = 100 * time.Millisecond
)

// AwaitRecovered implements adminapi.Backend.
func (b *backend) AwaitRecovered(ctx context.Context, recoveries []adminapi.Recovery) error {
	var waiting []*adminapi.Recovery
	for i := range recoveries {
		if recoveries[i].Refusal == nil {
			waiting = append(waiting, &recoveries[i])
		}
	}
	for end := time.Now().Add(openWait); ; {
		// The image is read first: a replica has its fault before it gives up the leadership for it.
		im := b.Image()
		ids := xslices.Map(waiting, func(r *adminapi.Recovery) model.Partition { return r.Partition })
		extents := b.extents(ctx, im, ids)
		waiting = slices.DeleteFunc(waiting, func(r *adminapi.Recovery) bool {
			leader := model.NoNode
			if p := im.Partition(r.Partition); p != nil {
				leader = p.Leader
			}
			r.Refusal = errNotOpen(r, leader, extents[r.Partition])
			return r.Refusal == nil || leader == model.NoNode
		})
		if len(waiting) == 0 || time.Now().After(end) {
			return nil
		}
		if err := sleep.For(ctx, openPause); err != nil {
			return err
		}
	}
}

// errNotOpen is nil if the present leader of a recovered partition has opened its log.
func errNotOpen(r *adminapi.Recovery, leader model.NodeID, extents map[model.NodeID]verify.Extent) *refusal.Refusal {
	if leader == model.NoNode {
		why := cmp.Or(extents[r.Leader].Fault, "it has lost the leadership again")
		return refusal.New(refusal.UncleanRefused, r.Partition.String(),
			fmt.Sprintf("node %v was elected, but cannot lead: %s", r.Leader, why),
			"remove the cause, restart that node, and repeat")
	}
	e, hasAnswered := extents[leader]
	if hasAnswered && e.Fault == "" {
		return nil
	}
	why := cmp.Or(e.Fault, "it does not answer")
	return refusal.New(refusal.UncleanRefused, r.Partition.String(),
		fmt.Sprintf("node %v was elected, but has not opened the log within %v: %s", leader, openWait, why),
		"leave that node running, and repeat to wait for it")
}
