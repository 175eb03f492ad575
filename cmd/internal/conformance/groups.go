package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/internal/sleep"
	"github.com/ister-mq/ister/internal/xslices"
)

// lookEvery is how often members are asked what they were given.
const lookEvery = 100 * time.Millisecond

// crew is a group of members of one client that read the trial's topic.
type crew struct {
	*trial
	kind    string
	members []string
	last    map[string]answer // of each member
	got     map[string]int    // deliveries of each value
	final   map[string]bool   // values whose commit was acknowledged: they must not come again
	again   error             // one that did
}

func (t *trial) crew(kind string) *crew {
	return &crew{trial: t, kind: kind, last: map[string]answer{}, got: map[string]int{}, final: map[string]bool{}}
}

func (c *crew) join(ctx context.Context, member, instance string) error {
	name := c.topic + "/" + member
	_, err := c.ask(ctx, request{Do: "join", Member: name, Group: c.topic, Topic: c.topic, Kind: c.kind, Instance: instance})
	if err == nil {
		c.members = append(c.members, member)
	}
	return err
}

func (c *crew) leave(ctx context.Context, member string) error {
	c.members = slices.DeleteFunc(c.members, func(m string) bool { return m == member })
	delete(c.last, member)
	_, err := c.ask(ctx, request{Do: "leave", Member: c.topic + "/" + member})
	return err
}

// until looks at all members, until there is nothing to wait for.
func (c *crew) until(ctx context.Context, waitingFor func() string) error {
	missing := "the members have told nothing yet"
	for {
		for _, m := range c.members {
			got, err := c.ask(ctx, request{Do: "look", Member: c.topic + "/" + m})
			if ctx.Err() != nil {
				return fmt.Errorf("still waiting: %s", missing)
			}
			if err != nil {
				return fmt.Errorf("member %s: %w", m, err)
			}
			c.last[m] = got
			for _, r := range got.Records {
				value := string(r.Value)
				c.got[value]++
				if c.final[value] {
					c.again = fmt.Errorf("member %s was given offset %d of partition %d again, after its commit", m, r.Offset, r.Partition)
				}
			}
		}
		if c.again != nil {
			return c.again
		}
		missing = waitingFor()
		if missing == "" {
			return nil
		}
		if sleep.For(ctx, lookEvery) != nil {
			return fmt.Errorf("still waiting: %s", missing)
		}
	}
}

// owns waits until each member reads so many partitions.
func (c *crew) owns(ctx context.Context, each int) error {
	return c.until(ctx, func() string {
		for _, m := range c.members {
			if n := len(c.last[m].Partitions); n != each {
				return fmt.Sprintf("member %s of %d reads %d partitions, want %d", m, len(c.members), n, each)
			}
		}
		return ""
	})
}

// read has records written, and waits until the members were given all of them.
func (c *crew) read(ctx context.Context, records []record) error {
	if err := c.write(ctx, records); err != nil {
		return err
	}
	return c.until(ctx, func() string {
		missing := xslices.Count(records, func(r record) bool { return c.got[string(r.Value)] == 0 })
		if missing == 0 {
			return ""
		}
		return fmt.Sprintf("%d of %d records were given to nobody", missing, len(records))
	})
}

// commit has all members commit, and waits until the group stands behind everything that
// was read. From then on nothing of it may come again.
func (c *crew) commit(ctx context.Context) error {
	for _, m := range c.members {
		if _, err := c.ask(ctx, request{Do: "commit", Member: c.topic + "/" + m}); err != nil {
			return fmt.Errorf("member %s: %w", m, err)
		}
	}
	ends, err := c.admin.ListEndOffsets(ctx, c.topic)
	if err != nil {
		return err
	}
	err = c.until(ctx, func() string {
		committed, err := c.admin.FetchOffsets(ctx, c.topic)
		if err != nil {
			return err.Error()
		}
		for _, end := range ends[c.topic] {
			if at, _ := committed.Lookup(c.topic, end.Partition); end.Offset > 0 && at.At != end.Offset {
				return fmt.Sprintf("partition %d is committed to %d of %d", end.Partition, at.At, end.Offset)
			}
		}
		return ""
	})
	for value := range c.got {
		c.final[value] = true
	}
	return err
}

func commits(ctx context.Context, t *trial) error {
	c := t.crew("eager")
	if err := c.join(ctx, "first", ""); err != nil {
		return err
	}
	if err := c.read(ctx, spread(values("before", 20), 2)); err != nil {
		return err
	}
	if err := c.commit(ctx); err != nil {
		return err
	}
	if err := c.leave(ctx, "first"); err != nil {
		return err
	}
	if err := c.join(ctx, "second", ""); err != nil {
		return err
	}
	return c.read(ctx, spread(values("after", 20), 2))
}

// shared has two members share four partitions, until one leaves.
func shared(kind string) func(context.Context, *trial) error {
	return func(ctx context.Context, t *trial) error {
		c := t.crew(kind)
		steps := []func() error{
			func() error { return c.join(ctx, "first", "") },
			func() error { return c.owns(ctx, 4) },
			func() error { return c.read(ctx, spread(values("alone", 40), 4)) },
			func() error { return c.commit(ctx) },
			func() error { return c.join(ctx, "second", "") },
			func() error { return c.owns(ctx, 2) },
			func() error { return c.speaks(ctx) },
			func() error { return c.read(ctx, spread(values("together", 40), 4)) },
			func() error { return c.commit(ctx) },
			func() error { return c.leave(ctx, "first") },
			func() error { return c.owns(ctx, 4) },
			func() error { return c.read(ctx, spread(values("later", 40), 4)) },
		}
		for _, step := range steps {
			if err := step(); err != nil {
				return err
			}
		}
		return nil
	}
}

// speaks checks that the group really is of the kind that was asked for.
func (c *crew) speaks(ctx context.Context) error {
	groups, err := c.admin.ListGroups(ctx)
	if err != nil {
		return err
	}
	want := "classic"
	if c.kind == "consumer" {
		want = c.kind
	}
	if got := groups[c.topic].GroupType; got != want {
		return fmt.Errorf("the group is of type %q, want %q", got, want)
	}
	if c.kind == "consumer" {
		return nil
	}
	described, err := c.admin.DescribeGroups(ctx, c.topic)
	if err == nil {
		err = described.Error()
	}
	want = map[string]string{"eager": "range", "cooperative": "cooperative-sticky"}[c.kind]
	if got := described[c.topic].Protocol; err == nil && got != want {
		err = fmt.Errorf("the members agreed on %q, want %q", got, want)
	}
	return err
}

// staticMembers has a member end and come back under the same name: nobody else notices.
func staticMembers(ctx context.Context, t *trial) error {
	c := t.crew("eager")
	if err := c.join(ctx, "first", "one"); err != nil {
		return err
	}
	if err := c.join(ctx, "second", "two"); err != nil {
		return err
	}
	if err := c.owns(ctx, 2); err != nil {
		return err
	}
	if err := c.read(ctx, spread(values("before", 40), 4)); err != nil {
		return err
	}
	if err := c.commit(ctx); err != nil {
		return err
	}
	had, given := sorted(c.last["first"].Partitions), c.last["second"].Given
	if err := c.leave(ctx, "first"); err != nil {
		return err
	}
	if err := c.join(ctx, "back", "one"); err != nil {
		return err
	}
	if err := c.owns(ctx, 2); err != nil {
		return err
	}
	if err := c.read(ctx, spread(values("after", 40), 4)); err != nil {
		return err
	}
	if now := sorted(c.last["back"].Partitions); !slices.Equal(had, now) {
		return fmt.Errorf("it read partitions %v, and %v when it was back", had, now)
	}
	if c.last["second"].Given != given {
		return fmt.Errorf("the other member was given partitions again")
	}
	return nil
}

func sorted(partitions []int32) []int32 {
	out := slices.Clone(partitions)
	slices.Sort(out)
	return out
}

// share has two members share the records of two partitions.
func share(ctx context.Context, t *trial) error {
	c := t.crew("share")
	for _, member := range []string{"first", "second"} {
		if err := c.join(ctx, member, ""); err != nil {
			return err
		}
	}
	// A new share group begins with what comes after it looked for the first time.
	var problem error
	early := 0
	err := c.until(ctx, func() string {
		if len(c.got) > 0 || problem != nil {
			return ""
		}
		problem = c.write(ctx, spread(values(fmt.Sprintf("early-%d", early), 2), 2))
		early++
		return "no member was given any record"
	})
	if err = errors.Join(problem, err); err != nil {
		return err
	}
	records := spread(values("shared", 100), 2)
	if err := c.read(ctx, records); err != nil {
		return err
	}
	for _, r := range records {
		if n := c.got[string(r.Value)]; n != 1 {
			return fmt.Errorf("a record was given to members %d times", n)
		}
	}
	return nil
}

func listGroups(ctx context.Context, t *trial) error {
	c := t.crew("eager")
	if err := c.join(ctx, "only", ""); err != nil {
		return err
	}
	if err := c.owns(ctx, 1); err != nil {
		return err
	}
	got, err := t.ask(ctx, request{Do: "list_groups"})
	if err == nil && !slices.Contains(got.Names, t.topic) {
		err = fmt.Errorf("group %s is not among the %d listed", t.topic, len(got.Names))
	}
	return err
}

func deleteGroup(ctx context.Context, t *trial) error {
	c := t.crew("eager")
	if err := c.join(ctx, "only", ""); err != nil {
		return err
	}
	if err := c.read(ctx, values("once", 5)); err != nil {
		return err
	}
	if err := c.commit(ctx); err != nil {
		return err
	}
	if err := c.leave(ctx, "only"); err != nil {
		return err
	}
	if _, err := t.ask(ctx, request{Do: "delete_group", Group: t.topic}); err != nil {
		return err
	}
	described, err := t.admin.DescribeGroups(ctx, t.topic)
	if err != nil {
		return err
	}
	if g := described[t.topic]; g.State != "Dead" && g.Err != kerr.GroupIDNotFound {
		return fmt.Errorf("the group is still there: %s", g.State)
	}
	return nil
}
