package load

import (
	"context"
	"fmt"
	"maps"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// Rebalance is one that AddMember has caused.
type Rebalance struct {
	group      *Group
	partitions int
	release    <-chan struct{}
	revoking   bool // guarded by group.mu: a member was told to revoke partitions
}

// Kind is how the members share partitions.
func (g *Group) Kind() GroupKind { return g.kind }

// AddMember adds one more member to a stable group. Members that are told to revoke partitions do so only after release
// is closed, which keeps the rebalance from completing.
func (g *Group) AddMember(release <-chan struct{}) (*Rebalance, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	owned := map[history.Slot]struct{}{}
	for _, slots := range g.assigned {
		maps.Copy(owned, slots)
	}
	switch {
	case !g.Running():
		return nil, fmt.Errorf("group %s has no members that run", g.id)
	case len(owned) <= g.size:
		return nil, fmt.Errorf("group %s has %d members for %d assigned partitions, so a new member would get none: "+
			"start it with fewer members, or give the topic more partitions", g.id, g.size, len(owned))
	}
	if err := g.startMember(g.size); err != nil {
		return nil, err
	}
	g.size++
	g.rebalance = &Rebalance{group: g, partitions: len(owned), release: release}
	return g.rebalance, nil
}

// holdRevocation blocks a member that revokes partitions while a Rebalance is held.
func (g *Group) holdRevocation(ctx context.Context, topics map[string][]int32) {
	g.mu.Lock()
	r := g.rebalance
	if r == nil || len(topics) == 0 {
		g.mu.Unlock()
		return
	}
	r.revoking = true
	g.mu.Unlock()
	select {
	case <-r.release:
	case <-ctx.Done():
	}
}

// Revoking waits until a member has been told to revoke partitions.
func (r *Rebalance) Revoking(ctx context.Context) error {
	return r.group.await(ctx, func() string {
		if !r.revoking {
			return "no member was told to revoke a partition"
		}
		return ""
	})
}

// Stable waits until every partition has one owner again, and every member has a partition.
func (r *Rebalance) Stable(ctx context.Context) error {
	return r.group.Settled(ctx, r.partitions, 0, false)
}
