package verb

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// beforeChangeMax bounds a read of what a step is about to overwrite. It is long enough for a coordinator's failover.
const beforeChangeMax = 20 * time.Second

// beforeChange bounds such a read, and leaves the step at least half of its time.
func beforeChange(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := beforeChangeMax
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// beginReset returns the groups of the run whose offsets a step is about to replace. It reads those offsets back first,
// since the step would hide that they were lost. If that fails the step is still tried, since the file may expect
// a refusal.
func beginReset(ctx context.Context, env *TrafficEnv, isMeant func(id string) bool) []*load.Group {
	// The cluster refuses to change the offsets of a group with members.
	meant := xslices.Filter(env.allGroups(), func(g *load.Group) bool { return isMeant(g.ID()) && !g.Running() })
	ctx, cancel := beforeChange(ctx)
	defer cancel()
	for _, g := range meant {
		g.ReadBeforeReset(ctx, env.bootstrapFor(g.LoadID()))
	}
	return meant
}

// UnreadOffsets says why offsets of a load's groups were replaced without having been read back, or is nil.
func (e *TrafficEnv) UnreadOffsets(loadID string) (err error) {
	groups, _ := e.groupsOf(loadID) // A load need not have any.
	for _, g := range groups {
		err = errors.Join(err, g.Unread())
	}
	return err
}

// watchOffsets keeps the verdict true when an admin command resets or deletes offsets of the run's groups. It is called
// before the command, and what it returns is called with the command's JSON.
func watchOffsets(ctx context.Context, env *TrafficEnv, line adminLine) (after func(printed any) error) {
	deletes, resets := line.path == "groups delete", line.path == "groups reset-offsets"
	isPrefix := slices.Contains(line.values("prefix"), "true")
	groups := beginReset(ctx, env, func(id string) bool {
		isNamed := func(name string) bool { return id == name || isPrefix && strings.HasPrefix(id, name) }
		return (deletes || resets) && slices.ContainsFunc(line.arguments(), isNamed)
	})
	return func(printed any) (err error) {
		for _, g := range groups {
			if resets {
				g.NoteReset(resetOffsets(printed, line.values("topic")))
			} else if printed != nil {
				err = errors.Join(err, g.NoteDeletion(ctx, env.bootstrapFor(g.LoadID())))
			}
		}
		return err
	}
}

// resetOffsets reads the new offsets from the JSON of `groups reset-offsets`. It leaves out partitions that the values
// of --topic do not name, so that a broker which resets too much is not excused.
func resetOffsets(printed any, topics []string) map[history.Slot]int64 {
	offsets := map[history.Slot]int64{}
	for _, position := range objectsIn(printed, "positions") {
		slot := history.Slot{
			Topic: names.KafkaTopic(spec.Format(position["topic"])), Partition: int32(numberIn(position["partition"])),
		}
		namesSlot := func(value string) bool {
			topic, partitions, hasPartitions := strings.Cut(value, ":")
			isListed := slices.Contains(strings.Split(partitions, ","), strconv.Itoa(int(slot.Partition)))
			return names.KafkaTopic(topic) == slot.Topic && (isListed || !hasPartitions)
		}
		if len(topics) == 0 || slices.ContainsFunc(topics, namesSlot) {
			offsets[slot] = numberIn(position["to"])
		}
	}
	return offsets
}

// objectsIn is a member of a command's JSON that lists objects.
func objectsIn(printed any, member string) []map[string]any {
	object, _ := printed.(map[string]any)
	items, _ := object[member].([]any)
	return xslices.Map(items, func(item any) map[string]any {
		entry, _ := item.(map[string]any)
		return entry
	})
}

// numberIn reads a whole number of protobuf's JSON, which may leave out a 0.
func numberIn(value any) int64 {
	n, _ := strconv.ParseInt(spec.Format(value), 10, 64)
	return n
}
