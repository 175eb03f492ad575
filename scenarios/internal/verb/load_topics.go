package verb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// createdTopics are those of the run's topics that exist by now.
func createdTopics(ctx context.Context, env *ClusterEnv, bootstrap load.Bootstrap) ([]string, error) {
	var created []string
	if len(env.Topics) > 0 {
		client, err := kgo.NewClient(bootstrap.Options()...)
		if err != nil {
			return nil, fmt.Errorf("make a client: %w", err)
		}
		defer client.Close()
		listed, err := kadm.NewClient(client).ListTopics(ctx)
		if err != nil {
			return nil, fmt.Errorf("list the topics: %w", err)
		}
		created = xslices.Filter(env.Topics, listed.Has)
	}
	if len(created) == 0 {
		return nil, errors.New("the run has created no topic: give topics, or put topic.create before this step")
	}
	return slices.Compact(slices.Sorted(slices.Values(created))), nil
}

// watchTopics keeps the verdict true when a step changes topics that the run writes to. Many verbs can, such as an
// admin command or a broker's new settings, so it goes by what the inputs mention. It is called before the step, and
// what it returns is called with the step's outputs.
func (e *TrafficEnv) watchTopics(ctx context.Context, with map[string]any) (after func(outputs map[string]any) error) {
	var words []string
	for _, input := range slices.Sorted(maps.Keys(with)) {
		words = append(words, strings.Fields(spec.Format(with[input]))...)
	}
	mentions := func(part string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(word, part) })
	}
	changesRetention := mentions("retention.") || mentions("cleanup.policy")
	// Only a look before the step is sure to see the config that it replaces.
	if changesRetention {
		noteRetention(ctx, e)
	}
	removes := changesRetention || slices.Contains(words, "delete-records")
	if removes {
		e.removers.begin(func() { noteStarts(ctx, e) })
	}
	return func(outputs map[string]any) (err error) {
		if removes {
			defer e.removers.end()
		}
		if changesRetention {
			noteRetention(ctx, e)
		}
		if at := slices.Index(words, "delete-records"); at >= 0 {
			noteDeletion(e, words[at+1:], outputs["json"])
		}
		if mentions("add-partitions") {
			for _, l := range e.allLoads() {
				err = errors.Join(err, l.Discover(ctx, e.bootstrapFor(l.ID())))
			}
		}
		return err
	}
}

func noteRetention(ctx context.Context, env *TrafficEnv) {
	for _, l := range env.allLoads() {
		load.NoteRetention(ctx, env.bootstrapFor(l.ID()), l.Topics(), env.Recorder)
	}
	for _, s := range env.allStreams() {
		load.NoteRetention(ctx, env.bootstrap(), s.Topics(), env.Recorder)
	}
}

// noteDeletion notes what `topics delete-records` has deleted, by its arguments and its answer. What a broker deletes
// beyond the offset or the time that was asked for stays a loss.
func noteDeletion(env *TrafficEnv, args []string, answer any) {
	topic, flags := "", map[string]string{}
	for i := 0; i < len(args); i++ {
		arg := strings.Trim(args[i], `"'`)
		name, value, hasValue := strings.Cut(arg, "=")
		switch {
		case name == "--dry-run" && value != "false":
			return
		case !strings.HasPrefix(arg, "-") && topic == "":
			topic = names.KafkaTopic(arg)
		case strings.HasPrefix(arg, "-") && !hasValue && i+1 < len(args):
			i++
			value = args[i]
		}
		flags[name] = value
	}
	before, _ := userinput.ParsePosition(strings.Trim(flags["--before"], `"'`), time.Now(), time.Local) // The CLI took it.
	var younger map[int32]int64
	if before.Kind == userinput.AtTime {
		younger = env.firstSentAfter(topic, before.Time)
	}
	for _, p := range objectsIn(answer, "partitions") {
		index := numberIn(p["partition"])
		start, err := strconv.ParseInt(spec.Format(p["log_start_after"]), 10, 64)
		if err != nil {
			continue // The partition did not answer.
		}
		if asked, err := strconv.ParseInt(flags["--before"], 10, 64); err == nil {
			start = min(start, asked)
		}
		if first, has := younger[int32(index)]; has {
			start = min(start, first)
		}
		env.Recorder.Removals().Deleted(history.Slot{Topic: topic, Partition: int32(index)}, start)
	}
}

// firstSentAfter is, for each partition of a topic, the lowest offset of a record that was sent after a time. It leaves
// out streams, whose records may have any timestamp.
func (e *TrafficEnv) firstSentAfter(topic string, at time.Time) map[int32]int64 {
	const rounding = 10 * time.Millisecond // of timestamps
	h, first := e.Recorder.Live(), map[int32]int64{}
	age := time.Since(at)
	instant := e.Recorder.Now() - int64(age-rounding)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range h.Sends {
		isYounger := s.Topic == topic && s.Outcome == history.OK && s.Call > instant && e.streams[s.Load] == nil
		if lowest, has := first[s.Partition]; isYounger && (!has || s.Offset < lowest) {
			first[s.Partition] = s.Offset
		}
	}
	return first
}
