package load

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// commitsEvery is how often the group's commits are asked for.
const commitsEvery = 250 * time.Millisecond

// watchCommits asks for the group's commits again and again, since the next commit of a member would hide a lost one.
func (g *Group) watchCommits(ctx context.Context) {
	client, err := kgo.NewClient(clientOptions(g.load.config.Bootstrap)...)
	if err != nil {
		return // the members could not be made either
	}
	defer client.Close()
	for range sleep.Every(ctx, commitsEvery) {
		_ = g.compareCommits(ctx, client) // Nobody coordinates for a moment.
	}
}

// ReadCommits reads the group's committed offsets back, also if it has no members. It asks until the coordinator has
// answered for every partition, and CommitsBack then has what it found.
func (g *Group) ReadCommits(ctx context.Context, bootstrap Bootstrap) error {
	if g.kind == Share {
		return nil // Its acknowledgements are judged by what is delivered again.
	}
	return g.withCoordinator(ctx, bootstrap, g.compareCommits)
}

func (g *Group) withCoordinator(
	ctx context.Context, bootstrap Bootstrap, ask func(context.Context, *kgo.Client) error,
) error {
	client, err := kgo.NewClient(clientOptions(bootstrap)...)
	if err != nil {
		return fmt.Errorf("make a client: %w", err)
	}
	defer client.Close()
	for attempt := 0; ; attempt++ {
		if err = ask(ctx, client); err == nil {
			return nil
		}
		if pause(ctx, attempt) != nil {
			return fmt.Errorf("fetch the offsets of group %s: %w: %w", g.id, err, ctx.Err())
		}
	}
}

// fetchCommits takes a group that the coordinator does not know for one without offsets.
func (g *Group) fetchCommits(ctx context.Context, client *kgo.Client) (kadm.OffsetResponses, error) {
	committed, err := kadm.NewClient(client).FetchOffsets(ctx, g.id)
	if err != nil && errorName(err) == kerr.GroupIDNotFound.Message {
		return nil, nil
	}
	if err != nil {
		rawkafka.RefreshBrokers(ctx, client)
	}
	return committed, err
}

// compareCommits notes each committed offset that is lower than one that was acknowledged before it was asked for.
func (g *Group) compareCommits(ctx context.Context, client *kgo.Client) error {
	g.mu.Lock()
	acked := maps.Clone(g.acked)
	g.mu.Unlock()
	committed, err := g.fetchCommits(ctx, client)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for slot, before := range acked {
		now, found := committed.Lookup(slot.Topic, slot.Partition)
		switch {
		case now.Err != nil:
			err = now.Err
		case before == 0 || found && now.At >= before:
		case slices.Contains(g.deleting, slot.Topic):
		case found:
			g.back = append(g.back, fmt.Sprintf("%s/%d of %s went from %d to %d", slot.Topic, slot.Partition, g.id,
				before, now.At))
		default:
			g.back = append(g.back, fmt.Sprintf("%s/%d of %s was committed to %d, and has no offset", slot.Topic,
				slot.Partition, g.id, before))
		}
	}
	return err
}

// ExpectDeletion names topics that a step is about to delete, and whose offsets go with them. The function that it
// returns is for a deletion that has failed.
func (g *Group) ExpectDeletion(topics []string) (undo func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.deleting
	g.deleting = slices.Concat(before, topics)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.deleting = before
	}
}

// CommitsBack lists commits that were lower than acknowledged before.
func (g *Group) CommitsBack() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.back)
}

// ReadBeforeReset is ReadCommits before a step that may replace the offsets.
func (g *Group) ReadBeforeReset(ctx context.Context, bootstrap Bootstrap) {
	err := g.ReadCommits(ctx, bootstrap)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.readErr = err
}

// Unread is the error of the first such read that has failed before offsets were indeed replaced.
func (g *Group) Unread() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.unread
}

// NoteReset takes offsets that a step has set for the group's own. The group has no members.
func (g *Group) NoteReset(offsets map[history.Slot]int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for slot, to := range offsets {
		g.unread = cmp.Or(g.unread, g.readErr)
		reset := history.Reset{Slot: slot, Subscription: g.id, From: g.done(slot, 0), To: to, At: g.recorder.Now()}
		g.resets = append(g.resets, reset)
		g.acked[slot] = to
		maps.DeleteFunc(g.shared[slot], func(offset int64, _ bool) bool { return offset >= to })
	}
}

// NoteDeletion has the group start over, if a step has indeed deleted it. A command for several groups may skip some.
func (g *Group) NoteDeletion(ctx context.Context, bootstrap Bootstrap) error {
	return g.withCoordinator(ctx, bootstrap, func(ctx context.Context, client *kgo.Client) error {
		committed, err := g.fetchCommits(ctx, client)
		if err != nil || len(committed) > 0 {
			return err
		}
		starts := map[history.Slot]int64{}
		for topic, partitions := range g.load.layout.Load().partitions {
			for p := range int32(partitions) {
				starts[history.Slot{Topic: topic, Partition: p}] = 0
			}
		}
		g.NoteReset(starts)
		return nil
	})
}

// describeGroups tells a read what steps have done to the groups of the load.
func (l *Load) describeGroups(read *history.Read) {
	for _, g := range l.groups.all() {
		if !g.IsReading() {
			read.Halted = append(read.Halted, g.id)
		}
		g.mu.Lock()
		read.Resets = append(read.Resets, g.resets...)
		g.mu.Unlock()
	}
}
