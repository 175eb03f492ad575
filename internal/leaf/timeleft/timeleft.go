// Package timeleft estimates how long an operation will still take, from the moves and the bytes of the last
// few seconds.
package timeleft

import "time"

// moveBytes is about how much is copied in the time that the move of an empty replica takes.
const moveBytes = 256 << 10

// Operation is the progress of an operation, as the admin API tells it.
type Operation interface {
	GetMovesTotal() int32
	GetMovesDone() int32
	GetMovesFailed() int32
	GetBytesTotal() int64
	GetBytesDone() int64
}

// Work is an amount of moving.
type Work struct{ moves, bytes int64 }

// Done is the work that lies behind an operation.
func Done(op Operation) Work {
	return Work{int64(op.GetMovesDone()) + int64(op.GetMovesFailed()), op.GetBytesDone()}
}

// Bytes is the work of copying so much.
func Bytes(n int64) Work { return Work{bytes: n} }

func (w Work) minus(other Work) Work { return Work{w.moves - other.moves, w.bytes - other.bytes} }

func (w Work) weight() float64 { return float64(w.moves*moveBytes + w.bytes) }

// estimate goes by the rate at which an operation has got from before to where it is. It is unknown without progress.
func estimate(op Operation, before Work, took time.Duration) (_ time.Duration, isKnown bool) {
	done := Done(op).minus(before)
	left := Work{int64(op.GetMovesTotal()), op.GetBytesTotal()}.minus(Done(op))
	if left.bytes > left.moves*moveBytes {
		// What is left is mostly copying. A throttle may make that far slower than the moves so far suggest.
		done.moves, left.moves = 0, 0
	}
	if took <= 0 || done.weight() <= 0 || left.weight() < 0 {
		return 0, false
	}
	rest := float64(took) * left.weight() / done.weight()
	if rest > float64(estimateMax) {
		return 0, false
	}
	return time.Duration(rest), true
}

// estimateMax is beyond any real operation. A longer estimate says only that next to nothing was copied yet.
const estimateMax = 365 * 24 * time.Hour
