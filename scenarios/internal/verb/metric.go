package verb

import (
	"context"
	"errors"
	"fmt"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type metricInputs struct {
	Name string `json:"name" required:"true" doc:"a line of /metrics without its value: the metric's name, with all its labels if it has any"`
}

type metricOutputs struct {
	Sum float64 `json:"sum" doc:"of all brokers that run; a counter begins anew when its broker starts"`
}

func init() {
	define(meta{
		name: "brokers.metric", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc:     "Read a metric of every broker that runs. The step fails if one of them does not have it.",
		command: "curl http://<metrics>/metrics | grep -F <{name}>", note: "sum {sum}",
	}, brokersMetric, nil)
}

func brokersMetric(ctx context.Context, env *ClusterEnv, in metricInputs) (out metricOutputs, err error) {
	if len(env.running()) == 0 {
		return out, errors.New("no broker runs")
	}
	err = eachMetricsPage(ctx, env, func(b setups.Broker, page string) error {
		value, ok := metricOf(page, in.Name)
		if !ok {
			return fmt.Errorf("%s has no metric %s: write it as /metrics does, with all its labels", b.Name, in.Name)
		}
		out.Sum += value
		return nil
	})
	return out, err
}
