package run

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

// TestOnlyOtherProgramsMakeAMachineBusy: one second of a machine with two CPUs.
func TestOnlyOtherProgramsMakeAMachineBusy(t *testing.T) {
	for name, c := range map[string]struct {
		idle, ours float64
		known      bool
		busy       bool
	}{
		"at rest":                   {1.8, 0.1, true, false},
		"others take it":            {0, 0.5, true, true},
		"others take half":          {1, 0.1, true, false},
		"the brokers take it":       {0, 1.9, true, false},
		"nobody knows who takes it": {0, 0, false, false},
	} {
		before := cpuTime{total: 100, idle: 50, ours: 7, oursAreKnown: true}
		after := cpuTime{total: 102, idle: 50 + c.idle, ours: 7 + c.ours, oursAreKnown: c.known}
		s, known := spellOf(before, after)
		if known != c.known || known && s.busy() != c.busy {
			t.Errorf("%s: %+v, known %v", name, s, known)
		}
	}
}

func TestABusyMachineIsNamedForAsLongAsItMatters(t *testing.T) {
	began := time.Now()
	m := &machine{spells: []spell{{end: began.Add(time.Second), others: 0.5}, {end: began.Add(2 * time.Second), others: 0.7}}}
	if why := m.busySince(began); !strings.Contains(why, "busy for 2 s: other programs took 60 %") {
		t.Errorf("%q", why)
	}
	if why := m.busySince(began.Add(time.Second)); why != "" {
		t.Errorf("one second is enough: %q", why)
	}
}

func TestABrokersCPUTimeIsOurs(t *testing.T) {
	self := setups.Broker{Name: "b1", Running: true, PID: os.Getpid()}
	if now := cpuTimeOf([]setups.Broker{self}); !now.oursAreKnown || now.ours <= 0 || now.total <= now.idle {
		t.Errorf("%+v", now)
	}
	self.PID = 0
	if now := cpuTimeOf([]setups.Broker{self}); now.oursAreKnown {
		t.Errorf("the broker's process is not known: %+v", now)
	}
}

// TestABusyMachineExcusesBoundsOnTimeAlone: a lost record is a failure on any machine.
func TestABusyMachineExcusesBoundsOnTimeAlone(t *testing.T) {
	source := `apiVersion: scenario/v1
id: small
title: A small one
description: For a test.
risk: read-only
setups: [process]
cluster: {brokers: 1}
setup:
  - {id: cluster, use: cluster.start}
aspects:
  - id: only
    title: Only
    steps:
      - {id: status, use: cluster.status}
    criteria:
      - {id: time, title: a time, metric: status.took_ms, op: "<", value: 5}
      - {id: count, title: a count, metric: status.active_count, op: "==", value: 1}
`
	scenario, err := spec.Parse("small/scenario.yaml", []byte(source), verb.Registry{})
	if err != nil {
		t.Fatal(err)
	}
	for hindered, want := range map[string]runfile.CheckStatus{"": runfile.CheckFail, "the machine was busy": runfile.NotEvaluated} {
		e := &engine{options: Options{Scenario: scenario}, record: &runfile.Run{}, log: runfile.NewEventLog(&strings.Builder{}, time.Now(), nil), values: spec.Values{"status": map[string]any{"took_ms": 9.0, "active_count": int64(0)}}}
		e.progress = newProgress()
		for _, c := range scenario.Aspects[0].Criteria {
			e.judgeCheck(e.checkOf("only", c), c, hindered)
		}
		c := e.record.Criteria
		if c[0].Status != want || !strings.Contains(c[0].Detail, hindered) || c[1].Status != runfile.CheckFail {
			t.Errorf("hindered %q: %+v", hindered, c)
		}
		e.values["status"] = map[string]any{"took_ms": 9.0, verb.Unhindered: []any{"took_ms"}}
		if c := e.check(runfile.Check{}, scenario.Aspects[0].Criteria[0], hindered); c.Status != runfile.CheckFail {
			t.Errorf("hindered %q, but not in what was measured: %+v", hindered, c)
		}
	}
}

// TestARunnerThatTakesTooMuchEndsItsRun: the run is inconclusive, whatever its steps say.
func TestARunnerThatTakesTooMuchEndsItsRun(t *testing.T) {
	if err := overMemory(memoryBound()); err != nil {
		t.Errorf("a test has taken too much: %v", err)
	}
	err := overMemory(1)
	if err == nil || !strings.Contains(err.Error(), "its bound is") {
		t.Fatalf("%v", err)
	}
	ctx, clock, stop := startClock(t.Context(), time.Hour)
	defer stop()
	m := &machine{}
	m.ends(clock.end)
	m.exceeded(err)
	if failed := because(ctx, ctx.Err()); !ranOutOfTime(failed) || m.busySince(time.Now()) != err.Error() {
		t.Errorf("a step ended with %v, and the machine says %q", failed, m.busySince(time.Now()))
	}
}
