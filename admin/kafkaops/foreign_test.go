package kafkaops

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// atEachRequest calls back before each request of the first process, with the model locked.
func (tr *trial) atEachRequest(do func()) {
	tr.first.at = 1
	tr.first.before = func() error {
		tr.first.at++
		do()
		return nil
	}
}

// Another tool begins the very move that the call has planned, in the rounds before the call's request. The model
// fails the test if that move is changed.
func TestTheSameMoveOfAnotherToolIsLeftAlone(t *testing.T) {
	id := partitionID{Topic: "a"}
	var target []int32
	var sentAt int
	try(t, decommission, func(tr *trial) {
		tr.atEachRequest(func() {
			if r := tr.moving[id]; r != nil && target == nil {
				target, sentAt = r.target, tr.first.requests-1
			}
		})
		must(tr.run())
	})
	if target == nil {
		t.Fatalf("%s was not moved", id)
	}
	for _, ending := range []string{"goes on", "interrupted", "killed"} {
		for at := max(1, sentAt-30); at < sentAt; at++ {
			if ending == "killed" && at >= sentAt-2 {
				continue // The journal has announced the request, and no later call can tell that it was not sent.
			}
			t.Run(fmt.Sprint(ending, " at ", at), func(t *testing.T) {
				try(t, decommission, func(tr *trial) { tr.raceFor(id, target, at, ending) })
			})
		}
	}
}

func (tr *trial) raceFor(id partitionID, target []int32, at int, ending string) {
	ctx, interrupt := context.WithTimeout(tr.t.Context(), 10*time.Second)
	defer interrupt()
	tr.first.at = at
	tr.first.before = func() error {
		tr.startMove(id, target).isForeign = true
		tr.first.isDead = ending == "killed"
		if ending == "interrupted" {
			interrupt()
		}
		return nil
	}
	// However it ends, only what it leaves behind is judged.
	_, _ = tr.cluster.Run(ctx, tr.goal, twoAtATime)
	time.Sleep(lag) // virtual
	tr.cancel()
	tr.expectClean()
}

func TestAMoveThatAnotherToolBeginsAgainIsLeftAlone(t *testing.T) {
	id := partitionID{Topic: "a"}
	for _, isCancelledByUs := range []bool{false, true} {
		try(t, decommission, func(tr *trial) {
			ctx, interrupt := context.WithCancel(tr.t.Context())
			defer interrupt()
			var target []int32
			var sent []kmsg.Key // since the move has ended
			tr.atEachRequest(func() {
				switch r := tr.moving[id]; {
				case r != nil && target == nil && isCancelledByUs:
					target = r.target
					interrupt()
				case r != nil && target == nil:
					target = r.target
					tr.cancelMove(id)
				case r != nil, target == nil:
				case isCancelledByUs, tr.first.next == kmsg.DescribeCluster && slices.Contains(sent, kmsg.ListPartitionReassignments):
					tr.startMove(id, target).isForeign = true
					interrupt()
				default:
					sent = append(sent, tr.first.next)
				}
			})
			_, _ = tr.cluster.Run(ctx, tr.goal, tr.slow()) // It is interrupted.
			if tr.moving[id] == nil {
				tr.t.Errorf("cancelled by us %t: the other tool's move is gone", isCancelledByUs)
			}
			tr.expectClean()
		})
	}
}
