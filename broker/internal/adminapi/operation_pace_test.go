package adminapi

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

func TestAnOperationHasItsPresentPace(t *testing.T) {
	const fast, slow = 1 << 20, 64 << 10
	var kept paces
	im, now, copied := metadata.Empty(), time.Unix(1e9, 0), int64(0)
	after := func(seconds int, rate, copyRate int64) (op *adminv1.Operation) {
		for range seconds {
			now, copied = now.Add(time.Second), copied+rate
			op = &adminv1.Operation{
				OperationId: 1, State: adminv1.Operation_RUNNING, MovesTotal: 1, BytesTotal: 32 << 20, BytesDone: copied,
			}
			kept.fill(op, im, now, copyRate)
		}
		return op
	}
	if op := after(1, fast, fast); op.GetBytesPerSecond() != fast || op.GetSecondsLeft() != 31 {
		t.Errorf("the first look has %v", op)
	}
	if op := after(29, fast, fast); op.GetSecondsLeft() != 2 || op.ThrottleBytesPerSecond != nil {
		t.Errorf("before the throttle: %v", op)
	}
	im.MoveThrottle = metadata.MoveThrottle{Mode: metadata.ThrottleFixed, BytesPerSecond: slow}
	if op := after(1, slow, 0); op.BytesPerSecond != nil || op.SecondsLeft != nil {
		t.Errorf("right after the throttle: %v", op)
	}
	op := after(3, slow, 0)
	if op.GetBytesPerSecond() != slow || op.GetSecondsLeft() != 28 || op.GetThrottleBytesPerSecond() != slow {
		t.Errorf("under the throttle: %v", op)
	}
}
