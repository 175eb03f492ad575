package command

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

func TestLintTellsSlipsInTheShapeOfALoad(t *testing.T) {
	t.Parallel()
	for load, want := range map[string]string{
		"{rate: 0}":      "never above 0",
		"{rate: -1}":     "below the minimum 0",
		"{rate: 100001}": "above the maximum 100000",
		"{rate: []}":     "got no point",
		"{rate: [10]}":   "{at, rate}: want a mapping",

		"{rate: {at: 0s, rate: 1}}":                                         "a list of points",
		"{rate: [{at: 0s}]}":                                                `key "rate" is missing`,
		"{rate: [{at: 5, rate: 1}]}":                                        "write 5s or 5ms",
		"{rate: [{at: 0s, rate: -1}]}":                                      "below the minimum 0",
		"{rate: [{at: 0s, rate: 1e9}]}":                                     "above the maximum 100000",
		"{rate: [{at: 9999h, rate: 1}]}":                                    "expected a time from 0s",
		"{rate: [{at: 9s, rate: 1}, {at: 1s, rate: '${params.n}'}]}":        "in order of time",
		"{rate: [{at: 1s, rate: 1}, {at: 1s, rate: 2}, {at: 1s, rate: 3}]}": "three points at 1s",
		"{rate: [{at: '${params.n}', rate: 1}]}":                            "is int, want duration",

		"{per_topic: {order: {weight: 2}}}":                    "did you mean orders?",
		"{per_topic: {orders: {wieght: 2}}}":                   "did you mean weight?",
		"{per_topic: {orders: {weight: -2}}}":                  "below the minimum 0",
		"{per_topic: {orders: 3}}":                             "{weight, size, stored_bytes}: want a mapping",
		"{per_topic: {orders: {stored_bytes: 1000000000000}}}": "above the maximum",
	} {
		file := shortFile(t, "params: {n: 1}\nload: "+load+"\nsteps: [cluster.status]\n")
		code, out, _ := scenario(t, fakecluster.Setup{}, "lint", file)
		if code != 2 || strings.Count(out, "\n") != 1 || !strings.Contains(out, ".yaml:3:") || !strings.Contains(out, want) {
			t.Errorf("%s\nexit %d: %swant %s", load, code, out, want)
		}
	}
}

func TestLintTakesCurvesFractionsAndFullNames(t *testing.T) {
	t.Parallel()
	for _, load := range []string{
		"{rate: 0.01}",
		"{rate: '${params.n}'}",
		"{rate: [{at: 0s, rate: 0}, {at: '${params.ramp * 2}', rate: '${params.n * 0.5}'}], producers: 3}",
		"{per_topic: {/default/orders: {weight: 0.25, size: '${params.n}', stored_bytes: 1000}}, client: java}",
	} {
		file := shortFile(t, "params: {n: 1, ramp: 3s}\nload: "+load+"\nsteps: [cluster.status]\n")
		if code, out, _ := scenario(t, fakecluster.Setup{}, "lint", file); code != 0 {
			t.Errorf("%s\nexit %d: %s", load, code, out)
		}
	}
}

func TestLintTellsAnObjectiveThatCannotWork(t *testing.T) {
	t.Parallel()
	for objective, want := range map[string]string{
		"{window: 5s}":                "has no bound",
		"{p99_ms: 9, window: 0s}":     "expected at least 100ms",
		"{rate_share: 99}":            "above the maximum 1",
		"{p99_ms: -1}":                "below the minimum 0",
		"{lag_ms: 9}":                 "needs a consumer",
		"{p99_ms: 9, broker_rate: 0}": "leave it out for no oracle",
		"{p99_ms: 9, brokers_min: 3}": "give broker_rate too",
		"{p99_ms: 9, load: day}":      "no earlier load.start starts the load day",
	} {
		file := shortFile(t, "load: {consume: false}\nsteps: [{load.objective: "+objective+"}]\n")
		code, out, _ := scenario(t, fakecluster.Setup{}, "lint", file)
		if code != 2 || strings.Count(out, "\n") != 1 || !strings.Contains(out, want) {
			t.Errorf("%s\nexit %d: %swant %s", objective, code, out, want)
		}
	}
}
