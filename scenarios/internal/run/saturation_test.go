package run

import (
	"fmt"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

func TestFullCPUsExcuseOnlyAMissThatTheyCanExplain(t *testing.T) {
	// The join lasts from second 10 to second 15, and has a gap of 3.5 s.
	const source = `apiVersion: scenario/v1
steps:
  - {id: join, broker.join: {}}
  - {id: look, load.during: {step: join}, expect: %s}`
	for condition, secondsNeeded := range map[string]int{
		"produce_gap_ms < 3000": 1, "produce_gap_ms < 2000": 2, "produce_gap_ms <= 100": 4,
		"produce_gap_ms > 4000": 99, "errors < 1": 99,
	} {
		file, err := spec.Parse("full.yaml", fmt.Appendf(nil, source, condition), verb.Registry{})
		if err != nil {
			t.Fatal(err)
		}
		for seconds := range 6 {
			for _, c := range []struct {
				from, cpus int
				left       float64
				counts     bool
			}{{10, 2, 0, true}, {10, 4, 0, false}, {10, 2, 0.5, false}, {0, 2, 0, false}, {16, 2, 0, false}} {
				e := &engine{options: Options{Scenario: file}, progress: newProgress(), machine: &machine{}, start: time.Now()}
				e.values = spec.Values{"look": map[string]any{"produce_gap_ms": 3500.0, "errors": int64(1)}}
				e.record = &runfile.Run{Steps: []runfile.Step{
					{ID: "join", StartMS: 10_000, TookMS: 5000},
					{ID: "look", StartMS: 15_000, TookMS: 5000, Inputs: map[string]any{"step": "join"}},
				}}
				for i := range seconds {
					end := e.start.Add(time.Duration(c.from+i+1) * time.Second)
					e.machine.add(spell{end: end, left: c.left, cpus: c.cpus, brokers: 4})
				}
				want := runfile.CheckFail
				if c.counts && seconds >= secondsNeeded {
					want = runfile.NotEvaluated
				}
				if got := e.check(runfile.Check{}, checksOf(file.Aspects)[0], ""); got.Status != want {
					t.Errorf("%s, %d s of %+v: got %s (%s), expected %s", condition, seconds, c, got.Status, got.Detail, want)
				}
			}
		}
	}
}
