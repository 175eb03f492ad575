package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
)

const (
	lagInterval = 10 * time.Second
	// lagGroupsMax bounds the groups in the metrics: those with most to read.
	lagGroupsMax = 1000
)

// watchLag keeps the lag of the groups coordinated here.
func (c *Coordinator) watchLag() {
	tick := time.NewTicker(lagInterval)
	defer tick.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-tick.C:
			c.cfg.Metrics.Guard("group lag", func() { c.cfg.OnLag(c.lags(c.ctx)) })
			c.cfg.Metrics.Guard("group count", c.count)
		}
	}
}

func (c *Coordinator) count() {
	groups, err := c.ListGroups()
	if c.cfg.OnCount == nil || err != nil {
		return
	}
	counts := map[group.Kind]int{group.Classic: 0, group.Consumer: 0, group.Share: 0, group.Streams: 0}
	for _, g := range groups {
		counts[g.Kind]++
	}
	for kind, n := range counts {
		c.cfg.OnCount(kind, n)
	}
}

// lags is how many records each group has still to read. Groups of which that is not known
// are left out.
func (c *Coordinator) lags(ctx context.Context) map[string]int64 {
	var groups []group.Overview
	var positions []group.Position
	for _, m := range c.host.Partitions() {
		_ = read(m, func(s *group.State) error { // one that is loading is left out
			for _, id := range s.IDs() {
				if o := (group.Overview{Positions: s.Positions(id)}); len(o.Positions) > 0 {
					o.ID = id
					groups = append(groups, o)
					positions = append(positions, o.Positions...)
				}
			}
			return nil
		})
	}
	c.fillEnds(ctx, positions) // all at once: one question to each node
	type lag struct {
		id      string
		records int64
	}
	var found []lag
	for _, o := range groups {
		n := len(o.Positions)
		o.Positions, positions = positions[:n], positions[n:]
		if records, known := o.Lag(); known {
			found = append(found, lag{string(o.ID), records})
		}
	}
	slices.SortFunc(
		found,
		func(a, b lag) int { return cmp.Or(cmp.Compare(b.records, a.records), cmp.Compare(a.id, b.id)) },
	)
	out := map[string]int64{}
	for _, l := range found[:min(len(found), lagGroupsMax)] {
		out[l.id] = l.records
	}
	return out
}
