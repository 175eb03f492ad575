package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/statemachine"
)

var (
	listPositions = question[string, positionsHere]{Name: "groups.positions", Answer: (*Coordinator).positions}

	carryPositions = question[*group.CarryRequest, struct{}]{Name: "groups.carry", Answer: (*Coordinator).carry}
	// Share groups have their own call, because an older build would turn a share group into a consumer group.
	carryShares = question[*group.CarryRequest, struct{}]{
		Name: "groups.carry-shares", Answer: (*Coordinator).carryShared,
	}
)

// positionsHere is what the groups of one node have committed in a topic.
type positionsHere struct {
	Groups []group.TopicOffsets
	// Shares are separate from Groups for the same reason: older builds would take them for consumer groups.
	Shares []group.TopicOffsets `json:",omitempty"`
	// Partitions is how many partitions of the internal topic were looked at. Right after an election a node may not
	// know every partition that it leads.
	Partitions int
	// Indexes says which they are. Releases up to 0.5.0 send only their number.
	Indexes []int32 `json:",omitempty"`
}

// covers reports whether the partitions that were looked at are those that the node is taken to lead.
func (h positionsHere) covers(led statemachine.Led) bool {
	isOther := func(index int32) bool { return !slices.Contains(led.Partitions, index) }
	return h.Partitions == len(led.Partitions) && !slices.ContainsFunc(h.Indexes, isOther)
}

func (c *Coordinator) positions(_ context.Context, topic string) (positionsHere, error) {
	var out positionsHere
	for _, hosted := range c.host.Partitions() {
		m, err := c.host.FindAt(hosted.ID().Index) // The machine may be of an epoch that is over.
		if err != nil {
			continue
		}
		err = read(m, func(s *group.State) error {
			out.Groups = append(out.Groups, s.OffsetsIn(topic)...)
			out.Shares = append(out.Shares, s.SharesIn(topic)...)
			return nil
		})
		if err == nil {
			out.Indexes = append(out.Indexes, m.ID().Index)
		}
	}
	out.Partitions = len(out.Indexes)
	return out, nil
}

// OffsetsIn lists what all groups of the cluster have committed in a topic. With an error the list lacks the groups of
// coordinators that did not answer.
func (c *Coordinator) OffsetsIn(ctx context.Context, topic string) ([]group.TopicOffsets, error) {
	internal := c.cfg.Control.Image().Topic(model.OffsetsTopic)
	if internal == nil {
		return nil, nil
	}
	var all []group.TopicOffsets
	var failed error
	var mu sync.Mutex // guards both
	var asked sync.WaitGroup
	for node, led := range statemachine.LedBy(internal) {
		asked.Go(func() {
			var found positionsHere
			var err error
			if c.isOlderBuild(node) {
				found.Groups, err = c.offsetsOneByOne(ctx, node, topic)
			} else {
				found, err = ask(ctx, c, node, listPositions, topic)
				if err == nil && !found.covers(led) {
					err = errUnavailable
				}
			}
			mu.Lock()
			defer mu.Unlock()
			all, failed = slices.Concat(all, found.Groups, found.Shares), cmp.Or(failed, err)
		})
	}
	asked.Wait()
	return all, failed
}

// isOlderBuild reports that a node does not know the calls of this file, which came with Level3.
func (c *Coordinator) isOlderBuild(node model.NodeID) bool {
	n := c.cfg.Control.Image().Nodes[node]
	return n != nil && !n.Levels.Read(metadata.Level3)
}

// offsetsOneByOne asks a node for each group's offsets separately, with calls that every build understands.
func (c *Coordinator) offsetsOneByOne(ctx context.Context, node model.NodeID, topic string) (
	[]group.TopicOffsets, error,
) {
	listed, err := ask(ctx, c, node, listGroups, statemachine.Led{})
	if err != nil {
		return nil, err
	}
	var out []group.TopicOffsets
	for _, g := range listed {
		o, err := ask(ctx, c, node, showGroup, g.ID)
		if refusal.Is(err, refusal.GroupNotFound) || g.Kind == group.Share {
			continue
		}
		if err != nil {
			return out, err
		}
		one := group.TopicOffsets{Group: g.ID}
		for _, p := range o.Positions {
			if p.Topic == topic && p.Committed != nil {
				one.Offsets = append(one.Offsets, group.Commit{TopicPartition: p.TopicPartition, Offset: *p.Committed})
			}
		}
		if len(one.Offsets) > 0 {
			out = append(out, one)
		}
	}
	return out, nil
}

// Carry gives a group positions in a standby topic, wherever it is coordinated. See group.State.Carry.
func (c *Coordinator) Carry(ctx context.Context, r *group.CarryRequest) error {
	node, err := c.GroupCoordinator(ctx, r.Group)
	if err != nil {
		return err
	}
	if r.IsShare {
		if n := c.cfg.Control.Image().Nodes[node]; n != nil && n.Levels.Read(metadata.Level4) {
			_, err = ask(ctx, c, node, carryShares, r)
		}
		return err
	}
	if !c.isOlderBuild(node) {
		_, err = ask(ctx, c, node, carryPositions, r)
		return err
	}
	// An older build takes positions only for a group without members.
	commit := group.CommitRequest{Caller: group.Caller{Group: r.Group, Generation: group.NoGeneration}}
	for _, one := range r.Offsets {
		commit.Offsets = append(commit.Offsets, one.Commit)
	}
	_, err = ask(ctx, c, node, commitFor, &commit)
	return err
}

func (c *Coordinator) carry(ctx context.Context, r *group.CarryRequest) (struct{}, error) {
	return struct{}{}, wait(ctx, func(done func(error)) {
		answer := func(errs []error, err error) { done(cmp.Or(err, cmp.Or(errs...))) }
		c.each(r.Group, answer, func(s *group.State, now time.Time) ([]error, group.Output, error) {
			im := c.cfg.Control.Image()
			if isLate(im, r) {
				return nil, group.Output{}, errUnavailable
			}
			return s.Carry(now, &group.CarryRequest{
				Group: r.Group, Offsets: r.Offsets, LogsOrigin: im.Level >= metadata.Level4,
			})
		})
	})
}

func (c *Coordinator) carryShared(ctx context.Context, r *group.CarryRequest) (struct{}, error) {
	return struct{}{}, c.change(ctx, r.Group, func(s *group.State, now time.Time) (group.Output, error) {
		if isLate(c.cfg.Control.Image(), r) {
			return group.Output{}, errUnavailable
		}
		return s.CarryShares(now, r)
	})
}

// isLate reports whether a request arrives after the standby's promotion. From then on, only the topic's own consumers
// set offsets.
func isLate(im *metadata.Image, r *group.CarryRequest) bool {
	return slices.ContainsFunc(r.Offsets, func(one group.Carried) bool {
		t := im.Topics.Get(one.TopicID)
		return t == nil || t.Follows == nil
	})
}

// ListOffsetsAt asks a node for offsets of partitions that it leads; -1 is unknown.
func (c *Coordinator) ListOffsetsAt(ctx context.Context, node model.NodeID, queries []dataapi.OffsetQuery) (
	[]model.Offset, error,
) {
	answers, err := ask(ctx, c, node, findOffsets, queries)
	if err == nil && len(answers) != len(queries) {
		return nil, errors.New("the node did not answer for every partition")
	}
	return answers, err
}
