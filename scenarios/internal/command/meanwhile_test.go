package command

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

const forAnHour = "use: run.wait, with: {for: 1h}, timeout: 2h"

// beside is a scenario whose first step, host, has one step, inner, beside it.
func beside(t *testing.T, host, inner string) string {
	t.Helper()
	return smallFile(t, fmt.Sprintf("      - {id: host, %s, meanwhile: [{id: inner, %s}]}\n", host, inner), "1")
}

func recordOf(t *testing.T, r *runfile.Run, id string) runfile.Step {
	t.Helper()
	at := slices.IndexFunc(r.Steps, func(s runfile.Step) bool { return s.ID == id })
	if at < 0 {
		t.Fatalf("step %s did not run: %+v", id, r.Steps)
	}
	return r.Steps[at]
}

// The host ends only by what the inner step does, so the run passes only if they run side by side.
func TestMeanwhileStepsRunBesideTheirHost(t *testing.T) {
	t.Parallel()
	file := beside(t, `use: topic.list, with: {prefix: /default/late}, until: {path: count, op: "==", value: 1}`,
		"use: topic.create, with: {name: /default/late}")
	r, log := ran(t, fakecluster.Setup{}, file)
	if g := r.Guards[0]; r.Verdict != runfile.Pass || g.ID != "inner_overlaps" || g.Status != runfile.CheckPass {
		t.Fatalf("%s, %+v\n%s", r.Verdict, g, log)
	}
	if recordOf(t, r, "inner").During != "host" || !strings.Contains(log, "during host: topic.create: /default/late") {
		t.Errorf("the inner step is not shown as one:\n%s", log)
	}
	if _, out, _ := scenario(t, fakecluster.Setup{}, "plan", file); !strings.Contains(out, "runs beside step host") {
		t.Errorf("plan:\n%s", out)
	}
	if _, out, _ := scenario(t, fakecluster.Setup{}, "show", file); !strings.Contains(out, "inner took effect during") {
		t.Errorf("show:\n%s", out)
	}
}

// Without a command, hand.run never gets under way.
func TestMeanwhileStepsThatDoNotOverlapMakeTheRunInconclusive(t *testing.T) {
	t.Parallel()
	file := beside(t, `use: hand.run, with: {watch: 1ms, topics: "${topic.kafka_names}"}`,
		"use: topic.create, with: {name: /default/late}")
	r, log := ran(t, fakecluster.Setup{}, file)
	if r.Verdict != runfile.Inconclusive || !strings.Contains(r.Failures[0].Message, "guard only/inner_overlaps") {
		t.Fatalf("%s, %+v\n%s", r.Verdict, r.Failures, log)
	}
}

func TestAFailureOnOneSideEndsTheOther(t *testing.T) {
	t.Parallel()
	never := `use: cluster.status, until: {path: voter_count, op: "==", value: 9, within: 500ms}`
	files := map[string]string{"host": beside(t, never, forAnHour), "inner": beside(t, forAnHour, never)}
	for failing, file := range files {
		r, log := ran(t, fakecluster.Setup{}, file)
		if len(r.Failures) != 1 || !strings.HasPrefix(r.Failures[0].Message, "step "+failing+" (cluster.status)") {
			t.Fatalf("%s: %+v\n%s", failing, r.Failures, log)
		}
		other := map[string]string{"host": "inner", "inner": "host"}[failing]
		if said := recordOf(t, r, other).Error; !strings.Contains(said, "because step "+failing+" failed") {
			t.Errorf("step %s: %q", other, said)
		}
		if r.ExitCode == runfile.ExitPass || stepRan(r, "sent") || !stepRan(r, "last") {
			t.Errorf("%s: exit %d, steps %+v", failing, r.ExitCode, r.Steps)
		}
	}
}

// cancelAt ends a context when some words are written to it.
type cancelAt struct {
	words  string
	cancel context.CancelFunc
}

func (c cancelAt) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(c.words)) {
		c.cancel()
	}
	return len(p), nil
}

func TestAnInterruptEndsBothSides(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := cancelAt{`"during":"host"`, cancel}
	args := []string{"run", beside(t, forAnHour, forAnHour), "--runs-dir", t.TempDir(), "--progress", "ndjson"}
	if code := execute(ctx, NewCommandOn(fakecluster.Setup{}), args, out, out); code != runfile.ExitInterrupted {
		t.Fatalf("exit %d", code)
	}
}

func TestUntilAnInnerStepEndsTheRunAfterItsHost(t *testing.T) {
	t.Parallel()
	r, log := ran(t, fakecluster.Setup{}, beside(t, "use: cluster.status", "use: cluster.status"), "--until", "inner")
	if r.Verdict != runfile.Inconclusive || !stepRan(r, "host") || !stepRan(r, "inner") || stepRan(r, "sent") {
		t.Fatalf("%s\n%s", r.Verdict, log)
	}
}
