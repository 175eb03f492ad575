package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Peers are the other nodes.
type Peers = statemachine.Peers

// question is something that nodes ask each other about groups.
type question[Request, Response any] = statemachine.Question[*Coordinator, Request, Response]

var (
	listGroups  = question[statemachine.Led, []group.Listed]{Name: "groups.list", Answer: (*Coordinator).list}
	showGroup   = question[group.ID, group.Overview]{Name: "groups.show", Answer: (*Coordinator).show}
	commitFor   = question[*group.CommitRequest, struct{}]{Name: "groups.commit", Answer: (*Coordinator).commit}
	deleteGroup = question[group.ID, struct{}]{Name: "groups.delete", Answer: (*Coordinator).delete}
	findOffsets = question[[]dataapi.OffsetQuery, []model.Offset]{Name: "groups.offsets", Answer: (*Coordinator).offsets}
)

func (c *Coordinator) list(_ context.Context, led statemachine.Led) ([]group.Listed, error) {
	machines, err := c.host.FindAll(led)
	if err != nil {
		return nil, err
	}
	return groupsIn(machines)
}

// handle answers the other nodes.
func (c *Coordinator) handle(peers Peers) {
	on(c, peers, listGroups)
	on(c, peers, showGroup)
	on(c, peers, commitFor)
	on(c, peers, deleteGroup)
	on(c, peers, findOffsets)
	on(c, peers, listPositions)
	on(c, peers, carryPositions)
	on(c, peers, readShared)
	on(c, peers, keepShared)
	on(c, peers, startShared)
	on(c, peers, dropShared)
	on(c, peers, awaitTopic)
	on(c, peers, changeSession)
}

func on[Request, Response any](c *Coordinator, peers Peers, q question[Request, Response]) {
	statemachine.On(peers, c, q)
}

// ask has a node answer, which may be this one.
func ask[Request, Response any](ctx context.Context, c *Coordinator, id model.NodeID,
	q question[Request, Response], r Request) (Response, error) {
	return statemachine.Ask(ctx, c.cfg.Control, c.cfg.Peers, c, id, q, r)
}

// wait turns an answer that comes later into one that is waited for.
func wait(ctx context.Context, begin func(done func(error))) error {
	answer := make(chan error, 1)
	begin(func(err error) { answer <- err })
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Coordinator) commit(ctx context.Context, r *group.CommitRequest) (struct{}, error) {
	var partitions []model.Partition
	for _, one := range r.Offsets {
		if !one.TopicID.IsZero() {
			partitions = append(partitions, model.Partition{Topic: one.TopicID, Index: one.Partition})
		}
	}
	if err := c.awaitPartitions(ctx, partitions...); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, wait(ctx, func(done func(error)) {
		c.CommitOffsets(r, func(errs []error, err error) {
			for _, one := range errs {
				err = cmp.Or(err, one)
			}
			done(err)
		})
	})
}

func (c *Coordinator) delete(ctx context.Context, id group.ID) (struct{}, error) {
	return struct{}{}, wait(ctx, func(done func(error)) { c.DeleteGroup(id, done) })
}

func (c *Coordinator) show(_ context.Context, id group.ID) (group.Overview, error) {
	m, err := c.coordinated(id)
	if err != nil {
		return group.Overview{}, err
	}
	var o group.Overview
	err = read(m, func(s *group.State) (err error) {
		o, err = s.Overview(id)
		return err
	})
	o.Coordinator, _ = c.cfg.Control.Self()
	return o, err
}

// unknownOffset is the answer of a leader that gives none. It is not -1, which means
// that no record is as young as a time.
const unknownOffset model.Offset = -2

// offsets answers queries for partitions led here.
func (c *Coordinator) offsets(ctx context.Context, queries []dataapi.OffsetQuery) ([]model.Offset, error) {
	out := make([]model.Offset, len(queries))
	for i, a := range c.cfg.Log.ListOffsets(ctx, queries) {
		if out[i] = a.Offset; a.Err != nil {
			out[i] = unknownOffset
		}
	}
	return out, nil
}

// AllGroups lists the groups of the cluster, by id. One coordinator that does not answer
// makes it fail, since a list without its groups would be wrong.
func (c *Coordinator) AllGroups(ctx context.Context) ([]group.Listed, error) {
	all, err := statemachine.ListAll(ctx, c.cfg.Control, c.cfg.Peers, c, model.OffsetsTopic, listGroups)
	slices.SortFunc(all, func(a, b group.Listed) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return all, err
}

func noGroup(id group.ID) error {
	return refusal.New(refusal.GroupNotFound, refusal.OfGroup(id), fmt.Sprintf("no group has the id %q", id),
		"see `groups list` for the groups there are").Then(refusal.ListGroups)
}

// coordinatorOf is the node that coordinates a group that may exist.
func (c *Coordinator) coordinatorOf(ctx context.Context, id group.ID) (model.NodeID, error) {
	if c.cfg.Control.Image().Topic(model.OffsetsTopic) == nil {
		return model.NoNode, noGroup(id)
	}
	return c.GroupCoordinator(ctx, id)
}

// Overview describes a group wherever it is coordinated, with what it has still to read.
func (c *Coordinator) Overview(ctx context.Context, id group.ID) (group.Overview, error) {
	node, err := c.coordinatorOf(ctx, id)
	if err != nil {
		return group.Overview{}, err
	}
	o, err := ask(ctx, c, node, showGroup, id)
	if refusal.Is(err, refusal.GroupNotFound) {
		err = noGroup(id)
	}
	if err != nil {
		return o, err
	}
	return c.withBounds(ctx, o)[0], nil
}

// find asks the leaders of partitions for an offset by time, once for each partition however often it is listed. The
// answer may be unknownOffset, or -1 for a time after the last record.
func (c *Coordinator) find(ctx context.Context, positions []group.TopicPartition, timestamp int64) []model.Offset {
	im := c.cfg.Control.Image()
	out := make([]model.Offset, len(positions))
	byLeader := map[model.NodeID][]int{}
	queries := make([]dataapi.OffsetQuery, len(positions))
	first := map[group.TopicPartition]int{}
	for i, at := range positions {
		if _, isAsked := first[at]; isAsked {
			continue
		}
		first[at], out[i] = i, unknownOffset
		if p := partitionNamed(im, at); p != nil && p.Leader != model.NoNode {
			queries[i] = dataapi.OffsetQuery{ID: p.ID, Timestamp: timestamp, LeaderEpoch: model.NoEpoch}
			byLeader[p.Leader] = append(byLeader[p.Leader], i)
		}
	}
	var asked sync.WaitGroup
	for leader, indexes := range byLeader {
		asked.Go(func() {
			mine := xslices.Map(indexes, func(i int) dataapi.OffsetQuery { return queries[i] })
			answers, err := ask(ctx, c, leader, findOffsets, mine)
			if err != nil || len(answers) != len(indexes) {
				return
			}
			for j, i := range indexes {
				out[i] = answers[j]
			}
		})
	}
	asked.Wait()
	for i, at := range positions {
		out[i] = out[first[at]]
	}
	return out
}

func partitionNamed(im *metadata.Image, at group.TopicPartition) *metadata.Partition {
	t := im.TopicByKafkaName(at.Topic)
	if t == nil || at.Partition < 0 || int(at.Partition) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[at.Partition]
}

// Remove deletes a group without members, wherever it is coordinated.
func (c *Coordinator) Remove(ctx context.Context, id group.ID, dryRun bool) error {
	o, err := c.Overview(ctx, id)
	if err != nil {
		return err
	}
	if err := isIdle(o); err != nil || dryRun {
		return err
	}
	_, err = ask(ctx, c, o.Coordinator, deleteGroup, id)
	return err
}

func isIdle(o group.Overview) error {
	if o.Phase == group.Empty {
		return nil
	}
	return refusal.New(refusal.GroupNotEmpty, refusal.OfGroup(o.ID),
		fmt.Sprintf("group %q has %d members", o.ID, len(o.Members)),
		"stop its clients first; `groups describe` shows them").Then(refusal.ShowGroup)
}

// ResetOffsets has a group without members go on elsewhere. It returns every position that
// changes.
func (c *Coordinator) ResetOffsets(ctx context.Context, r group.Reset) ([]group.Changed, error) {
	o, err := c.Overview(ctx, r.Group)
	if err != nil {
		return nil, err
	}
	im := c.cfg.Control.Image()
	changes, err := stillToReset(im, o, r)
	if err != nil || r.IsResumed && len(changes) == 0 { // Its members may be back.
		return nil, err
	}
	if err := isIdle(o); err != nil {
		return nil, err
	}
	if r.Planned == nil {
		if changes, err = c.selected(im, o, r); err != nil {
			return nil, err
		}
		err = c.aim(ctx, r, changes)
	}
	if err != nil || r.DryRun || len(changes) == 0 {
		return changes, err
	}
	if o.Kind == group.Share {
		return changes, c.resetShare(ctx, o, im, changes)
	}
	commit := group.CommitRequest{Caller: group.Caller{Group: r.Group, Generation: group.NoGeneration}}
	for _, ch := range changes {
		commit.Offsets = append(commit.Offsets, group.Commit{TopicPartition: ch.TopicPartition, Offset: group.Offset{
			Offset: ch.To, LeaderEpoch: model.NoEpoch, TopicID: ch.TopicID,
		}})
	}
	_, err = ask(ctx, c, o.Coordinator, commitFor, &commit)
	return changes, err
}

// stillToReset is the part of a planned reset that is left to do.
func stillToReset(im *metadata.Image, o group.Overview, r group.Reset) (left []group.Changed, _ error) {
	committed := map[group.TopicPartition]model.Offset{}
	for _, p := range o.Positions {
		if p.Committed != nil {
			committed[p.TopicPartition] = p.Committed.Offset
		}
	}
	for _, ch := range r.Planned {
		now, isCommitted := committed[ch.TopicPartition]
		isUnchanged := isCommitted == (ch.From != nil) && (!isCommitted || now == *ch.From)
		switch p := partitionNamed(im, ch.TopicPartition); {
		case p == nil:
		case p.ID.Topic != ch.TopicID:
			return nil, refusal.New(refusal.StaleRevision, refusal.OfGroup(o.ID),
				fmt.Sprintf("topic %s was deleted and created again since the reset began", ch.Topic),
				"see `groups describe`, and reset again if you mean the new topic")
		case r.IsResumed && isCommitted && now == ch.To:
		case r.IsResumed && !isUnchanged:
			return nil, refusal.New(refusal.StaleRevision, refusal.OfGroup(o.ID),
				fmt.Sprintf("the group has moved in %s/%d since the reset began", ch.Topic, ch.Partition),
				"see `groups describe`")
		default:
			left = append(left, ch)
		}
	}
	return left, nil
}

// selected lists the positions that a reset is about.
func (c *Coordinator) selected(im *metadata.Image, o group.Overview, r group.Reset) ([]group.Changed, error) {
	from := map[group.TopicPartition]*model.Offset{}
	var out []group.Changed
	for _, p := range o.Positions {
		if p.Committed == nil || partitionNamed(im, p.TopicPartition) == nil {
			continue
		}
		from[p.TopicPartition] = &p.Committed.Offset
		if len(r.Topics) == 0 {
			out = append(out, group.Changed{TopicPartition: p.TopicPartition, From: from[p.TopicPartition]})
		}
	}
	for _, name := range r.Topics {
		t := im.TopicByKafkaName(name)
		if t == nil {
			return nil, refusal.New(refusal.TopicNotFound, name, fmt.Sprintf("no topic has the name %s", name),
				"see `topics list` for the topics there are").Then(refusal.ListTopics)
		}
		for _, p := range t.Partitions {
			if only := r.Partitions[name]; only != nil && !slices.Contains(only, p.ID.Index) {
				continue
			}
			at := group.TopicPartition{Topic: name, Partition: p.ID.Index}
			out = append(out, group.Changed{TopicPartition: at, From: from[at]})
		}
	}
	for i, ch := range out {
		out[i].TopicID = partitionNamed(im, ch.TopicPartition).ID.Topic
	}
	return out, nil
}

// shifted is from + by, or the nearest offset where that would overflow.
func shifted(from model.Offset, by int64) model.Offset {
	to := from + model.Offset(by)
	switch {
	case by > 0 && to < from:
		return math.MaxInt64
	case by < 0 && to > from:
		return 0
	}
	return to
}

// aim fills where each position goes: within what its partition holds.
func (c *Coordinator) aim(ctx context.Context, r group.Reset, changes []group.Changed) error {
	positions := xslices.Map(changes, func(ch group.Changed) group.TopicPartition { return ch.TopicPartition })
	starts, ends := c.find(ctx, positions, dataapi.TimestampEarliest), c.find(ctx, positions, dataapi.TimestampLatest)
	times := ends
	if r.To == group.ResetToTime {
		times = c.find(ctx, positions, r.Value)
	}
	for i := range changes {
		ch := &changes[i]
		if starts[i] < 0 || ends[i] < 0 || times[i] == unknownOffset {
			return refusal.New(refusal.CoordinatorUnavailable, fmt.Sprintf("%s/%d", ch.Topic, ch.Partition),
				"the leader of the partition does not answer; nothing was changed", "retry")
		}
		switch r.To {
		case group.ResetToEarliest:
			ch.To = starts[i]
		case group.ResetToLatest:
			ch.To = ends[i]
		case group.ResetToOffset:
			ch.To = model.Offset(r.Value)
		case group.ResetToTime:
			if ch.To = times[i]; ch.To < 0 { // nothing is as young
				ch.To = ends[i]
			}
		case group.ResetByShift:
			if ch.From == nil {
				return refusal.New(refusal.InvalidArgument, "shift",
					fmt.Sprintf("the group committed nothing for partition %d of %s", ch.Partition, ch.Topic),
					"reset to earliest, latest, an offset or a time")
			}
			ch.To = shifted(*ch.From, r.Value)
		}
		ch.To = max(starts[i], min(ch.To, ends[i]))
	}
	return nil
}
