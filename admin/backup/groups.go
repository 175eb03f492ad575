package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/text"
)

const shareGroupType = "share"

// groups looks up where every consumer group and share group is in the topics, and counts the groups that the caller may
// not see. The admin API lists them, because it fails where Kafka's list would lack those of a coordinator that is away.
func (o Options) groups(ctx context.Context, c *cluster, topics []Topic) (_ []Group, hidden int, _ error) {
	listed, err := o.Admin.Groups.ListGroups(ctx, &adminv1.ListGroupsRequest{})
	if err != nil {
		return nil, 0, fmt.Errorf("list consumer groups: %w", err)
	}
	var consumers, sharers []string
	for _, g := range listed.GetGroups() {
		if g.GetType() == shareGroupType {
			sharers = append(sharers, text.Decode(g.GetGroupId()))
		} else {
			consumers = append(consumers, text.Decode(g.GetGroupId()))
		}
	}
	groups, err := c.positions(ctx, consumers, sharers)
	return within(groups, topics), int(listed.GetHidden()), err
}

// positions looks up where groups are, in the order of their names.
func (c *cluster) positions(ctx context.Context, consumers, sharers []string) ([]Group, error) {
	out, err := c.shareGroups(ctx, sharers)
	if err != nil {
		return nil, err
	}
	for name, answer := range c.admin.FetchManyOffsets(ctx, consumers...) {
		if errors.Is(answer.Err, kerr.GroupIDNotFound) {
			continue // It was deleted since the groups were listed.
		}
		if answer.Err != nil {
			return nil, fmt.Errorf("offsets of group %s: %w", text.Show(name), answer.Err)
		}
		g := Group{Name: name}
		for _, o := range answer.Fetched.Sorted() {
			if o.Err != nil {
				return nil, fmt.Errorf("offset of group %s in %s, partition %d: %w", text.Show(name), o.Topic, o.Partition, o.Err)
			}
			if o.At >= 0 {
				g.Offsets = append(g.Offsets, Position{o.Topic, o.Partition, o.At, o.Metadata})
			}
		}
		out = append(out, g)
	}
	slices.SortFunc(out, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

func (c *cluster) shareGroups(ctx context.Context, names []string) ([]Group, error) {
	if len(names) == 0 {
		return nil, nil
	}
	answers, err := c.admin.DescribeShareGroupOffsets(ctx, names...)
	for name, answer := range answers {
		if errors.Is(answer.Err, kerr.GroupIDNotFound) {
			delete(answers, name)
		}
	}
	if err := errors.Join(err, answers.Error()); err != nil {
		return nil, fmt.Errorf("offsets of share groups: %w", err)
	}
	var out []Group
	for _, answer := range answers.Sorted() {
		g := Group{Name: answer.Group, Share: true}
		for _, o := range answer.Offsets.Sorted() {
			if o.Err != nil {
				return nil, fmt.Errorf("offset of group %s in %s, partition %d: %w", text.Show(g.Name), o.Topic, o.Partition, o.Err)
			}
			if o.StartOffset >= 0 {
				g.Offsets = append(g.Offsets, Position{Topic: o.Topic, Partition: o.Partition, Offset: o.StartOffset})
			}
		}
		out = append(out, g)
	}
	return out, nil
}

// within returns the groups that have positions in the topics, with only those positions.
func within(groups []Group, topics []Topic) []Group {
	partitions := partitionsByName(topics)
	var out []Group
	for _, g := range groups {
		g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(p Position) bool {
			return int(p.Partition) >= len(partitions[p.Topic])
		})
		if len(g.Offsets) > 0 {
			out = append(out, g)
		}
	}
	return out
}

func partitionsByName(topics []Topic) map[string][]Partition {
	out := map[string][]Partition{}
	for _, t := range topics {
		out[t.KafkaName] = t.Partitions
	}
	return out
}

// commit puts groups where they were. All of their positions must be within the topics.
func (c *cluster) commit(ctx context.Context, groups []Group, topics []Topic) error {
	partitions := partitionsByName(topics)
	var todo []func(context.Context) error
	for _, g := range groups {
		var offsets kadm.Offsets
		for _, p := range g.Offsets {
			at := min(p.Offset, partitions[p.Topic][p.Partition].End) // A group beyond the end would skip new records.
			offsets.Add(kadm.Offset{Topic: p.Topic, Partition: p.Partition, At: at, LeaderEpoch: -1, Metadata: p.Note})
		}
		todo = append(todo, func(ctx context.Context) error {
			switch err := c.setOffsets(ctx, g, offsets); {
			case ctx.Err() != nil:
				return context.Cause(ctx)
			case err != nil:
				return fmt.Errorf("restore the offsets of group %s: %w", text.Show(g.Name), err)
			}
			return nil
		})
	}
	return together(ctx, requestsAtOnce, todo)
}

func (c *cluster) setOffsets(ctx context.Context, g Group, offsets kadm.Offsets) error {
	return retry(ctx, func(ctx context.Context) error {
		if g.Share {
			// franz-go keeps a coordinator that has moved when it hears of that from AlterShareGroupOffsets, and would ask
			// it for ever. It looks for the new one when it hears of it here.
			_, _ = c.admin.DescribeShareGroups(ctx, g.Name)
			answers, err := c.admin.AlterShareGroupOffsets(ctx, g.Name, offsets)
			return errors.Join(err, answers.Error())
		}
		answers, err := c.admin.CommitOffsets(ctx, g.Name, offsets)
		return errors.Join(err, answers.Error())
	})
}
