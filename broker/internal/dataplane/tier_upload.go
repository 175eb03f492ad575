package dataplane

import (
	"context"
	"errors"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
)

// commit proposes a change of a head, and waits until the image here has it.
func (nt *Tiering) commit(
	ctx context.Context, id model.Partition, cmd metadata.Command, has func(*metadata.Head) bool,
) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if _, err := nt.control.Propose(ctx, cmd); err != nil {
		return err
	}
	isPending := func(int) bool {
		head := nt.control.Image().Head(id)
		return head == nil || !has(head)
	}
	nt.host.awaitImages(ctx, proposeTimeout, 1, isPending)
	if isPending(0) {
		return refusal.New(refusal.OutcomeUnknown, id.String(),
			"this node has not heard of its own change yet", "retry")
	}
	return nil
}

// upload writes the next manifest with the chunks that are due, and commits it.
func (l *local) upload(f *tierFacts, a tiering.Upload) tiering.Outcome {
	src := l.source(f, a.UpTo)
	src.CutsTail = a.CutsTail
	change, err := f.store.Extend(l.plane.ctx, a.Place, src)
	return l.commitChange(f, change, err)
}

// rebuild replaces all objects of a damaged head.
func (l *local) rebuild(f *tierFacts, a tiering.Rebuild) tiering.Outcome {
	change, err := f.store.Rebuild(l.plane.ctx, a.Place, l.source(f, a.UpTo))
	out := l.commitChange(f, change, err)
	if out.Err == nil {
		l.plane.log(telemetry.StoreRepaired{Partition: l.id, From: a.Head.Start, To: a.Head.End})
	}
	return out
}

func (l *local) source(f *tierFacts, upTo model.Offset) tier.Source {
	return tier.Source{
		Log: f.log, Epoch: f.Writer.LeaderEpoch, UpTo: upTo, Pace: l.plane.pacer.paceUpload,
		Producers: func(at model.Offset) []byte {
			l.own()
			defer l.mu.Unlock()
			return f.log.ProducersBefore(at)
		},
	}
}

// commitChange commits what an upload has achieved. The error says why that is not all.
func (l *local) commitChange(f *tierFacts, change *tier.Change, err error) tiering.Outcome {
	out := tiering.Outcome{Err: err, IsDamage: errors.Is(err, tier.ErrDamaged)}
	switch {
	case out.IsDamage:
		l.noteDamage(f.Head.Start, err)
	case errors.Is(err, tier.ErrLog) && isDamage(err):
		_ = l.readError(err) // as for any reader: a copy with a twin is made anew
	}
	if change == nil {
		return out
	}
	generation := change.Head.Generation
	commit := &metadata.CommitHead{
		HeadWriter: f.Writer, After: f.Head.Generation, Head: change.Head, Token: change.Token,
	}
	has := func(h *metadata.Head) bool { return h.Generation >= generation }
	if err := l.plane.tier.commit(l.plane.ctx, l.id, commit, has); err != nil {
		return tiering.Outcome{Err: err}
	}
	out.Generation, out.Garbage = generation, change.Garbage
	return out
}

// findHead commits the newest manifest in the store, for a head that may be older.
func (l *local) findHead(f *tierFacts, a tiering.Find) error {
	p, s := l.plane, f.store
	d, err := remote.Description(p.ctx, s, p.control.Image().TopicPrefix(l.id.Topic))
	if err != nil && !errors.Is(err, tier.ErrDamaged) { // The manifests have to do without one.
		return err
	}
	how := tier.Search{MayWrite: true}
	if a.TrustsLogEpoch {
		how.Epoch = f.log.LastEpoch()
	}
	newest, err := p.remote.NewestHead(p.ctx, s, a.Place, d, int(l.id.Index), how)
	if err != nil || newest == *a.Head && !newest.Unsure {
		return err
	}
	commit := &metadata.CommitHead{
		HeadWriter: a.Writer, After: a.Head.Generation, Head: newest, IsFound: true, Token: s.Token(),
	}
	has := func(h *metadata.Head) bool { return !h.Unsure && h.Generation >= newest.Generation }
	return p.tier.commit(p.ctx, l.id, commit, has)
}

// expire asks the store which chunks retention drops.
func (l *local) expire(f *tierFacts, a tiering.Expire) tiering.Outcome {
	expiry, err := f.store.Expire(l.plane.ctx, a.Place, a.Rule)
	l.noteIfDamaged(a.Place, err)
	return tiering.Outcome{Expiry: expiry, Err: err}
}
