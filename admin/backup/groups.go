package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// groups looks up where every consumer group and share group is in the topics.
func (c *cluster) groups(ctx context.Context, topics []Topic) ([]Group, error) {
	listed, err := c.admin.ListGroups(ctx)
	if err != nil {
		return nil, fmt.Errorf("list consumer groups: %w", err)
	}
	var consumers, sharers []string
	for _, g := range listed.Sorted() {
		if g.GroupType == "share" {
			sharers = append(sharers, g.Group)
		} else {
			consumers = append(consumers, g.Group)
		}
	}
	out, err := c.shareGroups(ctx, sharers)
	if err != nil {
		return nil, err
	}
	for name, answer := range c.admin.FetchManyOffsets(ctx, consumers...) {
		if answer.Err != nil {
			return nil, fmt.Errorf("offsets of group %s: %w", name, answer.Err)
		}
		g := Group{Name: name}
		for _, o := range answer.Fetched.Sorted() {
			if o.Err == nil && o.At >= 0 {
				g.Offsets = append(g.Offsets, Position{o.Topic, o.Partition, o.At, o.Metadata})
			}
		}
		out = append(out, g)
	}
	slices.SortFunc(out, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	return within(out, topics), nil
}

func (c *cluster) shareGroups(ctx context.Context, names []string) ([]Group, error) {
	if len(names) == 0 {
		return nil, nil
	}
	answers, err := c.admin.DescribeShareGroupOffsets(ctx, names...)
	if err := errors.Join(err, answers.Error()); err != nil {
		return nil, fmt.Errorf("offsets of share groups: %w", err)
	}
	var out []Group
	for _, answer := range answers.Sorted() {
		g := Group{Name: answer.Group, Share: true}
		for _, o := range answer.Offsets.Sorted() {
			if o.Err == nil && o.StartOffset >= 0 {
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

// busy names those of the groups that have members.
func (c *cluster) busy(ctx context.Context, groups []Group) ([]string, error) {
	listed, err := c.admin.ListGroups(ctx)
	if err != nil {
		return nil, fmt.Errorf("list consumer groups: %w", err)
	}
	var out []string
	for _, g := range groups {
		if live, ok := listed[g.Name]; ok && live.State != "Empty" {
			out = append(out, g.Name)
		}
	}
	return out, nil
}

// commit puts groups where they were, and names those that were left alone because they have members. All of their
// positions must be within the topics.
func (c *cluster) commit(ctx context.Context, groups []Group, topics []Topic) (busy []string, err error) {
	partitions := partitionsByName(topics)
	for _, g := range groups {
		var offsets kadm.Offsets
		for _, p := range g.Offsets {
			at := min(p.Offset, partitions[p.Topic][p.Partition].End) // A group beyond the end would skip new records.
			offsets.Add(kadm.Offset{Topic: p.Topic, Partition: p.Partition, At: at, LeaderEpoch: -1, Metadata: p.Note})
		}
		switch err := c.setOffsets(ctx, g, offsets); {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.NonEmptyGroup):
			busy = append(busy, g.Name)
		case err != nil:
			return nil, fmt.Errorf("restore the offsets of group %s: %w", g.Name, err)
		}
	}
	return busy, nil
}

func (c *cluster) setOffsets(ctx context.Context, g Group, offsets kadm.Offsets) error {
	return retry(ctx, func(ctx context.Context) error {
		if g.Share {
			answers, err := c.admin.AlterShareGroupOffsets(ctx, g.Name, offsets)
			return errors.Join(err, answers.Error())
		}
		answers, err := c.admin.CommitOffsets(ctx, g.Name, offsets)
		return errors.Join(err, answers.Error())
	})
}
