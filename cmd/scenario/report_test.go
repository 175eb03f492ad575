package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

// The main scenario runs on real brokers. Its drains are shorter than the time between two regular samples.
func TestTheMainReportCountsEveryBrokerAndLeader(t *testing.T) {
	t.Parallel()
	runs := t.TempDir()
	scenario(t, runs, "run", "broker-scaling", "--runs-dir", runs, "--run-id", "main", "--param", "gap_max=60000")
	dir := filepath.Join(runs, "main")
	page := read(t, filepath.Join(dir, "report.html"))

	started, err := filepath.Glob(filepath.Join(dir, "brokers", "b*"))
	if err != nil || len(started) < 5 {
		t.Fatalf("the logs of %d brokers: %v", len(started), err)
	}
	for _, broker := range started {
		if name := filepath.Base(broker); !strings.Contains(page, `<span class="name">`+name+" leads") {
			t.Errorf("%s has no lane", name)
		}
	}
	opening, _, _ := strings.Cut(page, "</header>")
	if !strings.Contains(opening, "<b>0..199</b>") {
		t.Errorf("the page does not open with the offsets")
	}

	// 12 topics, 16 partitions of the group's offsets, and at last the topic that moves.
	const partitions = 12 + 16
	hasPartitions, drains := false, map[string]bool{}
	_, err = runfile.ReadEvents(dir, 0, func(e runfile.Event) bool {
		hasPartitions = hasPartitions || e.Kind == runfile.StepStarted && e.Stage == "scale-up"
		if !hasPartitions || e.Kind != runfile.Sampled || e.Sample.Brokers == nil {
			return true
		}
		leaders := int64(0)
		for _, b := range e.Sample.Brokers {
			leaders += b.Leaders
			if strings.HasPrefix(b.State, "drain") {
				drains[b.Name] = true
			}
		}
		if leaders != partitions && leaders != partitions+1 {
			t.Errorf("at %d ms the brokers lead %d of %d partitions: %+v", e.MS, leaders, partitions, e.Sample.Brokers)
		}
		return true
	})
	if err != nil || len(drains) == 0 {
		t.Errorf("no drain was seen: %v", err)
	}
}
