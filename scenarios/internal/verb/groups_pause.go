package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type groupsResumeInputs struct {
	Load  string `json:"load" doc:"name of the load that the groups read; default: the only one, or the one called load"`
	Group string `json:"group" doc:"id of one group; default: all of the load but share groups"`
}

type groupsPauseInputs struct {
	groupsResumeInputs
	Rate  int64 `json:"rate" default:"0" min:"0" max:"100000" doc:"records per second that each group still takes, so that it lags"`
	Leave bool  `json:"leave" doc:"the members leave the group, as at a shutdown, so that its offsets can be reset; otherwise they go on sending heartbeats"`
}

type groupsPauseOutputs struct {
	IDs []string `json:"ids" doc:"the groups"`
}

func init() {
	define(meta{
		name: "groups.pause", risk: spec.Additive, disturbs: true, undo: "groups.resume", main: "group",
		doc:     "Have consumer groups stop taking records, or take them slowly, so that their lag grows.",
		command: "<have the consumers stop polling>", note: "{ids}",
	}, groupsPause, nil)
	define(meta{
		name: "groups.resume", risk: spec.Additive, main: "group",
		doc:     "Have paused consumer groups go on at full speed. Members that have left join again.",
		command: "<have the consumers poll again>", note: "{ids}",
	}, groupsResume, nil)
}

// pausableGroups lists the groups that the inputs mean. A share group holds no offset that could lag.
func pausableGroups(env *TrafficEnv, in groupsResumeInputs) ([]*load.Group, error) {
	all, err := env.groupsOf(in.Load)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(g *load.Group) bool { return g.Kind() == load.Share })
	meant := xslices.Filter(all, func(g *load.Group) bool { return in.Group == "" || g.ID() == in.Group })
	switch {
	case len(all) == 0:
		return nil, errors.New("only share groups read the load, and they cannot pause: give groups.start another kind")
	case len(meant) == 0:
		return nil, fmt.Errorf("got the group %s, expected %s", in.Group,
			spec.Choice(xslices.Map(all, (*load.Group).ID)))
	}
	return meant, nil
}

func groupsPause(_ context.Context, env *TrafficEnv, in groupsPauseInputs) (out groupsPauseOutputs, err error) {
	if in.Leave && in.Rate > 0 {
		return out, errors.New("got leave and rate, expected one of them: members that have left take no records")
	}
	groups, err := pausableGroups(env, in.groupsResumeInputs)
	for _, g := range groups {
		if !g.Running() {
			return out, fmt.Errorf("group %s has no members to pause: put groups.resume before this step", g.ID())
		}
		if in.Leave {
			g.Close()
		} else {
			g.Throttle(in.Rate)
		}
		out.IDs = append(out.IDs, g.ID())
	}
	return out, err
}

func groupsResume(_ context.Context, env *TrafficEnv, in groupsResumeInputs) (out groupsPauseOutputs, err error) {
	groups, err := pausableGroups(env, in)
	for _, g := range groups {
		g.Unthrottle()
		if !g.Running() {
			err = errors.Join(err, g.Resume())
		}
		out.IDs = append(out.IDs, g.ID())
	}
	return out, err
}
