package leader

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
)

// key names a partition that a group reads.
type key struct {
	group group.ID
	id    model.Partition
}

// partition is what a group does with a partition while this node leads it without a break.
type partition struct {
	key
	owner *Sharing
	epoch model.LeaderEpoch // in which it was loaded; the coordinator knows this leader by it
	reset string            // as in Source
	// loaded is closed when state can be used, or err says why it never will.
	loaded chan struct{}
	err    error

	members map[share.Member]bool // that have it in a session; guarded by owner.mu
	latest  model.LeaderEpoch     // the newest in which it was used; guarded by owner.mu
	// receiversUntil is when receivers cease to be one of the members; guarded by owner.mu.
	receiversUntil time.Time

	mu      sync.Mutex // guards everything below; not held while anything is asked
	state   *share.Partition
	version int32
	// confirmed is when the last question began that the group's coordinator answered: then no newer
	// leader had asked it yet.
	confirmed time.Time
	// arrivals counts the members that came after loading began, and verified is its value when the last question began
	// that the coordinator answered. An operator may have changed the position before a member came.
	arrivals, verified int
	gone               error // why the state is void: another leader, or an operator, has changed it
	// pending is the write that takes what happens from now on; writing: one is under way.
	pending *write
	writing bool
	waiting map[*waiter]struct{}
	burials burials
}

// write keeps the state once. Those who wait for it share it.
type write struct {
	done chan struct{}
	err  error
}

// wait returns the outcome of a write. A nil one had nothing to keep.
func (w *write) wait(ctx context.Context) error {
	if w == nil {
		return nil
	}
	select {
	case <-w.done:
		return w.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// confirmedMax is how long a leader delivers without hearing from the group's coordinator. It may have been
// replaced without knowing it, as when its disk hangs, and would deliver what others have accepted.
const confirmedMax = 2 * time.Second

// waiter is a fetch that waits for records that are free again.
type waiter struct{ wake context.CancelFunc }

// keepTimeout bounds one write. Its outcome is then unknown, and the next one repeats it.
const keepTimeout = 5 * time.Second

func (p *partition) limits() share.Limits {
	im := p.owner.cfg.Control.Image()
	renewal, _ := im.GroupSetting(string(p.group), metadata.KeyShareRenew)
	order, _ := im.GroupSetting(string(p.group), metadata.KeyShareKeyOrder)
	return share.Limits{
		IsOrdered:  order == "true",
		NoRenewal:  renewal == "false",
		Lock:       im.GroupDuration(string(p.group), metadata.KeyShareLock),
		Deliveries: im.GroupNumber(string(p.group), metadata.KeyShareDeliveries),
		LocksMax:   im.GroupNumber(string(p.group), metadata.KeyShareLocksMax),
	}
}

func (p *partition) request() *group.ShareRequest {
	return &group.ShareRequest{Group: p.group, Partition: p.id, LeaderEpoch: p.epoch, Version: p.version}
}

// load reads what the leaders before have kept. A group that begins here keeps at once where.
func (p *partition) load() {
	defer close(p.loaded)
	p.err = p.owner.checkSettings(p.group)
	if p.err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(p.owner.ctx, keepTimeout)
	defer cancel()
	began := time.Now()
	setting, _ := p.owner.cfg.Control.Image().GroupSetting(string(p.group), metadata.KeyShareReset)
	first := p.request()
	first.Reset = cmp.Or(p.reset, setting)
	first.LossEpoch, first.LossOffset, p.err = p.lastLoss(ctx)
	if p.err != nil {
		return
	}
	kept, err := p.owner.cfg.States.Shared(ctx, first)
	if err == nil && kept.Start == share.NoStart {
		p.version = kept.Version
		if kept.Start, err = p.begin(ctx, first.Reset, kept.From); err == nil {
			r := p.request()
			r.State = &kept.State
			err = p.owner.cfg.States.KeepShared(ctx, r)
		}
	}
	if err != nil {
		p.err = err
		return
	}
	p.version, p.state, p.confirmed = kept.Version, share.New(p.limits(), kept.State), began
}

// lastLoss returns the latest leader epoch that began with an accepted loss, and its first offset; 0 without a loss.
func (p *partition) lastLoss(ctx context.Context) (model.LeaderEpoch, model.Offset, error) {
	state := p.owner.cfg.Control.Image().Partition(p.id)
	if state == nil || state.LossEpoch == 0 {
		return 0, 0, nil
	}
	query := dataapi.EpochQuery{ID: p.id, CurrentEpoch: p.epoch, Epoch: state.LossEpoch - 1}
	answer := p.owner.cfg.Log.OffsetForLeaderEpoch(ctx, []dataapi.EpochQuery{query})[0]
	// A log without an earlier epoch has only new records. The first fetch moves the group up to its start.
	return state.LossEpoch, max(answer.End, 0), answer.Err
}

// begin finds the start that the coordinator has not given: by the time from, if this partition had no leader when the
// group began, and else by reset, for a coordinator of an earlier release.
func (p *partition) begin(ctx context.Context, reset string, from int64) (model.Offset, error) {
	if age, isAge := metadata.ResetAge(reset); isAge && from == 0 {
		from = max(1, time.Now().Add(-age).UnixMilli())
	}
	if from == 0 && reset == metadata.ResetEarliest {
		return p.offset(ctx, dataapi.TimestampEarliest)
	}
	end, err := p.offset(ctx, dataapi.TimestampLatest) // It is read first, so that no record slips in between.
	if err != nil || from == 0 {
		return end, err
	}
	found, err := p.offset(ctx, from)
	if found < 0 { // nothing is as young
		found = end
	}
	return found, err
}

func (p *partition) offset(ctx context.Context, timestamp int64) (model.Offset, error) {
	query := dataapi.OffsetQuery{ID: p.id, Timestamp: timestamp, LeaderEpoch: p.epoch}
	answer := p.owner.cfg.Log.ListOffsets(ctx, []dataapi.OffsetQuery{query})[0]
	return answer.Offset, answer.Err
}

// ready waits until the partition is loaded.
func (p *partition) ready(ctx context.Context) error {
	select {
	case <-p.loaded:
		return p.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// do changes the state. Fetches that wait look again when records became free.
func (p *partition) do(change func(*share.Partition) (freed bool, err error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gone != nil {
		return p.gone
	}
	freed, err := change(p.state)
	if freed {
		for w := range p.waiting {
			w.wake()
		}
	}
	return err
}

// acknowledge applies what a member says, and begins to keep it. The function that it returns waits until the dead
// letters of the records that were given up are committed, and then the state.
func (p *partition) acknowledge(apply func(*share.Partition) error) (wait func(context.Context) error, err error) {
	hasGivenUp := false
	err = p.do(func(state *share.Partition) (bool, error) {
		before := state.GiveUps()
		err := apply(state)
		hasGivenUp = state.GiveUps() != before
		return true, err
	})
	if err != nil {
		return nil, err
	}
	if !hasGivenUp {
		return p.save().wait, nil
	}
	burial := p.bury()
	return func(ctx context.Context) error {
		if err := burial.wait(ctx); err != nil {
			return err
		}
		return p.save().wait(ctx)
	}, nil
}

// save has what happened kept by the next write; nil when nothing did.
func (p *partition) save() *write {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gone != nil {
		w := &write{done: make(chan struct{}), err: p.gone}
		close(w.done)
		return w
	}
	if !p.state.IsChanged() && !p.writing {
		return nil
	}
	if p.pending == nil {
		p.pending = &write{done: make(chan struct{})}
	}
	if !p.writing {
		p.writing = true
		p.owner.work.Go(p.write)
	}
	return p.pending
}

// isUnverified reports that the coordinator was not asked since the last member came.
func (p *partition) isUnverified() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.verified != p.arrivals
}

// confirm has the state kept again when a member has come since the coordinator last answered, or when there are
// records to deliver and that was long ago or the group has order per key. Otherwise it returns nil.
func (p *partition) confirm(hasRecords bool) *write {
	p.mu.Lock()
	isDue := p.state.IsOrdered() || time.Since(p.confirmed) > confirmedMax
	isOld := p.gone == nil && (p.verified != p.arrivals || hasRecords && isDue)
	if isOld {
		p.state.Unkept()
	}
	p.mu.Unlock()
	if !isOld {
		return nil
	}
	return p.save()
}

// write keeps the state as often as somebody waits for it.
func (p *partition) write() {
	for {
		p.mu.Lock()
		w := p.pending
		if p.pending = nil; w == nil {
			p.writing = false
			p.mu.Unlock()
			return
		}
		state := p.state.State()
		r, arrivals := p.request(), p.arrivals
		p.mu.Unlock()
		r.State = &state
		ctx, cancel := context.WithTimeout(p.owner.ctx, keepTimeout)
		began := time.Now()
		w.err = p.owner.cfg.States.KeepShared(ctx, r)
		cancel()
		if w.err != nil {
			p.failed(w.err)
		} else {
			p.succeeded(began, arrivals, state)
		}
		close(w.done)
	}
}

func (p *partition) succeeded(began time.Time, arrivals int, kept share.State) {
	_ = p.do(func(state *share.Partition) (bool, error) {
		p.confirmed, p.verified = began, arrivals
		return state.Kept(kept), nil
	})
}

// failed notes that the state may not be kept. When others have changed it, it is void.
func (p *partition) failed(err error) {
	p.mu.Lock()
	p.state.Unkept()
	p.mu.Unlock()
	if refusal.Is(err, refusal.FencedLeaderEpoch) || refusal.Is(err, refusal.FencedShareState) ||
		refusal.Is(err, refusal.GroupNotFound) || !p.isLedHere() {
		p.void()
		p.owner.forget(p)
	}
}

// isLedHere reports whether this node still leads the partition. Otherwise it cannot read dead letters any more, and
// the next leader delivers those records again.
func (p *partition) isLedHere() bool {
	self, _ := p.owner.cfg.Control.Self()
	state := p.owner.cfg.Control.Image().Partition(p.id)
	return state != nil && state.Leader == self
}

// void ends the use of the state, also by fetches that are waiting for records.
func (p *partition) void() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.end()
}

// voidIfIdle is void unless a record is locked or waits for its dead letter, or a change is not kept yet.
func (p *partition) voidIfIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != nil && p.gone == nil && (p.state.HasLocks() || p.state.HasDead() || p.state.IsChanged() || p.writing) {
		return false
	}
	p.end()
	return true
}

// end is void under the lock.
func (p *partition) end() {
	p.gone = errMoved
	for w := range p.waiting {
		w.wake()
	}
}
