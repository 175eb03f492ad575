package dataplane

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// awaitEpochs returns when this node has heard of the leader epochs that n
// queries name, or has waited long enough. A client that another node sent here
// comes a few milliseconds before the image; refused, it waits for its own pace, a
// second with some. An epoch that will never be costs the client that named it
// NewsWait. It then waits for the partitions that are being opened.
func (p *Plane) awaitEpochs(ctx context.Context, n int, query func(i int) (model.Partition, model.LeaderEpoch)) {
	p.awaitImages(ctx, p.cfg.NewsWait, n, func(i int) bool {
		id, epoch := query(i)
		return epoch != model.NoEpoch && epoch > p.heardEpoch(id)
	})
	p.awaitImages(ctx, p.cfg.MetadataLagMax, n, func(i int) bool {
		id, _ := query(i)
		return p.isOpening(id)
	})
}

// isOpening reports that this node leads a partition by the metadata that it gives to clients, while its replica has
// not been told so yet. A new replica needs several syncs before that, and its first clients are faster.
func (p *Plane) isOpening(id model.Partition) bool {
	newest, done := p.control.Image(), p.image.Load()
	if newest == done || !p.ready.Load() {
		return false
	}
	// A replica gets its role before the image is done, which may take long if other logs have to be opened.
	if l := p.local(id); l != nil && l.leads.Load() {
		return false
	}
	self, _ := p.control.Self()
	state, before := newest.Partition(id), done.Partition(id)
	return state != nil && state.Leader == self && (before == nil || before.Leader != self)
}

// isUnknownEpoch reports that a leader epoch in which a client says it has read has never existed: the client's
// position is from a deleted topic of the same name, or from another cluster. The client resets its position after
// that answer, so this leader must be sure that it is not the one who is out of date. It has had time for the news by
// then, and a node that takes in no metadata loses its lease.
func (p *Plane) isUnknownEpoch(id model.Partition, epoch model.LeaderEpoch) bool {
	state := p.control.Image().Partition(id)
	return state != nil && epoch > state.LeaderEpoch && p.control.LeaseValid()
}

// awaitImages waits until none of n queries is pending, for at most limit. It looks again when roles have
// changed, and after each image.
func (p *Plane) awaitImages(ctx context.Context, limit time.Duration, n int, isPending func(i int) bool) {
	var timeout <-chan time.Time
	for {
		next := p.news.C()
		pending := false
		for i := 0; i < n && !pending; i++ {
			pending = isPending(i)
		}
		if !pending {
			return
		}
		if timeout == nil {
			timer := time.NewTimer(limit)
			defer timer.Stop()
			timeout = timer.C
		}
		select {
		case <-next:
		case <-timeout:
			return
		case <-ctx.Done():
			return
		case <-p.ctx.Done():
			return
		}
	}
}

// heardEpoch is the newest leader epoch of a partition that its replica here was
// given; NoEpoch without a replica.
func (p *Plane) heardEpoch(id model.Partition) model.LeaderEpoch {
	l := p.local(id)
	if l == nil {
		return model.NoEpoch
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.replica == nil {
		return model.NoEpoch
	}
	return l.replica.LeaderEpoch()
}
