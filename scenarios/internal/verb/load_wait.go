package verb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type loadWaitInputs struct {
	Load  string `json:"load" doc:"name of the load; default: the only one, or the one called load"`
	Acked int64  `json:"acked" default:"0" min:"0" doc:"wait for this many acknowledged records in all"`
	More  int64  `json:"more" default:"0" min:"0" doc:"wait until this many further records are acknowledged"`

	PerPartition int64 `json:"per_partition" default:"0" min:"0" doc:"wait for this many further records on every partition. With no count given, that is 1, or all records of a load with messages. A load that has ended or is at a hold_at only waits for its outstanding responses"`

	Within time.Duration `json:"within" default:"0s" doc:"after this time reached is false; 0: the step fails at its timeout"`
}

type loadWaitOutputs struct {
	loadCounts
	Reached bool     `json:"reached" doc:"the records were acknowledged in time"`
	Stalled []string `json:"stalled" doc:"with per_partition: the partitions that have not acknowledged, such as orders/3"`
	Why     string   `json:"why" doc:"what was missing, in words"`
	sendErrors
}

// sendErrors are the outputs that tell what errors a producer has met.
type sendErrors struct {
	Refusals     []string `json:"refusals" doc:"the Kafka errors with which brokers refused sends, also if the client retried, such as NOT_ENOUGH_REPLICAS"`
	RefusedSends int64    `json:"refused_sends" doc:"how many sends they refused; a record that is retried counts each time"`
	GivenUp      int64    `json:"given_up" doc:"records that the client gave up for good, with an error other than a timeout"`
	GivenUpWith  []string `json:"given_up_with" doc:"those errors"`
	ErrorCounts  string   `json:"error_counts" doc:"both counts by error, in words"`
}

func init() {
	define(meta{
		name: "load.wait", risk: spec.ReadOnly,
		doc:     "Wait until new records are acknowledged.",
		command: "<wait for the producer>", note: "acked {acked}, sent {sent}, {why}",
		core: true, main: "more", done: outcomes{waited(isTrue("reached", "why", "stalled"))},
	}, loadWait, nil)
}

func loadWait(ctx context.Context, env *TrafficEnv, in loadWaitInputs) (out loadWaitOutputs, err error) {
	l, err := env.load(in.Load)
	if err != nil {
		return out, err
	}
	if in.PerPartition > 0 && (in.More > 0 || in.Acked > 0) {
		return out, errors.New("per_partition does not go with more or acked: wait for each in a step of its own")
	}
	start, waiting := time.Now(), ctx
	if in.Within > 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, in.Within)
		defer cancel()
	}
	switch {
	case in.More > 0:
		err = l.WaitMore(waiting, in.More)
	case in.Acked > 0:
		err = l.WaitAcked(waiting, in.Acked)
	case in.PerPartition == 0 && l.IsBounded():
		err = l.WaitSent(waiting)
	default:
		out.Stalled, err = l.WaitPartitions(waiting, env.bootstrapFor(l.ID()), max(in.PerPartition, 1))
	}
	isLate := waiting.Err() != nil && ctx.Err() == nil && l.Err() == nil
	out.loadCounts = loadCounts{Sent: l.Sent(), Acked: l.Acked(), TookMS: since(start)}
	out.Reached = err == nil
	out.sendErrors, _ = sendErrorsOf(l, 0, math.MaxInt64)
	if err != nil && out.ErrorCounts != "" {
		err = fmt.Errorf("%w (%s)", err, out.ErrorCounts)
	}
	if err = explainStall(ctx, env.ClusterEnv, err); err != nil && isLate {
		out.Why = strings.Replace(err.Error(), ": "+context.DeadlineExceeded.Error(), " after "+in.Within.String(), 1)
		return out, nil
	}
	return out, err
}

// sendErrorsOf tells of the errors between two instants of the history, and lists the outputs that are lower bounds.
func sendErrorsOf(l *load.Load, from, to int64) (out sendErrors, atLeast []string) {
	met := l.Errors(from, to)
	var parts []string
	sum := func(what string, counts map[string]int64) (names []string, total int64) {
		names = slices.Sorted(maps.Keys(counts))
		for _, name := range names {
			total += counts[name]
			parts = append(parts, fmt.Sprintf("%d %s with %s", counts[name], what, name))
		}
		return names, total
	}
	out.Refusals, out.RefusedSends = sum("refused", met.Refused)
	out.GivenUpWith, out.GivenUp = sum("given up", met.GivenUp)
	out.ErrorCounts = strings.Join(parts, "; ")
	if met.IsPartial {
		atLeast = []string{"refused_sends"}
	}
	return out, atLeast
}
