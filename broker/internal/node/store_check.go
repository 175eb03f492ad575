package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/dataplane"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/broker/internal/tier"
)

const (
	// storeCheckWait bounds how long anybody waits for one check of the store. Scaling takes about a second, and a slow
	// store must not change that. The check goes on, for whoever asks next.
	storeCheckWait    = 250 * time.Millisecond
	storeCheckTimeout = 5 * time.Minute
	// storeCheckRest is how many times as long as a check took its result stands, so that polling loads the store for
	// a tenth of the time at most. storeCheckAgeMax bounds the age of a result that is shown while the next is made.
	storeCheckRest   = 10
	storeCheckAgeMax = 5 * time.Minute
	// storeChecksAtOnce bounds the partitions that are checked at the same time.
	storeChecksAtOnce = 8
	// purgeOverdue is how long after its grace periods a purge counts as stuck. It waits out one before it deletes,
	// and one more before it ends.
	purgeOverdue = 15 * time.Minute
)

func init() {
	onStart(func(n *Node) (stop func()) {
		checker := &storeChecker{
			store: n.tieredStorage(),
			name:  func(id model.Partition) string { return n.Image().PartitionName(id) },
			runs:  map[model.NodeID]*storeRun{},
		}
		checker.ctx, checker.cancel = context.WithCancel(n.ctx)
		n.control.SetStoreCheck(func(ctx context.Context, node model.NodeID) *membership.StoreCheck {
			return checker.check(ctx, node, membership.StoredPartitions(n.Image(), node))
		})
		return checker.close
	})
}

// checkedStore is the data plane, as far as checks need it.
type checkedStore interface {
	StoreStatus() (tier.Status, bool)
	CheckStored(
		ctx context.Context, id model.Partition, from model.Offset, bytesMax int64, isDeep bool,
	) (tier.Checked, error)
}

// tieredStorage implements checkedStore.
type tieredStorage struct {
	*remote.Manager
	*dataplane.Tiering
}

func (n *Node) tieredStorage() tieredStorage { return tieredStorage{n.data.Remote(), n.data.Tiering()} }

// storeChecker compares listings of the remote store with manifests, one run at a time for each node.
type storeChecker struct {
	store   checkedStore
	name    func(model.Partition) string
	ctx     context.Context // ends the runs
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex // guards runs, and the fields of each but began and done
	runs map[model.NodeID]*storeRun
}

// storeRun is the latest check of one node's partitions.
type storeRun struct {
	began, ended time.Time
	done         chan struct{}
	found        membership.StoreCheck // so far
	before       *storeRun             // the one before, while this one runs; nil: none that is recent
}

func (c *storeChecker) close() {
	c.mu.Lock()
	c.cancel() // under mu, so that no run begins after it
	c.mu.Unlock()
	c.running.Wait()
}

// check gives what is known of the partitions after storeCheckWait at the latest; nil if there are none.
func (c *storeChecker) check(ctx context.Context, node model.NodeID, ids []model.Partition) *membership.StoreCheck {
	if len(ids) == 0 {
		return nil
	}
	if problem := problemOf(c.store); problem != "" {
		return &membership.StoreCheck{Partitions: len(ids), Unchecked: problem}
	}
	run, wait := c.join(node, ids)
	select {
	case <-run.done:
	case <-time.After(wait):
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	found := run.found
	if run.ended.IsZero() {
		found.Unchecked = cmp.Or(found.Unchecked, "the check goes on; ask again")
		if run.before != nil && found.Damaged == 0 {
			found = run.before.found
		}
	}
	found.Sample = slices.Clone(found.Sample)
	return &found
}

// problemOf says why the store cannot be asked now; "" if it can. Single objects that fail are no reason.
func problemOf(store checkedStore) string {
	if status, _ := store.StoreStatus(); !status.IsUsable && status.Problem != "" {
		return "the remote store does not answer: " + status.Problem
	}
	return ""
}

// join returns the run that answers for a node, and how long to wait for it. It begins one if the last is too old.
func (c *storeChecker) join(node model.NodeID, ids []model.Partition) (*storeRun, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	run := c.runs[node]
	if run == nil || run.isOutdated() {
		before := run
		run = &storeRun{began: time.Now(), done: make(chan struct{})}
		run.found.Partitions = len(ids)
		if before != nil && time.Since(before.ended) < storeCheckAgeMax {
			run.before = before
		}
		if c.runs[node] = run; c.ctx.Err() == nil {
			c.running.Go(func() { c.run(run, ids) })
		}
	}
	if b := run.before; b != nil && b.ended.Sub(b.began) > storeCheckWait {
		return run, 0 // It would be a wait in vain.
	}
	return run, time.Until(run.began.Add(storeCheckWait))
}

func (r *storeRun) isOutdated() bool {
	return !r.ended.IsZero() && time.Since(r.ended) >= min(storeCheckRest*r.ended.Sub(r.began), storeCheckAgeMax)
}

func (c *storeChecker) run(run *storeRun, ids []model.Partition) {
	ctx, cancel := context.WithTimeout(c.ctx, storeCheckTimeout)
	defer cancel()
	eachAtOnce(len(ids), func(i int) {
		checked, err := checkStored(ctx, c.store, ids[i], 0, false)
		c.mu.Lock()
		defer c.mu.Unlock()
		found := &run.found
		if err != nil {
			found.Unchecked = cmp.Or(found.Unchecked, err.Error())
			return
		}
		found.Checked, found.Bytes = found.Checked+1, found.Bytes+checked.Bytes
		if len(checked.Faults) > 0 {
			found.Damaged++
			if found.Damaged <= refusal.SampleMax {
				found.Sample = append(found.Sample, c.name(ids[i]))
			}
			if f := checked.Faults[0]; found.Damaged == 1 {
				found.Fault = fmt.Sprintf("offsets %d to %d, in %s", f.From, f.To-1, f.Object)
			}
		}
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	run.ended, run.before = time.Now(), nil
	close(run.done)
}

// checkStored is CheckStored that sends no request to a store which is known to be away.
func checkStored(
	ctx context.Context, store checkedStore, id model.Partition, from model.Offset, isDeep bool,
) (tier.Checked, error) {
	if problem := problemOf(store); problem != "" {
		return tier.Checked{}, errors.New(problem)
	}
	return store.CheckStored(ctx, id, from, comparedBytesMax, isDeep)
}

// eachAtOnce calls work for 0 to n-1, storeChecksAtOnce at a time.
func eachAtOnce(n int, work func(i int)) {
	var all sync.WaitGroup
	slots := make(chan struct{}, storeChecksAtOnce)
	for i := range n {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			work(i)
		})
	}
	all.Wait()
}

// StoreState implements adminapi.RemoteStore.
func (b *backend) StoreState() (adminapi.StoreState, bool) {
	status, hasStore := b.n.data.Remote().StoreStatus()
	if !hasStore {
		return adminapi.StoreState{}, false
	}
	backlog := b.Backlog(status.FailingFor)
	out := adminapi.StoreState{
		Status: status, Damaged: b.n.data.Tiering().DamagedInStore(), Unknown: b.n.data.Remote().UnknownInStore(),
		PendingBytes: backlog.Bytes, PendingBytesPerSecond: backlog.BytesPerSecond,
		LacksAudit: b.n.data.Remote().LacksAudit(), Undescribed: b.n.data.Remote().CheckOrphans(),
	}
	for prefix, age := range backlog.Purges {
		if age > 2*b.n.cfg.RetiredGrace+purgeOverdue {
			out.StuckPurges = append(out.StuckPurges, prefix)
		}
	}
	slices.Sort(out.StuckPurges)
	return out, true
}

// AuditStore implements adminapi.RemoteStore.
func (b *backend) AuditStore(ctx context.Context) (isRunning bool) {
	return b.n.data.Remote().AuditStore(ctx)
}

// VisitStore implements adminapi.RemoteStore.
func (b *backend) VisitStore(ctx context.Context, location string) (adminapi.StoreVisit, error) {
	visit, err := b.n.data.Remote().VisitStore(ctx, location)
	if err != nil {
		return nil, err
	}
	return storeVisit{visit, b.n}, nil
}

var _ adminapi.RemoteStore = (*backend)(nil)
