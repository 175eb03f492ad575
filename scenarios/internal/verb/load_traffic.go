package verb

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

type loadTrafficInputs struct {
	loadInputs
	Lasts   time.Duration `json:"lasts" default:"10s" doc:"how long to count"`
	Records int64         `json:"records" min:"0" doc:"count the next so many records instead, however long they take"`
	NodeIDs []int64       `json:"node_ids" doc:"the brokers whose share is wanted"`
}

type loadTrafficOutputs struct {
	Acked     int64    `json:"acked" doc:"records acknowledged"`
	PerSecond float64  `json:"per_second" doc:"the same for each second"`
	Share     *float64 `json:"share" doc:"the part that node_ids acknowledged; none if the client names no broker"`
	Vector    string   `json:"vector" doc:"records by the broker that acknowledged them"`
}

func init() {
	define(meta{
		name: "load.traffic", risk: spec.ReadOnly, main: "lasts",
		doc:     "Measure a load's throughput from now on, and each broker's share of it, as the producer sees them.",
		command: "<count the producer's acknowledgements by broker>", note: "{per_second} records/s, {vector}",
	}, loadTraffic, nil)
}

func loadTraffic(ctx context.Context, env *TrafficEnv, in loadTrafficInputs) (out loadTrafficOutputs, err error) {
	l, err := env.load(in.Load)
	if err != nil {
		return out, err
	}
	if in.Records == 0 && in.Lasts <= 0 {
		return out, fmt.Errorf("got lasts %s, expected a time above zero, or records", in.Lasts)
	}
	traffic, took, err := countTraffic(ctx, env.ClusterEnv, l, in)
	if err != nil {
		return out, fmt.Errorf("load %s: %d records were counted: %w", l.ID(), traffic.Total(), err)
	}
	out.Acked = traffic.Total()
	out.PerSecond = tenth(float64(out.Acked) / took.Seconds())
	share, isKnown := traffic.Share(xslices.Map(in.NodeIDs, func(id int64) int32 { return int32(id) }))
	if isKnown && len(in.NodeIDs) > 0 {
		out.Share = new(math.Floor(share*1000) / 1000)
	}
	out.Vector = strings.Join(xslices.Map(slices.Sorted(maps.Keys(traffic)), func(id int32) string {
		if id < 0 {
			return fmt.Sprintf("unknown %d", traffic[id])
		}
		return fmt.Sprintf("%s %d", env.label(int64(id)), traffic[id])
	}), ", ")
	return out, l.Err()
}

func countTraffic(
	ctx context.Context, env *ClusterEnv, l *load.Load, in loadTrafficInputs,
) (traffic verdict.Traffic, took time.Duration, err error) {
	from := env.Recorder.Now()
	if in.Records == 0 {
		err = sleep.For(ctx, in.Lasts)
		return verdict.TrafficBetween(env.Recorder.Live(), l.ID(), from, from+int64(in.Lasts)), in.Lasts, err
	}
	// So many new records are acknowledged after this wait, but a slow broker may still owe some of the first ones.
	for err = l.WaitMore(ctx, in.Records); ; err = sleep.For(ctx, windowEvery) {
		h := env.Recorder.Live()
		if traffic, isWhole := verdict.TrafficOfNext(h, l.ID(), from, in.Records); isWhole || err != nil {
			return traffic, time.Duration(h.Until - from), err
		}
	}
}
