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
	"github.com/ister-mq/ister/broker/internal/statemachine"
)

var (
	listPositions = question[string, positionsHere]{Name: "groups.positions", Answer: (*Coordinator).positions}

	carryPositions = question[*group.CarryRequest, struct{}]{Name: "groups.carry", Answer: (*Coordinator).carry}
	carryShares    = question[*group.CarryRequest, struct{}]{
		Name: "groups.carry-shares", Answer: (*Coordinator).carryShared,
	}
)

// positionsHere is what the groups of one node have committed in a topic.
type positionsHere struct {
	Groups []group.TopicOffsets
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
			found, err := ask(ctx, c, node, listPositions, topic)
			if err == nil && !found.covers(led) {
				err = errUnavailable
			}
			mu.Lock()
			defer mu.Unlock()
			all, failed = slices.Concat(all, found.Groups, found.Shares), cmp.Or(failed, err)
		})
	}
	asked.Wait()
	return all, failed
}

// Carry gives a group positions in a standby topic, wherever it is coordinated. See group.State.Carry.
func (c *Coordinator) Carry(ctx context.Context, r *group.CarryRequest) error {
	node, err := c.GroupCoordinator(ctx, r.Group)
	if err != nil {
		return err
	}
	call := carryPositions
	if r.IsShare {
		call = carryShares
	}
	_, err = ask(ctx, c, node, call, r)
	return err
}

func (c *Coordinator) carry(ctx context.Context, r *group.CarryRequest) (struct{}, error) {
	return struct{}{}, wait(ctx, func(done func(error)) {
		answer := func(errs []error, err error) { done(cmp.Or(err, cmp.Or(errs...))) }
		c.each(r.Group, answer, func(s *group.State, now time.Time) ([]error, group.Output, error) {
			if isLate(c.cfg.Control.Image(), r) {
				return nil, group.Output{}, errUnavailable
			}
			return s.Carry(now, r)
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
