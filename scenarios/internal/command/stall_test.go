package command

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/runfile"
)

// stallable returns a function that makes a cluster hold back its answers to one kind of request for a time.
func stallable(t *testing.T, kafka *kfake.Cluster, key kmsg.Key) func(time.Duration) {
	var stall atomic.Pointer[context.Context]
	kafka.ControlKey(key.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		if ctx := stall.Load(); ctx != nil && (*ctx).Err() == nil {
			kafka.SleepControl(func() { <-(*ctx).Done() })
		}
		return nil, nil, false
	})
	return func(length time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), length)
		t.Cleanup(cancel)
		stall.Store(&ctx)
	}
}

func criterionOf(t *testing.T, r *runfile.Run, id string) runfile.Check {
	t.Helper()
	for _, c := range r.Criteria {
		if c.ID == id {
			return c
		}
	}
	t.Fatalf("no criterion %s among %+v", id, r.Criteria)
	return runfile.Check{}
}

// The stall begins as the command ends, and outlasts the time that is watched and the time to settle.
func TestStallAtTheEndOfAChangeCountsWhole(t *testing.T) {
	t.Parallel()
	for id, key := range map[string]kmsg.Key{"gap": kmsg.Produce, "gap_consume": kmsg.Fetch} {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			kafka := foreign(t)
			stall := stallable(t, kafka, key)
			during := moving(t, func() { stall(5 * time.Second) })
			r, log := checked(t, kafka, t.TempDir(), "-p", "during="+during, "-p", "gap_max=3500")
			c := criterionOf(t, r, id)
			if ms, _ := c.Value.(float64); c.Status == runfile.CheckPass || ms < 3500 {
				t.Errorf("a stall of 5 s is judged as %+v\n%s", c, log)
			}
		})
	}
}

const openGapScenario = `apiVersion: scenario/v1
id: open-gap
title: A gap that does not end
description: Writing stops for good.
risk: destructive
setups: [attach]
cluster: {brokers: 3}
params:
  during: {type: string, default: "", doc: command}
setup:
  - {id: cluster, title: Find the cluster, use: cluster.start, with: {least: 1}}
  - {id: topics, title: Create a topic, use: topic.create, with: {name: /default/open-, count: 1}}
  - {id: load, title: Start the load, use: load.start, with: {id: l, topics: "${topics.kafka_names}"}}
  - {id: warm, title: See a baseline, use: load.wait, with: {load: l, acked: 1}}
aspects:
  - id: gap
    title: The gap
    steps:
      - id: changed
        title: Stop the writing
        use: hand.run
        with: {command: "${params.during}", watch: 0s, topics: "${topics.kafka_names}"}
      - {id: during, title: Look, use: load.during, with: {load: l, step: changed, settle: 1s, within: 0s}}
      - {id: absent, title: Look at no load, use: load.during, with: {load: none, step: changed}}
    criteria:
      - {id: upper, title: an upper bound, metric: during.produce_gap_ms, op: "<", value: 3600000}
      - {id: latency, title: one on latency, metric: absent.p99_ms, op: "<", value: 3600000}
      - {id: lower, title: a lower bound, metric: during.produce_gap_ms, op: ">", value: 0}
`

func TestTimeThatIsNotKnownMeetsNoUpperBound(t *testing.T) {
	t.Parallel()
	kafka, file := foreign(t), filepath.Join(t.TempDir(), "open-gap", "scenario.yaml")
	if err := os.Mkdir(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(openGapScenario), 0o600); err != nil {
		t.Fatal(err)
	}
	stall := stallable(t, kafka, kmsg.Produce)
	code, out, log := attached(t, "run", file, "--setup", "attach", "--runs-dir", t.TempDir(),
		"--broker-addr", strings.Join(kafka.ListenAddrs(), ","), "-p", "during="+moving(t, func() { stall(time.Hour) }))
	if code != runfile.ExitInconclusive {
		t.Errorf("exit code %d, want %d\n%s%s", code, runfile.ExitInconclusive, out, log)
	}
	for _, metric := range []string{"during.produce_gap_ms", "absent.p99_ms"} {
		if !strings.Contains(strings.Join(strings.Fields(out+log), " "), metric+" is only a lower bound") {
			t.Errorf("%s is not named as a lower bound:\n%s%s", metric, out, log)
		}
	}
}

// The log start moves past acknowledged records, which no retention setting allows.
func TestRecordsDeletedAtTheStartOfALogAreLost(t *testing.T) {
	t.Parallel()
	kafka := foreign(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	during := moving(t, func() {
		var before kadm.Offsets
		before.AddOffset("delivery-check-1", 0, 1, -1)
		if _, err := kadm.NewClient(client).DeleteRecords(t.Context(), before); err != nil {
			t.Error(err)
		}
	})
	r, log := checked(t, kafka, t.TempDir(), "-p", "during="+during)
	if c := criterionOf(t, r, "lost"); c.Status != runfile.CheckFail {
		t.Errorf("a deleted record is judged as %+v\n%s", c, log)
	}
}
