package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/sleep"
)

const (
	lagInterval = 10 * time.Second
	// lagGroupsMax bounds the groups in the metrics: those with most to read.
	lagGroupsMax = 1000
)

// watchLag keeps the lag of the groups coordinated here.
func (c *Coordinator) watchLag() {
	for range sleep.Every(c.ctx, lagInterval) {
		c.cfg.Metrics.Guard("group lag", func() { c.cfg.OnLag(c.lags(c.ctx)) })
		c.cfg.Metrics.Guard("group count", c.count)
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
	im := c.cfg.Control.Image()
	for _, m := range c.host.Partitions() {
		_ = read(m, func(s *group.State) error { // one that is loading is left out
			for _, id := range s.IDs() {
				if o, err := s.Overview(id); err == nil && len(o.Positions) > 0 {
					groups = append(groups, o)
				}
			}
			return nil
		})
	}
	for i := range groups {
		addUnread(im, &groups[i])
		positions = append(positions, groups[i].Positions...)
	}
	c.fillBounds(ctx, positions) // for all groups at once, so that each node is asked at most twice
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

// addUnread completes a group's positions with every partition of the topics that it reads, and marks those without
// a commit as unread. The broker does not know a consumer's auto.offset.reset, so it assumes earliest, which never
// hides a backlog. A share group has that setting in the cluster.
func addUnread(im *metadata.Image, o *group.Overview) {
	if o.Kind == group.Share && im.Groups[string(o.ID)][metadata.KeyShareReset] != metadata.ResetEarliest {
		return
	}
	listed, topics := map[group.TopicPartition]bool{}, map[string]*metadata.Topic{}
	for i := range o.Positions {
		p := &o.Positions[i]
		p.Unread = p.Committed == nil && partitionNamed(im, p.TopicPartition) != nil
		listed[p.TopicPartition] = true
		if t := im.TopicByKafkaName(p.Topic); t != nil {
			topics[p.Topic] = t
		}
	}
	for name, t := range topics {
		for _, p := range t.Partitions {
			if at := (group.TopicPartition{Topic: name, Partition: p.ID.Index}); !listed[at] {
				o.Positions = append(o.Positions, group.Position{TopicPartition: at, Unread: true})
			}
		}
	}
	slices.SortFunc(o.Positions, func(a, b group.Position) int { return a.Compare(b.TopicPartition) })
}

// fillBounds asks the leaders for the high watermarks, and for the log start offsets of unread partitions.
func (c *Coordinator) fillBounds(ctx context.Context, positions []group.Position) {
	var all, unreadAt []group.TopicPartition
	var unread []*group.Position
	for i, p := range positions {
		all = append(all, p.TopicPartition)
		if p.Unread {
			unread, unreadAt = append(unread, &positions[i]), append(unreadAt, p.TopicPartition)
		}
	}
	for i, start := range c.find(ctx, unreadAt, dataapi.TimestampEarliest) {
		if start >= 0 {
			unread[i].Start = &start
		}
	}
	for i, end := range c.find(ctx, all, dataapi.TimestampLatest) {
		if end >= 0 {
			positions[i].End = &end
		}
	}
}
