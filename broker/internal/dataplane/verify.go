package dataplane

import (
	"cmp"
	"context"
	"errors"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/verify"
)

// compareKeysMax bounds the keys of a compacted log that are held to compare it, at
// about 50 bytes each.
const compareKeysMax = 4_000_000

// Verifier reads the replicas of a node, to compare them with those of other nodes and to notice lost files.
type Verifier struct {
	host verifyHost
	all  *replicaSet     // only read
	ctx  context.Context // ends when the plane begins to close
}

// verifyHost lists the methods of Plane that Verifier calls.
type verifyHost interface {
	local(id model.Partition) *local
	LogOf(id model.Partition) *segment.Log
}

// Extents say how far the replicas here reach. One that this node does not have is
// listed with a fault, since the metadata says that it should.
func (v *Verifier) Extents(ids []model.Partition) []verify.Extent {
	out := make([]verify.Extent, 0, len(ids))
	for _, id := range ids {
		e := verify.Extent{Partition: id, Fault: verify.NotOpen}
		if l := v.host.local(id); l != nil {
			l.checkFiles()
			l.mu.Lock()
			switch {
			case l.present().state == metadata.CopyIncomplete:
				e.Fault, e.IsIncomplete = cmp.Or(l.condition.why, "it is an older copy"), true
			case l.offline != nil:
				e.Fault = l.offline.Error()
			case !l.dropped && l.log != nil:
				e = verify.Extent{
					Partition: id, Start: l.replica.LogStart(), End: l.replica.LogEnd(), HighWatermark: l.replica.HighWatermark(),
					CleanTo: l.log.CleanTo(), Bytes: l.log.Bytes(),
				}
				epoch := l.log.EpochAt(e.End - 1)
				e.LastEpoch = &epoch
			}
			l.mu.Unlock()
		}
		out = append(out, e)
	}
	return out
}

// Sums answers questions about the replicas here, one after the other, and leaves out
// what it does not get to before ctx ends.
func (v *Verifier) Sums(ctx context.Context, questions []verify.Question) []verify.Answer {
	var out []verify.Answer
	for _, q := range questions {
		if ctx.Err() != nil || v.ctx.Err() != nil {
			break
		}
		a := verify.Answer{Partition: q.Partition}
		if log := v.host.LogOf(q.Partition); log == nil {
			a.Fault = verify.NotOpen
		} else {
			var err error
			if q.ByKey {
				a.Sums, err = log.KeySums(q.From, q.To, q.Step, compareKeysMax)
			} else {
				a.Sums, err = log.Sums(q.From, q.To, q.Step)
			}
			a.Start, a.CleanTo = log.LogStart(), log.CleanTo()
			switch {
			case errors.Is(err, segment.ErrTooManyKeys):
				a.Unable = err.Error()
			case errors.Is(err, segment.ErrClosed):
				a.Fault = verify.NotOpen
			case err != nil:
				a.Fault = err.Error()
				if l := v.host.local(q.Partition); l != nil && isDamage(err) {
					_ = l.readError(err) // as for any reader: a copy with a twin is made anew
				}
			}
		}
		out = append(out, a)
	}
	return out
}
