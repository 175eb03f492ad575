package dataplane

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// DeleteRecords implements kafka.Backend.
func (p *Plane) DeleteRecords(ctx context.Context, deletions []dataapi.Deletion) {
	p.awaitEpochs(ctx, len(deletions), func(i int) (model.Partition, model.LeaderEpoch) {
		return deletions[i].ID, model.NoEpoch
	})
	p.awaitWrites(ctx, len(deletions), func(i int) (model.Partition, bool) {
		return deletions[i].ID, deletions[i].AfterWrites
	})
	standing := p.confirm(ctx, len(deletions), func(i int) model.Partition { return deletions[i].ID })
	begun := make([]*local, len(deletions))
	for i := range deletions {
		d := &deletions[i]
		if d.Err = ctx.Err(); d.Err == nil {
			begun[i], d.Err = p.deleteRecords(ctx, d, standing)
		}
	}
	for i, l := range begun {
		if d := &deletions[i]; l != nil {
			d.Start, d.Err = l.awaitDeletion(ctx, d.Start)
		}
	}
}

// deleteRecords begins a deletion up to the start that it sets in d. It returns the replica if that has to be waited
// for, which a tiered one has not: the metadata has its log start.
func (p *Plane) deleteRecords(ctx context.Context, d *dataapi.Deletion, s standing) (*local, error) {
	l := p.local(d.ID)
	if l == nil {
		return nil, errNotLeading(d.ID)
	}
	isConfirmed := l.isConfirmed(s)
	if err := l.ownForClient(); err != nil {
		return nil, err
	}
	before, err := l.judgeDeletion(d, isConfirmed)
	if err != nil {
		l.mu.Unlock()
		return nil, err
	}
	epoch, log := l.replica.LeaderEpoch(), l.log
	if l.settings.Load().tiering != nil {
		l.mu.Unlock()
		err = l.deleteTiered(ctx, epoch, before)
		start := log.LogStart()
		d.Start = earliest(start, l.head())
		return nil, err
	}
	d.Start = before
	l.beginDeletion(before, false)
	l.mu.Unlock()
	l.pursueDeletion()
	return l, nil
}

// judgeDeletion returns the offset before which records are to be deleted. Under own.
func (l *local) judgeDeletion(d *dataapi.Deletion, isConfirmed bool) (model.Offset, error) {
	if err := l.serving(model.NoEpoch); err != nil {
		return 0, err
	}
	if !isConfirmed {
		return 0, errOutOfDate(d.ID)
	}
	latest, err := l.replica.LatestOffset()
	if err != nil {
		return 0, err
	}
	before := d.Before
	if before == dataapi.BeforeHighWatermark {
		before = latest
	}
	if before < 0 || before > latest {
		return 0, refusal.New(refusal.OffsetOutOfRange, l.id.String(),
			fmt.Sprintf("records before offset %d cannot be deleted, the latest is %d", before, latest), "give an offset up to the latest, or -1 for it")
	}
	return before, nil
}

// DeleteBefore moves the log start of a partition that this node leads in an epoch up
// to an offset, at most to the high watermark. If it fails for want of time, the deletion goes on.
func (p *Plane) DeleteBefore(id model.Partition, epoch model.LeaderEpoch, to model.Offset) error {
	l := p.local(id)
	if l == nil {
		return errNotLeading(id)
	}
	l.own()
	if err := l.serving(epoch); err != nil {
		l.mu.Unlock()
		return err
	}
	to = min(to, l.replica.HighWatermark())
	if l.settings.Load().tiering != nil {
		l.mu.Unlock()
		return l.deleteTiered(p.ctx, epoch, to)
	}
	l.beginDeletion(to, false)
	l.mu.Unlock()
	l.pursueDeletion()
	ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
	defer cancel()
	_, err := l.awaitDeletion(ctx, to)
	return err
}
