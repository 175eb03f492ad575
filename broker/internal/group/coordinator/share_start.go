package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/share"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// beginTimeout is how long a share group that begins in a topic waits for the leaders' offsets. It covers a
	// failover, and still leaves the waiting request time to commit.
	beginTimeout = 1500 * time.Millisecond
	beginPause   = 50 * time.Millisecond
)

var awaitTopic = question[awaited, struct{}]{Name: "groups.await-topic", Answer: (*Coordinator).awaitTopic}

type awaited struct {
	Group group.ID `json:"group"`
	Topic string   `json:"topic"`
}

// AwaitTopic makes a share group begin at the first record of a topic that does not exist yet, for consumers that never
// join the group. It creates the group if need be.
func (c *Coordinator) AwaitTopic(ctx context.Context, id group.ID, topic string) error {
	node, err := c.GroupCoordinator(ctx, id)
	if err == nil {
		_, err = ask(ctx, c, node, awaitTopic, awaited{id, topic})
	}
	return err
}

func (c *Coordinator) awaitTopic(ctx context.Context, r awaited) (struct{}, error) {
	return struct{}{}, c.change(ctx, r.Group, func(s *group.State, now time.Time) (group.Output, error) {
		return s.AwaitTopic(now, r.Group, r.Topic)
	})
}

// beginShared gives a group a start offset in every partition of the topic that a leader asks about, unless the group
// already has them.
func (c *Coordinator) beginShared(ctx context.Context, r *group.ShareRequest) error {
	m, err := c.coordinated(r.Group)
	if err != nil {
		return err
	}
	var topic group.Topic
	var isNeeded bool
	err = read(m, func(s *group.State) (err error) {
		topic, isNeeded, err = s.NeedsBeginning(r.Group, r.Partition.Topic)
		return err
	})
	if err != nil || !isNeeded {
		return err
	}
	b := group.ShareBeginning{Group: r.Group, Topic: topic.ID}
	b.Starts, b.From = c.findStarts(ctx, topic, r.Reset)
	return c.change(ctx, r.Group, func(s *group.State, now time.Time) (group.Output, error) {
		return s.BeginShares(now, b)
	})
}

// findStarts asks the leaders for the offsets that a value of share.auto.offset.reset points to. from is the time that
// the value stands for.
func (c *Coordinator) findStarts(ctx context.Context, t group.Topic, reset string) (starts []model.Offset, from int64) {
	ctx, cancel := context.WithTimeout(ctx, beginTimeout)
	defer cancel()
	age, isAge := metadata.ResetAge(reset)
	from = max(1, time.Now().Add(-age).UnixMilli())
	starts = slices.Repeat([]model.Offset{share.NoStart}, int(t.Partitions))
	for {
		var open []group.TopicPartition
		for index, start := range starts {
			if start == share.NoStart {
				open = append(open, group.TopicPartition{Topic: t.Name, Partition: int32(index)})
			}
		}
		var found []model.Offset
		switch {
		case reset == metadata.ResetEarliest:
			found = c.findEarliest(ctx, open)
		case isAge:
			found = c.findSince(ctx, open, from)
		default:
			found = c.find(ctx, open, dataapi.TimestampLatest)
		}
		for i, at := range open {
			starts[at.Partition] = max(found[i], share.NoStart)
		}
		if !slices.Contains(starts, share.NoStart) || sleep.For(ctx, beginPause) != nil {
			return starts, from
		}
	}
}

// findEarliest returns the log start offsets. It returns 0 for a leader that does not answer; that leader later raises
// the 0 to its log start offset.
func (c *Coordinator) findEarliest(ctx context.Context, partitions []group.TopicPartition) []model.Offset {
	found := c.find(ctx, partitions, dataapi.TimestampEarliest)
	for i := range found {
		found[i] = max(found[i], 0)
	}
	return found
}

// findSince returns each partition's first offset at or after a time, or its log end if it has no record that recent.
// The ends are read first, or a record that is written between the two requests would be skipped.
func (c *Coordinator) findSince(ctx context.Context, partitions []group.TopicPartition, from int64) []model.Offset {
	ends := c.find(ctx, partitions, dataapi.TimestampLatest)
	found := c.find(ctx, partitions, from)
	for i := range found {
		if found[i] < 0 && found[i] != unknownOffset {
			found[i] = ends[i]
		}
	}
	return found
}
