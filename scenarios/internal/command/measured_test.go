package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

func TestClientsThatDidNotRunDuringAStepMeasureNothingOfIt(t *testing.T) {
	t.Parallel()
	const (
		fault   = "{id: hit, broker.pause: b2, for: 100ms}"
		late    = "{load.start: {id: late, topics: [orders], rate: 100}}, {load.wait: {load: late, more: 5}}"
		groups  = "{groups.start: {members: 1}}"
		ofLate  = "{load.during: {load: late, step: hit, settle: 500ms}, expect: errors == 0}"
		ofLoad  = "{load.during: {step: hit, settle: 100ms}, expect: errors == 0}"
		ofGroup = "{groups.during: {step: hit, settle: 100ms}, expect: rebalances <= 100}"
	)
	for name, c := range map[string]struct {
		steps []string
		want  runfile.Verdict
	}{
		"a load that starts after it":  {[]string{fault, late, ofLate}, runfile.Inconclusive},
		"a load that stops before it":  {[]string{"load.stop", fault, ofLoad}, runfile.Inconclusive},
		"groups that start after it":   {[]string{fault, groups, ofGroup}, runfile.Inconclusive},
		"a load that starts before it": {[]string{late, fault, ofLate}, runfile.Pass},
		"a load that stops after it":   {[]string{fault, "load.stop", ofLoad}, runfile.Pass},
		"groups that start before it":  {[]string{groups, fault, ofGroup}, runfile.Pass},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := ranUnlinted(t, &hindered{}, oneTopic+"load: {rate: 200}\nsteps: ["+strings.Join(c.steps, ", ")+"]")
			if r.Verdict != c.want {
				t.Errorf("%s, want %s: %s", r.Verdict, c.want, fmt.Sprint(r.Failures))
			}
		})
	}
}

// The file has the long form, which leaves dead brokers dead. A wiped node of the fake cluster would serve again.
func TestTransactionsWhoseOutputIsWipedAfterTheirVerifierDoNotPass(t *testing.T) {
	t.Parallel()
	const file = `id: wiped
title: Wiped
description: The only replica of an output is lost.
risk: destructive
setups: [process]
cluster: {brokers: 3}
setup:
  - {id: cluster, use: cluster.start}
  - {id: orders, use: topic.create, with: {name: orders}}
  - {id: out, use: topic.create, with: {name: out, replication_factor: 1}}
  - {id: load, use: load.start, with: {id: steady, topics: [orders], rate: 100}}
aspects:
  - id: main
    title: Main
    steps:
      - transactions.start: {into: out, processors: 1}
      - transactions.wait: {more: 3}
      - load.stop
      - {id: verify, use: transactions.verify}
      - broker.kill: leader:out/0
      %s
      - {load.during: {load: steady, step: broker_kill}, expect: in_flight == 0}
    criteria:
      - {id: safe, title: violations, metric: verify.violations, op: ==, value: 0}
`
	for last, want := range map[string]runfile.Verdict{
		"- {cluster.status: , expect: offline == 1}": runfile.Pass, "- broker.wipe: leader:out/0": runfile.Fail,
	} {
		if r := ranUnlinted(t, fakecluster.Setup{}, fmt.Sprintf(file, last)); r.Verdict != want {
			t.Errorf("%q: %s, want %s: %v", last, r.Verdict, want, r.Failures)
		}
	}
}
