package adminapi

import (
	"maps"
	"math"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/timeleft"
)

// paces measure live operations from one request for them to the next. The zero value is ready for use.
type paces struct {
	mu     sync.Mutex // guards meters
	meters map[model.OperationID]timeleft.Meter
}

// fill gives a live operation its present rate, its time left and the throttle. copyRate is the sum of the rates of
// its moves. It misses the moves that begin and end between two reports, so it serves only until there is a better one.
func (ps *paces) fill(op *adminv1.Operation, im *metadata.Image, now time.Time, copyRate int64) {
	meter := ps.note(op, im, now)
	rate, isMeasured := meter.BytesPerSecond()
	left, isLeftKnown := meter.Left(op)
	seconds := left.Seconds()
	if !isMeasured && copyRate > 0 {
		rate, isMeasured = copyRate, true
		seconds, isLeftKnown = float64(op.GetBytesTotal()-op.GetBytesDone())/float64(rate), true
	}
	if isMeasured && op.GetBytesTotal() > 0 {
		op.BytesPerSecond = &rate
	}
	if isLeftKnown && op.GetState() == adminv1.Operation_RUNNING {
		op.SecondsLeft = new(max(1, int64(math.Round(seconds))))
	}
	op.ThrottleBytesPerSecond = unlessZero(im.MoveThrottle.BytesPerSecond)
}

func (ps *paces) note(op *adminv1.Operation, im *metadata.Image, now time.Time) timeleft.Meter {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	id := model.OperationID(op.GetOperationId())
	meter, isKnown := ps.meters[id]
	if ps.meters == nil {
		ps.meters = map[model.OperationID]timeleft.Meter{}
	}
	if !isKnown { // Only a new operation makes the map grow.
		maps.DeleteFunc(ps.meters, func(other model.OperationID, _ timeleft.Meter) bool {
			return im.Operations[other] == nil || im.Operations[other].State.Done()
		})
	}
	ps.meters[id] = meter.Note(now, timeleft.Done(op), im.MoveThrottle.BytesPerSecond)
	return ps.meters[id]
}
