package coordinator

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// What share groups know of partitions is kept by their coordinator, for the leaders of those
// partitions: package share/leader.

var (
	readShared  = question[*group.ShareRequest, group.Shared]{Name: "groups.shared", Answer: (*Coordinator).readShared}
	startShared = question[shareReset, struct{}]{Name: "groups.start-shared", Answer: (*Coordinator).startShared}
	keepShared  = question[*group.ShareRequest, struct{}]{Name: "groups.keep-shared", Answer: (*Coordinator).keepShared}
	dropShared  = question[shareReset, struct{}]{Name: "groups.drop-shared", Answer: (*Coordinator).dropShared}
)

// dropTimeout bounds the wait for leaders to drop what an operator has changed. One that does not answer finds out by
// itself, since it asks the coordinator before it delivers to a new member, and at least this often.
const dropTimeout = 2 * time.Second

// OnShareReset names the function that drops what this node holds of a share group as the leader of some partitions.
func (c *Coordinator) OnShareReset(drop func(group.ID, []model.Partition)) { c.dropShares.Store(&drop) }

func (c *Coordinator) dropShared(_ context.Context, r shareReset) (struct{}, error) {
	if drop := c.dropShares.Load(); drop != nil {
		(*drop)(r.Group, r.Partitions)
	}
	return struct{}{}, nil
}

// tellLeaders has the leaders of partitions drop what they hold of a share group. The change must be committed by
// then, so that they load the new position, as does any leader that is elected later.
func (c *Coordinator) tellLeaders(id group.ID, partitions []model.Partition) {
	ctx, cancel := context.WithTimeout(c.ctx, dropTimeout)
	defer cancel()
	im := c.cfg.Control.Image()
	byLeader := map[model.NodeID][]model.Partition{}
	for _, at := range partitions {
		if p := im.Partition(at); p != nil && p.Leader != model.NoNode {
			byLeader[p.Leader] = append(byLeader[p.Leader], at)
		}
	}
	var told sync.WaitGroup
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		told.Go(func() { _, _ = ask(ctx, c, leader, dropShared, shareReset{Group: id, Partitions: byLeader[leader]}) })
	}
	told.Wait()
}

// Shared gives the leader of a partition what a share group knows of it, once older leaders can no
// longer change that.
func (c *Coordinator) Shared(ctx context.Context, r *group.ShareRequest) (group.Shared, error) {
	node, err := c.coordinatorOf(ctx, r.Group)
	if err != nil {
		return group.Shared{}, err
	}
	return ask(ctx, c, node, readShared, r)
}

// KeepShared keeps what such a leader tells. It returns when that is committed.
func (c *Coordinator) KeepShared(ctx context.Context, r *group.ShareRequest) error {
	node, err := c.coordinatorOf(ctx, r.Group)
	if err != nil {
		return err
	}
	_, err = ask(ctx, c, node, keepShared, r)
	return err
}

func (c *Coordinator) readShared(ctx context.Context, r *group.ShareRequest) (group.Shared, error) {
	var out group.Shared
	if r.Reset != "" {
		if err := c.beginShared(ctx, r); err != nil {
			return out, err
		}
	}
	err := c.change(ctx, r.Group, func(s *group.State, now time.Time) (written group.Output, err error) {
		out, written, err = s.Shared(now, r)
		return written, err
	})
	return out, err
}

func (c *Coordinator) keepShared(ctx context.Context, r *group.ShareRequest) (struct{}, error) {
	return struct{}{}, c.change(ctx, r.Group, func(s *group.State, now time.Time) (group.Output, error) {
		return s.KeepShared(now, r)
	})
}

// shareReset has a share group go on elsewhere.
type shareReset struct {
	Group      group.ID          `json:"group"`
	Partitions []model.Partition `json:"partitions"`
	Starts     []model.Offset    `json:"starts"` // of each
}

func (c *Coordinator) startShared(ctx context.Context, r shareReset) (struct{}, error) {
	if err := c.awaitPartitions(ctx, r.Partitions...); err != nil {
		return struct{}{}, err
	}
	starts := map[model.Partition]model.Offset{}
	for i, id := range r.Partitions {
		if i < len(r.Starts) {
			starts[id] = r.Starts[i]
		}
	}
	return struct{}{}, c.change(ctx, r.Group, func(s *group.State, now time.Time) (group.Output, error) {
		return s.SetShareStarts(now, r.Group, starts)
	})
}

// EnsureShareGroup creates a share group that does not exist, for consumers that never join it.
func (c *Coordinator) EnsureShareGroup(ctx context.Context, id group.ID) error {
	node, err := c.GroupCoordinator(ctx, id)
	if err != nil {
		return err
	}
	if _, err = ask(ctx, c, node, startShared, shareReset{Group: id}); refusal.Is(err, refusal.GroupNotEmpty) {
		return nil
	}
	return err
}

func (c *Coordinator) resetShare(ctx context.Context, o group.Overview, im *metadata.Image, changes []group.Changed) error {
	r := shareReset{Group: o.ID}
	for _, ch := range changes {
		r.Partitions = append(r.Partitions, partitionNamed(im, ch.TopicPartition).ID)
		r.Starts = append(r.Starts, ch.To)
	}
	_, err := ask(ctx, c, o.Coordinator, startShared, r)
	return err
}

// change takes a step with one error, and waits until it is committed.
func (c *Coordinator) change(
	ctx context.Context, id group.ID, take func(*group.State, time.Time) (group.Output, error),
) error {
	return wait(ctx, func(done func(error)) {
		c.each(id, func(_ []error, err error) { done(err) }, func(s *group.State, now time.Time) ([]error, group.Output, error) {
			out, err := take(s, now)
			return nil, out, err
		})
	})
}

// ShareStarts implements kafka.Groups.
func (c *Coordinator) ShareStarts(ctx context.Context, id group.ID) (out []group.ShareStart, err error) {
	m, err := c.coordinated(id)
	if err != nil {
		return nil, err
	}
	err = read(m, func(s *group.State) (err error) {
		out, err = s.ShareStarts(id)
		return err
	})
	positions := xslices.Map(out, group.ShareStart.Position)
	c.fillBounds(ctx, positions)
	for i, p := range positions {
		if lag, isKnown := p.Lag(); isKnown {
			out[i].Lag = &lag
		}
	}
	return out, err
}

// SetShareStarts implements kafka.Groups.
func (c *Coordinator) SetShareStarts(id group.ID, starts map[model.Partition]model.Offset, done func(error)) {
	c.each(id, func(_ []error, err error) { done(err) }, func(s *group.State, now time.Time) ([]error, group.Output, error) {
		out, err := s.SetShareStarts(now, id, starts)
		return nil, out, err
	})
}

// DeleteShareStarts implements kafka.Groups.
func (c *Coordinator) DeleteShareStarts(id group.ID, topics []model.TopicID, done func([]error, error)) {
	c.each(id, done, func(s *group.State, now time.Time) ([]error, group.Output, error) {
		return s.DeleteShareStarts(now, id, topics)
	})
}
