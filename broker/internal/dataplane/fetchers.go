package dataplane

import (
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// fetchers has the lanes to each node that this node copies from. The reconciler says which replica follows whom.
type fetchers struct {
	// A follower copies nothing while it waits for a cut, so cuts do not queue behind deletions.
	cuts, deletions turns

	mu       sync.Mutex
	byLeader map[model.NodeID]*lanes
}

func newFetchers() fetchers {
	return fetchers{
		cuts: make(turns, changesParallel), deletions: make(turns, changesParallel),
		byLeader: map[model.NodeID]*lanes{},
	}
}

// follow has the fetchers for leader copy l, and no others. renewed says that the leader epoch has changed.
func (f *fetchers) follow(l *local, leader model.NodeID, renewed bool) {
	f.mu.Lock()
	to := f.byLeader[leader]
	if to == nil && l.plane.ctx.Err() == nil {
		to = newLanes(l.plane, leader)
		f.byLeader[leader] = to
	}
	f.mu.Unlock()
	if l.lanes != to {
		f.unfollow(l)
	}
	if to != nil {
		l.lanes = to
		to.add(l, renewed)
	}
}

// unfollow stops copying l.
func (f *fetchers) unfollow(l *local) {
	if l.lanes != nil {
		l.lanes.remove(l)
		l.lanes = nil
	}
}

// reopen has every session begin again.
func (f *fetchers) reopen() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, to := range f.byLeader {
		to.reopen()
	}
}

// inflowBeside is the bytes a second that are copied from all leaders but one.
func (f *fetchers) inflowBeside(leader model.NodeID) (rate int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, to := range f.byLeader {
		if id != leader {
			rate += to.inflow.bytesPerSecond(time.Now())
		}
	}
	return rate
}

// IsCopyingFrom reports that a fetch response of a leader has begun to arrive, and is not complete.
func (p *Plane) IsCopyingFrom(leader model.NodeID) bool {
	p.fetchers.mu.Lock()
	defer p.fetchers.mu.Unlock()
	to := p.fetchers.byLeader[leader]
	return to != nil && (to.quick.isReceiving() || to.bulk.isReceiving())
}

func (f *fetcher) isReceiving() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.client != nil && f.client.IsReceiving()
}

// oldestDiskWait is zero unless a fetcher is storing a response.
func (f *fetchers) oldestDiskWait() (oldest time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, to := range f.byLeader {
		oldest = earlier(oldest, earlier(to.quick.onDisk.since(), to.bulk.onDisk.since()))
	}
	return oldest
}

// stopRemoved ends the fetchers of the nodes that an image does not have, and waits for them.
func (f *fetchers) stopRemoved(im *metadata.Image) {
	var stopping sync.WaitGroup
	f.mu.Lock()
	for id, to := range f.byLeader {
		if im.Nodes[id] == nil {
			delete(f.byLeader, id)
			stopping.Go(to.stop)
		}
	}
	f.mu.Unlock()
	stopping.Wait()
}

// stop ends all fetchers. The plane's context must have ended, so that follow starts no more.
func (f *fetchers) stop() { f.stopRemoved(metadata.Empty()) }
