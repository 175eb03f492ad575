package dataplane

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// deletedInterval is how often DeleteRecords looks whether the followers have deleted too.
// They hear of it when their parked fetch ends.
const deletedInterval = 10 * time.Millisecond

// DeleteRecords implements kafka.Backend.
func (p *Plane) DeleteRecords(ctx context.Context, deletions []dataapi.Deletion) {
	p.awaitEpochs(ctx, len(deletions), func(i int) (model.Partition, model.LeaderEpoch) {
		return deletions[i].ID, model.NoEpoch
	})
	p.awaitWrites(ctx, len(deletions), func(i int) (model.Partition, bool) {
		return deletions[i].ID, deletions[i].AfterWrites
	})
	epochs := make([]model.LeaderEpoch, len(deletions))
	for i := range deletions {
		d := &deletions[i]
		if d.Err = ctx.Err(); d.Err == nil {
			epochs[i], d.Err = p.deleteRecords(ctx, d)
		}
	}
	tick := time.NewTicker(deletedInterval)
	defer tick.Stop()
	for i := range deletions {
		d := &deletions[i]
		for d.Err == nil && epochs[i] != model.NoEpoch {
			deleted, err := p.deletedInSync(d, epochs[i])
			if d.Err = err; deleted || err != nil {
				break
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				d.Err = ctx.Err()
			case <-p.ctx.Done():
				d.Err = errNotLeading(d.ID)
			}
		}
	}
}

// deleteRecords deletes on this node, which leads in the epoch returned. That is NoEpoch if no follower has to be
// waited for, since the metadata has the log start.
func (p *Plane) deleteRecords(ctx context.Context, d *dataapi.Deletion) (model.LeaderEpoch, error) {
	l := p.local(d.ID)
	if l == nil {
		return 0, errNotLeading(d.ID)
	}
	if err := l.ownForClient(); err != nil {
		return 0, err
	}
	before, err := l.judgeDeletion(d)
	if err != nil {
		l.mu.Unlock()
		return 0, err
	}
	epoch, log := l.replica.LeaderEpoch(), l.log
	if l.settings.Load().tiering != nil {
		l.mu.Unlock()
		err = l.deleteTiered(ctx, epoch, before)
		start := log.LogStart()
		d.Start = earliest(start, l.head())
		return model.NoEpoch, err
	}
	err = l.replica.DeleteTo(before)
	for _, f := range l.follows {
		f.session.mark(f, false)
	}
	d.Start = l.replica.LogStart()
	l.mu.Unlock()
	return epoch, l.appendError(err)
}

// judgeDeletion returns the offset before which records are to be deleted. Under own.
func (l *local) judgeDeletion(d *dataapi.Deletion) (model.Offset, error) {
	if err := l.serving(model.NoEpoch); err != nil {
		return 0, err
	}
	if !l.plane.control.LeaseValid() && !l.followed(time.Now()) {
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

// deletedInSync reports whether all replicas in sync have the log start of d. Another leader
// may have taken over before it heard of that.
func (p *Plane) deletedInSync(d *dataapi.Deletion, epoch model.LeaderEpoch) (bool, error) {
	l := p.local(d.ID)
	if l == nil {
		return false, errNotLeading(d.ID)
	}
	self, _ := p.control.Self()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.serving(epoch); err != nil {
		return false, err
	}
	return !slices.ContainsFunc(l.assigned.ISR, func(id model.NodeID) bool {
		return id != self && !slices.ContainsFunc(l.follows, func(f *follow) bool {
			return f.session.from.Node == id && f.position.LogStart >= d.Start
		})
	}), nil
}
