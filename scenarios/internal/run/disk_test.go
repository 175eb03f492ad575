package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

func TestARunNeedsFreeBytesWhateverTheSizeOfTheDisk(t *testing.T) {
	for total := int64(2 << 30); total < 1<<46; total *= 2 {
		for brokers := 1; brokers <= 9; brokers++ {
			if f := judgeDisk(total, 3<<29, brokers); !f.OK {
				t.Errorf("%d brokers on %d bytes: %+v", brokers, total, f)
			}
			for _, free := range []int64{0, 400 << 20} {
				if f := judgeDisk(total, free, brokers); f.OK || !f.Fatal || !strings.Contains(f.Message, "need about") {
					t.Errorf("%d brokers on %d bytes: %+v", brokers, total, f)
				}
			}
		}
	}
}

const oneCriterion = `apiVersion: scenario/v1
id: small
title: A small one
description: For a test.
risk: destructive
setups: [process]
cluster: {brokers: 1}
setup: [{id: cluster, use: cluster.start}]
aspects:
  - id: only
    title: Only
    steps:
      - {id: topic, use: topic.create, with: {name: /default/orders}}
      - {id: load, use: load.start, with: {topics: [orders]}}
      - {id: stop, use: load.stop}
      - {id: v, use: load.verify}
      - {id: a, use: cluster.status}
    criteria: [{id: c, title: a criterion, that: %s}]
`

func TestAFilledDiskExcusesOnlyWhatItCanCause(t *testing.T) {
	type row struct {
		that, violation string
		want            runfile.Verdict
	}
	rows := []row{
		{"v.acked == 5", "", runfile.Pass},
		{"v.acked == 10", "", runfile.Environment},
		{"v.acked > 5", "", runfile.Environment},
		{"v.failed == 0", "", runfile.Environment},
		{"v.in_log >= 10", "", runfile.Environment},
		{"v.produce_gap_ms < 1000", "", runfile.Environment},
		{"a.offline == 0", "", runfile.Environment},
		{"a.offline + v.violations == 0", "violations", runfile.Fail},
		{"v.acked == 0", "", runfile.Fail},
		{"5 - v.acked >= 5", "", runfile.Fail},
		{"v.failed >= 10", "", runfile.Fail},
		{"v.in_log == 4", "", runfile.Fail},
		{"v.in_log >= 10", "violations", runfile.Fail},
	}
	for name := range strings.FieldsSeq("acked_missing duplicates client_duplicates order_breaks reordered " +
		"offset_errors phantom_or_corrupt failed_visible disagreements delivery_errors violations") {
		for _, form := range []string{"v.%s == 0", "v.failed + v.%s == 0", "v.acked >= 5 + v.%s", "v.%s == 0, timed: true"} {
			rows = append(rows, row{fmt.Sprintf(form, name), name, runfile.Fail})
		}
	}
	for _, c := range rows {
		scenario, err := spec.Parse("small/scenario.yaml", fmt.Appendf(nil, oneCriterion, c.that), verb.Registry{})
		if err != nil {
			t.Fatal(err)
		}
		outputs := map[string]any{
			"acked": int64(5), "failed": int64(5), "in_log": int64(5), "violations": int64(0), "produce_gap_ms": 9000.0,
			verb.Unhindered: []any{"produce_gap_ms"},
		}
		outputs[c.violation] = int64(1)
		for _, hasFilled := range []bool{true, false} {
			e := &engine{
				options: Options{Scenario: scenario, Setup: process.Setup{}}, record: &runfile.Run{},
				values: spec.Values{"v": outputs, "a": map[string]any{"offline": int64(1)}}, progress: newProgress(),
			}
			hasRoom := !hasFilled
			e.space.look = func() []setups.Finding { return []setups.Finding{{OK: hasRoom}} }
			e.space.shortage()
			hasRoom = true
			e.blame(e.check(runfile.Check{}, scenario.Aspects[0].Criteria[0], ""))
			e.noteFilledDisk()
			want := c.want
			if !hasFilled && want == runfile.Environment {
				want = runfile.Fail
			}
			if got := e.findings.Verdict(); got != want {
				t.Errorf("%s, filled %t: got %s, expected %s", c.that, hasFilled, got, want)
			}
		}
	}
}

func TestDisksThatAScenarioFillsAreNotWatched(t *testing.T) {
	if found := checkDiskFor(0, t.TempDir(), process.Setup{}, setups.Limits{DiskBytes: 1}); len(found) > 0 {
		t.Errorf("found %+v", found)
	}
}
