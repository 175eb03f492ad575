package verb

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type loadRateInputs struct {
	Load string `json:"load" doc:"name of the load; default: the only one, or the one called load"`
	Rate int64  `json:"rate" required:"true" min:"1" max:"100000" doc:"records per second on each topic, times its weight"`
}

type loadRestoreRateInputs struct {
	Load     string `json:"load" doc:"name of the load; default: the only one, or the one called load"`
	Previous int64  `json:"previous" default:"0" min:"0" max:"100000" doc:"that output of load.rate; 0: the rate of load.start"`
}

type loadRateOutputs struct {
	Load     string `json:"load" doc:"name of the load"`
	Total    int64  `json:"total" doc:"records per second on all topics together"`
	Previous int64  `json:"previous" doc:"the rate that an earlier load.rate had set; 0: none had"`
}

func init() {
	define(meta{
		name: "load.rate", risk: spec.Additive, disturbs: true, undo: "load.restore_rate",
		doc:     "Change the rate of a running load. With `for` or `while` it is a spike.",
		command: "<have the producer send {rate} records/s to each topic>", note: "{total} records/s",
	}, func(_ context.Context, env *TrafficEnv, in loadRateInputs) (loadRateOutputs, error) {
		if l, err := env.load(in.Load); err == nil && !l.Sending() {
			return loadRateOutputs{}, fmt.Errorf("load %s has ended, and sends at no rate: start another one", l.ID())
		}
		return setRate(env, in.Load, in.Rate)
	}, nil)
	define(meta{
		name: "load.restore_rate", risk: spec.Additive, doc: "Give a load the rate that it had before load.rate.",
		command: "<have the producer send at its former rate>", note: "{total} records/s",
	}, func(_ context.Context, env *TrafficEnv, in loadRestoreRateInputs) (loadRateOutputs, error) {
		return setRate(env, in.Load, in.Previous)
	}, nil)
}

func setRate(env *TrafficEnv, id string, rate int64) (loadRateOutputs, error) {
	l, err := env.load(id)
	if err != nil {
		return loadRateOutputs{}, err
	}
	previous := l.SetRate(rate)
	return loadRateOutputs{Load: l.ID(), Total: wholeRate(l), Previous: previous}, nil
}
