package verb

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

type groupsStartInputs struct {
	Load       string   `json:"load" doc:"name of the load whose topics they read; default: the only one, or the one called load"`
	Kinds      []string `json:"kinds" doc:"one group for each entry: eager, cooperative (the default), static (static membership), consumer (KIP-848) or share (KIP-932)"`
	Members    int64    `json:"members" default:"4" min:"1" max:"100" doc:"members of each"`
	Partitions int64    `json:"partitions" min:"1" doc:"partitions that they share; default: all of the load"`
}

type groupsOutputs struct {
	IDs    []string `json:"ids" doc:"the groups"`
	TookMS float64  `json:"took_ms" doc:"time until every member read its share"`
}

type groupsWaitInputs struct {
	Load       string `json:"load" doc:"name of the load that they read; default: the only one, or the one called load"`
	Partitions int64  `json:"partitions" default:"0" min:"0" doc:"wait until this many partitions are assigned and the groups are stable; 0: until all that the load has written by now is read and committed"`
}

type groupsWaitOutputs struct {
	TookMS      float64 `json:"took_ms" doc:"time waited"`
	CommitsBack int64   `json:"commits_back" doc:"how often, since the groups began, a commit was lower than one that was acknowledged before"`
	FirstBack   string  `json:"first_back" doc:"the first of these, in words"`
}

type groupsDuringInputs struct {
	Load   string        `json:"load" doc:"name of the load that they read; default: the only one, or the one called load"`
	Step   spec.StepID   `json:"step" doc:"the step that disturbed the cluster; default: from the start of the last disturbance, which may be a rebalance or an admin change, until now"`
	Settle time.Duration `json:"settle" default:"3s" doc:"how long after the step rebalances and pauses still count"`
	Within time.Duration `json:"within" default:"30s" doc:"how long to wait after that for open gaps to end"`

	GapsFrom spec.StepID `json:"gaps_from" doc:"for a change of several steps: pauses count from the start of this earlier one"`
}

type groupsDuringOutputs struct {
	Rebalances int64   `json:"rebalances" doc:"how often members were given partitions, over all groups"`
	PauseMS    float64 `json:"pause_ms" doc:"longest time from the sending of a record to its delivery, in the slowest group"`
	Pauses     string  `json:"pauses" doc:"the same for each group, in words"`

	AtLeast []string `json:"at_least" doc:"outputs that are only lower bounds, as a gap was still open or none was seen; upper bounds on them fail"`
}

type coordinatorInputs struct {
	Group string `json:"group" doc:"id of the group; default: the first of groups.start"`
}

type coordinatorOutputs struct {
	Broker string `json:"broker" doc:"name of the broker that coordinates it"`
	NodeID int64  `json:"node_id" doc:"its id"`
}

func init() {
	define(meta{
		name: "groups.start", risk: spec.Additive,
		doc:     "Start consumer groups that read a load and commit their offsets.",
		command: "for i in $(seq {members}); do kcat -b <broker> -G <each group of {kinds}> <topics> & done",
		note:    "took ms {took_ms}",
		core:    true, main: "kinds",
	}, groupsStart, nil)
	define(meta{
		name: "groups.wait", risk: spec.ReadOnly,
		doc: "Wait until consumer groups have settled, or have read everything, and read their offsets back. A group " +
			"that a step has paused or stopped is not waited for.",
		command: "ister admin groups lag", note: "took ms {took_ms}",
		done: areZero("first_back", "commits_back"),
	}, groupsWait, nil)
	define(meta{
		name: "groups.during", risk: spec.ReadOnly,
		doc: "Measure the rebalances and pauses of consumer groups during an earlier step. It waits until the " +
			"settle time is over and they have read all that was sent by then.",
		command: "ister admin groups list", note: "rebalances {rebalances}, longest pause ms {pause_ms}",
		main: "step",
	}, groupsDuring, nil)
	define(meta{
		name: "groups.coordinator", risk: spec.ReadOnly,
		doc:     "Find the broker that coordinates a consumer group.",
		command: "ister admin groups describe {group}", note: "{broker}",
		main: "group",
	}, groupsCoordinator, nil)
}

func groupsStart(ctx context.Context, env *TrafficEnv, in groupsStartInputs) (groupsOutputs, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return groupsOutputs{}, err
	}
	in.Load, in.Partitions = l.ID(), cmp.Or(in.Partitions, int64(l.Partitions()))
	if len(in.Kinds) == 0 {
		in.Kinds = []string{string(load.Cooperative)}
	}
	start := time.Now()
	env.Timetable.noteStart(clientKey{load: in.Load, isGroups: true}, env.Recorder.Now())
	var out groupsOutputs
	for i, name := range in.Kinds {
		kind := load.GroupKind(name)
		if !slices.Contains(load.GroupKinds, kind) {
			return out, fmt.Errorf("groups of kind %q: expected one of %v", name, load.GroupKinds)
		}
		id := fmt.Sprintf("%s-%s", in.Load, kind)
		if slices.Contains(in.Kinds[:i], name) {
			id += fmt.Sprintf("-%d", i+1)
		}
		g, err := load.StartGroup(l, id, kind, int(in.Members), env.Recorder)
		if err != nil {
			return out, err
		}
		env.mu.Lock()
		env.groups = append(env.groups, g)
		env.mu.Unlock()
		out.IDs = append(out.IDs, id)
	}
	_, err = waitForGroups(ctx, env, groupsWaitInputs{Load: in.Load, Partitions: in.Partitions}, true)
	out.TookMS = since(start)
	return out, err
}

func (e *TrafficEnv) groupsOf(loadID string) ([]*load.Group, error) {
	l, err := e.load(loadID)
	if err != nil {
		return nil, err
	}
	loadID = l.ID()
	e.mu.Lock()
	defer e.mu.Unlock()
	out := xslices.Filter(e.groups, func(g *load.Group) bool { return g.LoadID() == loadID })
	if len(out) == 0 {
		return nil, fmt.Errorf("no consumer group reads load %s: start them with groups.start", loadID)
	}
	return out, nil
}

// groupStall is how long a verdict waits for a group that makes no progress.
const groupStall = 20 * time.Second

// awaitGroups lets the groups of a load read it to its end. One that has stalled is judged as it is.
func awaitGroups(ctx context.Context, env *TrafficEnv, l *load.Load) {
	groups, _ := env.groupsOf(l.ID()) // A load need not have any.
	var waiting sync.WaitGroup
	for _, g := range xslices.Filter(groups, (*load.Group).IsReading) {
		waiting.Go(func() { _ = g.DrainedSteadily(ctx, env.bootstrapFor(l.ID()), groupStall) })
	}
	waiting.Wait()
}

// quietFor is how long no partition must have moved for a group to have settled.
const quietFor = time.Second

func groupsWait(ctx context.Context, env *TrafficEnv, in groupsWaitInputs) (groupsWaitOutputs, error) {
	return waitForGroups(ctx, env, in, false)
}

// waitForGroups is told whether the groups have just been started, so that no fault can be about to show.
func waitForGroups(ctx context.Context, env *TrafficEnv, in groupsWaitInputs, areNew bool) (groupsWaitOutputs, error) {
	groups, err := env.groupsOf(in.Load)
	if err != nil {
		return groupsWaitOutputs{}, err
	}
	start := time.Now()
	errs := make([]error, len(groups))
	var waiting sync.WaitGroup
	for i, g := range groups {
		waiting.Go(func() {
			bootstrap := env.bootstrapFor(g.LoadID())
			switch {
			case in.Partitions > 0 && g.Running():
				errs[i] = g.Settled(ctx, int(in.Partitions), quietFor, areNew)
			case in.Partitions == 0 && g.IsReading(): // One that a step has paused or stopped would never get there.
				errs[i] = g.Drained(ctx, bootstrap)
			}
			if errs[i] == nil && in.Partitions == 0 {
				errs[i] = g.ReadCommits(ctx, bootstrap)
			}
		})
	}
	waiting.Wait()
	err = cmp.Or(errs...)
	out := groupsWaitOutputs{TookMS: since(start)}
	for _, g := range groups {
		back := g.CommitsBack()
		if out.CommitsBack += int64(len(back)); len(back) > 0 && out.FirstBack == "" {
			out.FirstBack = back[0]
		}
	}
	return out, err
}

func groupsDuring(ctx context.Context, env *TrafficEnv, in groupsDuringInputs) (groupsDuringOutputs, error) {
	var out groupsDuringOutputs
	groups, err := env.groupsOf(in.Load)
	if err != nil {
		return out, err
	}
	in.Load = groups[0].LoadID()
	w, err := windowOf(env.ClusterEnv, string(in.Step), in.Settle, in.Within)
	if err != nil {
		return out, err
	}
	w.gapsFrom = env.Timetable.turnOf(in.GapsFrom)
	sending, _, _ := env.clientsOf(in.Load)
	to, exact := w.end+int64(w.settle), true
	whole, err := measureWindow(ctx, env.ClusterEnv, w, sending, func(h *history.History) (waits bool) {
		out, exact = groupsDuringOutputs{AtLeast: []string{}}, true
		var lines []string
		pauses := verdict.Pauses(h, in.Load, w.gapsStart(), to)
		for _, g := range groups {
			pause, measured := pauses[g.ID()]
			overdue, open := verdict.Overdue(h, in.Load, g.ID(), to)
			pause, waits, exact = max(pause, overdue), waits || open, exact && measured && !open
			n := g.Changes(w.start, to)
			out.Rebalances += int64(n)
			out.PauseMS = max(out.PauseMS, tenth(pause))
			lines = append(lines, fmt.Sprintf("%s %.0f ms, given partitions %d times", g.ID(), pause, n))
		}
		out.Pauses = strings.Join(lines, "; ")
		return waits
	})
	if !whole || !exact {
		out.AtLeast = []string{"pause_ms"}
	}
	if env.Timetable.startedAfter(clientKey{load: in.Load, isGroups: true}, w) {
		out.AtLeast = []string{"pause_ms", "rebalances"}
	}
	return out, err
}

func groupsCoordinator(ctx context.Context, env *TrafficEnv, in coordinatorInputs) (coordinatorOutputs, error) {
	if in.Group == "" {
		groups, err := env.groupsOf("")
		if err != nil {
			return coordinatorOutputs{}, err
		}
		in.Group = groups[0].ID()
	}
	return findCoordinator(ctx, env.ClusterEnv, func(c *kadm.Client) kadm.FindCoordinatorResponse {
		return c.FindGroupCoordinators(ctx, in.Group)[in.Group]
	})
}
