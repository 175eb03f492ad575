package command

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/container"
)

// slowDisks is a setup for one run, in which only b1 syncs: once whenever it is given a delay.
type slowDisks struct {
	fakecluster.Setup
	delays []time.Duration // of b1
}

// lateSyncs is a setup whose brokers make their first sync only after several looks for one.
type lateSyncs struct{ fakecluster.Setup }

type lateSyncsCluster struct {
	slowDisksCluster
	looks *atomic.Int64
}

func (s lateSyncs) New(ctx context.Context, o setups.Options) (setups.Cluster, error) {
	inner, err := s.Setup.New(ctx, o)
	return lateSyncsCluster{slowDisksCluster{inner, &slowDisks{}}, &atomic.Int64{}}, err
}

func (c lateSyncsCluster) DelayedSyncs(string) int64 { return c.looks.Add(1) / 8 }

type slowDisksCluster struct {
	setups.Cluster
	setup *slowDisks
}

func (s *slowDisks) New(ctx context.Context, o setups.Options) (setups.Cluster, error) {
	inner, err := s.Setup.New(ctx, o)
	return slowDisksCluster{inner, s}, err
}

func (slowDisksCluster) InterceptSyncs() {}

func (c slowDisksCluster) DelaySyncs(name string, delay time.Duration) error {
	if name == "b1" {
		c.setup.delays = append(c.setup.delays, delay)
	}
	return nil
}

func (c slowDisksCluster) DelayedSyncs(name string) int64 {
	if name != "b1" {
		return 0
	}
	return int64(len(c.setup.delays))
}

func TestASlowDiskHasToDelayASync(t *testing.T) {
	t.Parallel()
	file := func(steps string) string { return oneTopic + "steps: [" + steps + "]" }
	nested := &slowDisks{}
	expectVerdicts(t,
		verdictCase{&slowDisks{}, file("{disk.slow: all, for: 20ms}"), runfile.Pass, ""},
		verdictCase{&slowDisks{}, file("{disk.slow: b1}, {load.wait: 1}"), runfile.Pass, ""},
		verdictCase{&slowDisks{}, file("{disk.slow: b2, for: 20ms}"), runfile.Inconclusive, "delayed no sync"},
		verdictCase{&slowDisks{}, file("{disk.slow: b2}, {load.wait: 1}"), runfile.Inconclusive, "delayed no sync"},
		verdictCase{&slowDisks{}, file("{disk.slow: {broker: b1, delay: 1us}}"), runfile.StepError, "at least 1ms"},
		verdictCase{lateSyncs{}, file("{disk.slow: b1, for: 20ms}"), runfile.Pass, ""},
		verdictCase{nested, file("{disk.slow: {broker: b1, delay: 1s}, " +
			"while: [{disk.slow: {broker: b1, delay: 2s}, while: [{load.wait: 1}]}]}"), runfile.Pass, ""})
	if want := []time.Duration{time.Second, 2 * time.Second, time.Second, 0}; !slices.Equal(nested.delays, want) {
		t.Errorf("nested faults gave the delays %v, want %v", nested.delays, want)
	}
}

func TestASlowDiskIsRefusedBeforeTheRunWhereItCannotWork(t *testing.T) {
	t.Parallel()
	run := []string{"run", shortFile(t, "steps: [{disk.slow: b1, for: 1s}]"), "--runs-dir", t.TempDir()}
	for want, setup := range map[string]setups.Setup{"the ability slow_disk": container.Setup{}, "outlive": &slowDisks{}} {
		args := slices.Concat(run, []string{"--setup", setup.Name()})
		if want == "outlive" {
			args = append(args, "--keep", "always")
		}
		var told strings.Builder
		execute(t.Context(), NewCommandOn(setup), args, &told, &told)
		if !strings.Contains(told.String(), want) {
			t.Errorf("got %s, want %q", told.String(), want)
		}
	}
}
