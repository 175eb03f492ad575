package verb

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
	"github.com/ister-mq/ister/setups"
)

type healthVerifyInputs struct {
	Within time.Duration `json:"within" default:"10s" doc:"how long health may say that clients are served while they are not"`
	Watch  time.Duration `json:"watch" default:"2s" doc:"how long to look for something that does not work"`
	Load   string        `json:"load" doc:"the load whose writes count; default: the only one"`
}

type healthVerifyOutputs struct {
	Truthful bool   `json:"truthful" doc:"health did not say healthy or degraded for that long while a client was not served"`
	Hidden   string `json:"hidden" doc:"what it hid: writes or connections; empty if nothing"`
	Why      string `json:"why" doc:"what health said and what the client got, in words"`
	Status   string `json:"status" doc:"what health said last"`
}

func init() {
	define(meta{
		name: "health.verify", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc: "Check the health status against what clients see. While it says healthy or degraded, every partition " +
			"has to take the writes of a load, and every broker that runs has to answer a new connection.",
		command: "ister admin cluster health; kcat -L -b <each broker>; kcat -P -t <topic> -p <each partition>",
		note:    "{status}, truthful {truthful}", main: "within",
		done: outcomes{isTrue("truthful", "why", "hidden")},
	}, healthVerify, nil)
}

const (
	// healthEvery is the pause between two looks at health, each of which asks every broker several questions.
	healthEvery = time.Second
	// healthLooksMin is how often health must have answered before it counts as having hidden something. A machine that
	// stood still between two looks then proves nothing.
	healthLooksMin = 4
)

// outage is something that a client waits for. Times are those of the history.
type outage struct {
	of    string // writes or connections
	what  string
	since time.Duration
}

// healthWatch compares looks at health with the outages at the time of each.
type healthWatch struct {
	within time.Duration
	// until is the end of the watch. Only an outage that began before it is followed further.
	until time.Duration
	// served has the times of the latest looks in a row at which health said that clients are served.
	served []time.Duration
}

// look reports whether the watch is over, and the outage that health has hidden, if there is one.
func (w *healthWatch) look(now time.Duration, status health.Status, outages []outage) (isOver bool, hidden *outage) {
	if status != health.Healthy && status != health.Degraded {
		w.served = nil
		return now >= w.until, nil
	}
	w.served = append(w.served, now)
	isOver = now >= w.until
	for _, o := range outages {
		// The first look that was wrong is the first one after the outage began.
		first, _ := slices.BinarySearch(w.served, o.since)
		if wrong := w.served[first:]; len(wrong) >= healthLooksMin && now-wrong[0] >= w.within {
			return true, &o
		}
		isOver = isOver && o.since >= w.until
	}
	return isOver, nil
}

func healthVerify(ctx context.Context, env *TrafficEnv, in healthVerifyInputs) (healthVerifyOutputs, error) {
	var out healthVerifyOutputs
	l, err := env.load(in.Load)
	if err != nil {
		return out, err
	}
	if !l.Sending() {
		return out, fmt.Errorf("load %s has ended, so no write would be tried: put this step before its end", l.ID())
	}
	watch := healthWatch{within: in.Within, until: time.Duration(env.Recorder.Now()) + in.Watch}
	refused := map[string]outage{}
	for {
		// Clients are tried first. What they have not got when health answers, it had the chance to see.
		connectToEach(ctx, env.ClusterEnv, refused)
		said, err := clusterHealth(ctx, env.ClusterEnv, none{})
		if ctx.Err() != nil {
			return out, context.Cause(ctx)
		}
		// Health that cannot be read is unknown, which hides nothing.
		out.Status = said.Status
		if err != nil {
			out.Status = string(health.NotKnown)
		}
		outages := stalledWrites(env.ClusterEnv, l.ID())
		for _, name := range slices.Sorted(maps.Keys(refused)) {
			outages = append(outages, refused[name])
		}
		now := time.Duration(env.Recorder.Now())
		isOver, hidden := watch.look(now, health.Status(out.Status), outages)
		if hidden != nil {
			out.Hidden = hidden.of
			out.Why = fmt.Sprintf("health says %s, and for %.0f s %s", out.Status, (now - hidden.since).Seconds(), hidden.what)
			return out, nil
		}
		if isOver {
			out.Truthful = true
			return out, nil
		}
		if err := sleep.For(ctx, healthEvery); err != nil {
			return out, err
		}
	}
}

// stalledWrites lists the partitions on which a send of a load waits now.
func stalledWrites(env *ClusterEnv, load string) []outage {
	var outages []outage
	for _, gap := range verdict.WaitsOf(env.Recorder.Live(), load).ProduceGaps() {
		if !gap.Open {
			continue
		}
		what := "a partition has acknowledged no write"
		if gap.Slot.Topic != "" && gap.Slot.Partition >= 0 {
			what = fmt.Sprintf("%s/%d has acknowledged no write", gap.Slot.Topic, gap.Slot.Partition)
		}
		outages = append(outages, outage{of: "writes", what: what, since: time.Duration(gap.From)})
	}
	return outages
}

// connectToEach opens a new connection to every broker that runs. refused has those that have not answered one since
// some look, by name.
func connectToEach(ctx context.Context, env *ClusterEnv, refused map[string]outage) {
	began, brokers := time.Duration(env.Recorder.Now()), env.running()
	errs := make([]error, len(brokers))
	var asking sync.WaitGroup
	for i, b := range brokers {
		one := env.bootstrap()
		one.Addresses = []string{b.Kafka}
		asking.Go(func() { errs[i] = askKafka(ctx, one) })
	}
	asking.Wait()
	before := maps.Clone(refused)
	clear(refused)
	for i, b := range brokers {
		if errs[i] == nil {
			continue
		}
		o := outage{of: "connections", what: fmt.Sprintf("%s has answered no new connection: %v", b.Name, errs[i]), since: began}
		if earlier, wasRefused := before[b.Name]; wasRefused {
			o.since = earlier.since
		}
		refused[b.Name] = o
	}
}
