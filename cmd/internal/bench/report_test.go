//go:build linux

package main

import (
	"encoding/xml"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func mustChoose(t *testing.T, only string) []*work {
	t.Helper()
	chosen, _, err := choose(only, true)
	if err != nil {
		t.Fatal(err)
	}
	return chosen
}

func TestTableJudgesMediansAndHidesNoFailure(t *testing.T) {
	chosen := mustChoose(t, "produce-100,requests-1,commits,beside-flood")
	produce, single, commits, small, flood := chosen[0], chosen[1], chosen[2], chosen[3], chosen[4]
	ours, theirs := &system{name: "Ister"}, &system{name: "Kafka", isJVM: true}
	c := &comparison{
		works: chosen, systems: []*system{ours, theirs}, disk: diskLimits{sync: time.Millisecond, speed: 1e9},
		samples: map[cell][][]float64{
			{produce, ours}: {{1e6, 9}, {3e6, 0.4}, {2e6, 0.5}}, {produce, theirs}: {{1e6, 3}},
			{single, ours}: {{3999, 1}}, {single, theirs}: {{1000, 1}},
			{commits, ours}: {{5000, 1}}, {commits, theirs}: {{1, 1}},
			{small, ours}: {{2, 0.1}}, {flood, ours}: {{12, 12, 100}},
		},
		failed: map[cell]error{{commits, theirs}: errors.New("in its second round")},
	}
	for _, want := range []string{
		"| rate | 2,000,000/s | 1,000,000/s | 2.0× |  | 3 |",
		"| broker CPU each | 0.500 µs | 3.00 µs | 6.0× | 5×: met |",
		"| rate | 3,999/s | 1,000/s | 3.9× | 4×: **missed** |",
		"| rate | 5,000/s | failed |  | 10× |",
		"| p99 against alone | 6.00× |  |  | at most 5×: **missed** |",
	} {
		if !strings.Contains(c.table(), want) {
			t.Errorf("%q is not in\n%s", want, c.table())
		}
	}
	var chart struct {
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(c.chart()), &chart); err != nil || !strings.Contains(fmt.Sprint(chart), "3.9×") {
		t.Errorf("got %v, %v", chart, err)
	}
}

func TestTableNamesItsBuildAndALeadOfKafka(t *testing.T) {
	w := overload()
	ours, theirs := &system{name: "Ister", build: "0123abcd"}, &system{name: "Kafka", isJVM: true}
	c := &comparison{
		works: []*work{w}, systems: []*system{ours, theirs}, disk: diskLimits{sync: time.Millisecond, speed: 1e9},
		samples: map[cell][][]float64{
			{w, ours}: {{1, 1, 30_000, 1, 1, 0, 0, 0}}, {w, theirs}: {{1, 1, 40_000, 1, 1, 0, 0, 0}},
		},
	}
	for _, want := range []string{"| sustained rate | 30,000/s | 40,000/s | 0.75× |", "`0123abcd`", "may still"} {
		if !strings.Contains(c.table(), want) {
			t.Errorf("%q is not in\n%s", want, c.table())
		}
	}
}

func TestLatencyHasALeadOnlyWithCPUToSpare(t *testing.T) {
	w := mustChoose(t, smallAlone)[0]
	ours, theirs := &system{name: "Ister"}, &system{name: "Kafka", isJVM: true}
	all := float64(runtime.NumCPU())
	for used, want := range map[[2]float64]bool{{0.1, 0.4}: true, {0.1, 0.6}: false, {0.6, 0.1}: false} {
		c := &comparison{
			systems: []*system{ours, theirs},
			samples: map[cell][][]float64{{w, ours}: {{1, used[0] * all}}, {w, theirs}: {{9, used[1] * all}}},
		}
		if _, has := c.lead(w, 0, theirs); has != want {
			t.Errorf("with shares %v of the cores: got a lead %v, expected %v", used, has, want)
		}
	}
}

func TestFirstRoundsComeFirstAndKillsLast(t *testing.T) {
	plan := steps(mustChoose(t, "gap,backlog,commits,memory"), 3)
	got := fmt.Sprint(xslices.Map(plan, func(s step) string { return s.work.name }))
	if want := "[commits backlog commits commits backlog backlog memory gap gap gap]"; got != want {
		t.Errorf("got %s, expected %s", got, want)
	}
	if _, _, err := choose("produce,comits", false); err == nil {
		t.Error("a misspelt name was accepted")
	}
}

func TestLongWorksRunOnlyByName(t *testing.T) {
	name := func(w *work) string { return w.name }
	byDefault := fmt.Sprint(xslices.Map(mustChoose(t, ""), name))
	for only, want := range map[string]string{
		"sweep": "[sweep-4 sweep-50]", "overload": "[overload]", "counts": "[counts]",
		"scale": "[scale-topics scale-join]",
	} {
		if got := fmt.Sprint(xslices.Map(mustChoose(t, only), name)); got != want || strings.Contains(byDefault, only) {
			t.Errorf("%s: got %s, expected %s; by default %s", only, got, want, byDefault)
		}
	}
}

func TestASweepEndsAtSaturationAndShowsOnlyWhatItMeasured(t *testing.T) {
	// The stall at 5,000 ends nothing, since the usual rates are always measured.
	ms := map[int]float64{2000: 1, 5000: 2000, 10_000: 10, 20_000: 100, 30_000: 10_000}
	values, err := climb(func(rate int) (float64, error) { return ms[rate], nil })
	if err != nil {
		t.Fatal(err)
	}
	ours, chosen := &system{name: "Ister"}, mustChoose(t, "sweep-4")
	c := &comparison{
		works: chosen, systems: []*system{ours}, disk: diskLimits{sync: time.Millisecond, speed: 1e9},
		samples: map[cell][][]float64{{chosen[0], ours}: {values}},
	}
	for _, want := range []string{"| p99 at 30,000/s | 10,000 ms |", "| p99 at 40,000/s |  |", "100 ms | 10,000/s |"} {
		if !strings.Contains(c.table(), want) {
			t.Errorf("%q is not in\n%s", want, c.table())
		}
	}
	var chart struct {
		Line struct {
			Points string `xml:"points,attr"`
		} `xml:"polyline"`
	}
	err = xml.Unmarshal([]byte(c.sweepChart()), &chart)
	if err != nil || chart.Line.Points != "100,290 129,108 178,235 275,180 372,70" {
		t.Errorf("got %v, %v", chart, err)
	}
}

func TestThePeakIsTheBestThroughputAlsoIfTheSystemCollapsesBeyondIt(t *testing.T) {
	taken := map[int]float64{10_000: 0, 20_000: 4000, 40_000: 19_000, 80_000: 5000, 160_000: 1e6}
	peak, err := findPeak(func(rate int) (float64, error) { return taken[rate], nil })
	if err != nil || peak != 19_000 {
		t.Errorf("got %v, %v", peak, err)
	}
	if throughput, slowest := servedShares([]float64{10, 30, 20}, 80); throughput != 75 || slowest != 50 {
		t.Errorf("got %v %% and %v %%", throughput, slowest)
	}
}

func TestChangesAreCountedBetweenResponses(t *testing.T) {
	var c changes
	for _, view := range []struct {
		epoch      int32
		isr, alive []int32
	}{
		{4, []int32{1, 2, 3}, []int32{1, 2, 3}},
		{4, []int32{1, 2}, []int32{1, 2, 3}},
		{6, []int32{1, 3}, []int32{1, 3}},
		{6, []int32{1, 2, 3}, []int32{1, 2, 3}},
	} {
		partition := kmsg.MetadataResponseTopicPartition{LeaderEpoch: view.epoch, ISR: view.isr}
		c.see(&kmsg.MetadataResponse{
			Topics: []kmsg.MetadataResponseTopic{{Partitions: []kmsg.MetadataResponseTopicPartition{partition}}},
			Brokers: xslices.Map(view.alive, func(id int32) kmsg.MetadataResponseBroker {
				return kmsg.MetadataResponseBroker{NodeID: id}
			}),
		})
	}
	if c.shrinks != 2 || c.leaderChanges != 2 || c.fences != 1 {
		t.Errorf("got %+v", c)
	}
}

func TestAnEventThatWasNotCountedIsNotZero(t *testing.T) {
	const report = "7,,a,1,100.00,,\n5,,ab,1,100.00,,\n<not supported>,,c,0,100.00,,\n"
	for events, want := range map[string]float64{"a": 7, "a ab": 12, "a c": unmeasured, "d": unmeasured} {
		if got := sumOf(strings.Fields(events), report); got != want {
			t.Errorf("%s: got %v, expected %v", events, got, want)
		}
	}
}
