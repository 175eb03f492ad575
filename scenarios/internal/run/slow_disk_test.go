package run

import (
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

func TestTheProbeMeasuresARoundOfSyncs(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		atOnce            int
		each, stall, want time.Duration
	}{
		"quick":           {1, ms, 0, 0},
		"quick, but once": {1, ms, time.Second, 0},
		"slow":            {16, 20 * ms, 0, 20 * ms},
		"one at a time":   {1, 20 * ms, time.Second, 80 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			drive := make(chan struct{}, c.atOnce)
			var hasStalled atomic.Bool
			got := probeDisk(t.Context(), dir, func(*os.File) error {
				drive <- struct{}{}
				if !hasStalled.Swap(true) {
					<-time.After(c.stall)
				}
				<-time.After(c.each)
				<-drive
				return nil
			})
			if left, err := os.ReadDir(dir); got.round != c.want || len(left) > 0 || err != nil {
				t.Errorf("%s: a round of %s, want %s; left %v, %v", name, got.round, c.want, left, err)
			}
		})
	}
}

func TestASlowDiskExcusesOnlyItsOwnDelay(t *testing.T) {
	const source = `apiVersion: scenario/v1
id: small
title: A small one
description: For a test.
risk: read-only
setups: [process]
cluster: {brokers: 1}
setup: [{id: cluster, use: cluster.start}]
aspects:
  - id: only
    title: Only
    steps: [{id: status, use: cluster.status}]
    criteria:
      - {id: time, title: a time, that: status.took_ms < 1000}
      - {id: late, title: a count that takes time, that: status.active_count == 1, timed: true}
      - {id: count, title: a count, that: status.active_count == 1}
`
	scenario, err := spec.Parse("small/scenario.yaml", []byte(source), verb.Registry{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		roundMS int
		tookMS  float64
		excused string
	}{{0, 1000, ""}, {20, 1500, "time"}, {20, 2445, ""}, {80, 2445, "time late"}, {80, 9000, "late"}} {
		e := &engine{options: Options{Scenario: scenario},
			disk:   slowDisk{time.Duration(c.roundMS) * time.Millisecond},
			values: spec.Values{"status": map[string]any{"took_ms": c.tookMS, "active_count": int64(0)}},
		}
		e.progress = newProgress()
		for _, criterion := range scenario.Aspects[0].Criteria {
			want, says := runfile.CheckFail, ""
			if strings.Contains(c.excused, criterion.ID) {
				want, says = runfile.NotEvaluated, "the disk is slow"
			}
			if got := e.check(runfile.Check{}, criterion, ""); got.Status != want || !strings.Contains(got.Detail, says) {
				t.Errorf("%+v, %s: %+v", c, criterion.ID, got)
			}
		}
	}
}
