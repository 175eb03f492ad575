package verb

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type appTopUpInputs struct {
	App       string        `json:"app" doc:"name of the program; default: the only one"`
	Essential []string      `json:"essential" doc:"faults that must have hit, if they apply"`
	Fixed     []string      `json:"fixed" doc:"faults that must have been tried, if they apply"`
	RankMax   int64         `json:"rank_max" default:"0" min:"0" doc:"so must the cases up to this rank"`
	Short     bool          `json:"short" doc:"those two may be left out; a pass then names them first"`
	Budget    time.Duration `json:"budget" default:"0s" doc:"a fifth of the cases that fit into this time must have fired"`
	EndBy     time.Duration `json:"end_by" default:"0s" doc:"when it must end, counted from the run's start; 0: any time"`
}

type appTopUpOutputs struct {
	Injected int64 `json:"injected" doc:"faults that this step had to add"`
}

func init() {
	define(meta{
		name: "app.top_up", risk: spec.Destructive, note: "{injected} faults added", command: "ister test <...>",
		doc: "Inject the faults that a slow run still lacks for a pass. If it lacks any afterwards, app.verify has a doubt.",
	}, appTopUp, nil)
}

func appTopUp(ctx context.Context, env *ClusterEnv, in appTopUpInputs) (appTopUpOutputs, error) {
	a, err := appNamed(env, in.App)
	if err != nil {
		return appTopUpOutputs{}, err
	}
	if err := checkFaultNames(slices.Concat(in.Essential, in.Fixed)); err != nil {
		return appTopUpOutputs{}, err
	}
	x, err := explorerOf(env, a)
	if err != nil {
		return appTopUpOutputs{}, err
	}
	floor, err := x.TopUp(ctx, app.Floor{
		Essential: in.Essential, Fixed: in.Fixed, RankMax: int(in.RankMax), IsShort: in.Short, Budget: in.Budget,
	}, in.EndBy)
	a.Demand(floor)
	return appTopUpOutputs{Injected: int64(x.Fired)}, err
}
