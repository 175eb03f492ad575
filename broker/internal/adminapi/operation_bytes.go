package adminapi

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Whoever waits for an operation asks for its sums several times a second. For a long plan they are kept, and only the
// moves that have changed or that copy are measured again.

const (
	// tallyFrom is how many moves make a plan long.
	tallyFrom = 200
	// tallyLife bounds the age of the other moves' sizes, since partitions grow.
	tallyLife = 10 * time.Second
)

// moveBytes are the sizes of one move, or the sums of many.
type moveBytes struct{ total, done, stored, perSecond int64 }

func bytesOfMove(m *adminv1.Move) moveBytes {
	return moveBytes{m.GetBytesTotal(), m.GetBytesDone(), m.GetBytesStored(), m.GetBytesPerSecond().GetValue()}
}

func (b *moveBytes) add(more moveBytes, times int64) {
	b.total += times * more.total
	b.done += times * more.done
	b.stored += times * more.stored
	b.perSecond += times * more.perSecond
}

func sumOfMoves(moves []*adminv1.Move) (sum moveBytes) {
	for _, m := range moves {
		sum.add(bytesOfMove(m), 1)
	}
	return sum
}

// tally is the sizes of one operation's moves.
type tally struct {
	madeAt time.Time
	moves  metadata.MoveList
	each   map[model.Partition]moveBytes
	sum    moveBytes
}

// tallies are those of the operations that were asked for lately. The zero value is ready for use.
type tallies struct {
	mu          sync.Mutex // guards byOperation and its values
	byOperation map[model.OperationID]*tally
}

// sum adds up the sizes that measure gives for the moves of an operation.
func (ts *tallies) sum(
	op *metadata.Operation, now time.Time, measure func([]*metadata.Move) []*adminv1.Move,
) moveBytes {
	if op.Moves.Len() < tallyFrom {
		return sumOfMoves(measure(op.Moves.Slice()))
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t, stale := ts.tallyOf(op, now)
	for i, m := range measure(stale) {
		id := stale[i].Partition
		t.sum.add(t.each[id], -1)
		t.each[id] = bytesOfMove(m)
		t.sum.add(t.each[id], 1)
	}
	t.moves = op.Moves
	return t.sum
}

// tallyOf finds or begins the tally of an operation, and lists the moves to measure for it. ts.mu is held.
func (ts *tallies) tallyOf(op *metadata.Operation, now time.Time) (_ *tally, stale []*metadata.Move) {
	maps.DeleteFunc(ts.byOperation, func(_ model.OperationID, t *tally) bool {
		return now.Sub(t.madeAt).Abs() >= tallyLife
	})
	if t := ts.byOperation[op.ID]; t != nil {
		if changed, isSamePlan := op.Moves.ChangedSince(t.moves); isSamePlan {
			return t, slices.AppendSeq(xslices.Map(changed, op.Moves.At), op.Moves.In(metadata.MoveAdding))
		}
	}
	if ts.byOperation == nil {
		ts.byOperation = map[model.OperationID]*tally{}
	}
	t := &tally{madeAt: now, each: make(map[model.Partition]moveBytes, op.Moves.Len())}
	ts.byOperation[op.ID] = t
	return t, op.Moves.Slice()
}
