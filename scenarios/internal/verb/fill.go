package verb

import (
	"context"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

const (
	megabyte = 1_000_000
	// fillStep is how often a fill with a rate goes on.
	fillStep = 50 * time.Millisecond
)

type loadFillInputs struct {
	Load string `json:"load" doc:"name of the load; default: the only one, or the one called load"`
	MB   int64  `json:"mb" required:"true" min:"1" max:"1000000" doc:"megabytes in total, including its earlier fills"`
	Size int64  `json:"size" default:"200000" min:"1000" max:"900000" doc:"bytes per record"`
	Rate int64  `json:"mb_per_s" default:"0" min:"0" doc:"megabytes a second at most; 0: as fast as they are acknowledged"`
}

type loadFillOutputs struct {
	Bytes  int64   `json:"bytes" doc:"bytes of all fills of the load"`
	TookMS float64 `json:"took_ms" doc:"until the last record was acknowledged"`
}

func init() {
	define(meta{
		name: "load.fill", risk: spec.Additive,
		doc:     "Have a running load write large incompressible records. They are judged with its other records.",
		command: "<have the producer write records of {size} bytes, up to {mb} MB>", note: "bytes {bytes}",
	}, loadFill, nil)
}

func loadFill(ctx context.Context, env *TrafficEnv, in loadFillInputs) (loadFillOutputs, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return loadFillOutputs{}, err
	}
	start, total := time.Now(), in.MB*megabyte
	before, err := l.Fill(ctx, 0, int(in.Size))
	filled := before
	if err == nil {
		err = sleep.Poll(ctx, fillStep, func() (_ bool, err error) {
			due := total
			if in.Rate > 0 {
				due = min(due, before+int64(time.Since(start).Seconds()*float64(in.Rate)*megabyte))
			}
			filled, err = l.Fill(ctx, due, int(in.Size))
			return filled >= total, err
		})
	}
	return loadFillOutputs{Bytes: filled, TookMS: since(start)}, explainStall(ctx, env.ClusterEnv, err)
}
