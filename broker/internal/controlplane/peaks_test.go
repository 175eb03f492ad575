package controlplane

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/traffic"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

func TestPeaksOutliveElectionsAndARollingRestart(t *testing.T) {
	var busy atomic.Pointer[model.Partition]
	counts := func() traffic.Counts {
		if id := busy.Load(); id != nil {
			return traffic.Counts{*id: {Written: 1 << 20}}
		}
		return nil
	}
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		first := controllerOf(t, nodes...)
		topic(t, first, "orders")
		orders := first.Image().SortedPartitions()[0].ID
		busy.Store(&orders)
		_ = sleep.For(t.Context(), 5*time.Second)
		busy.Store(nil)
		_ = sleep.For(t.Context(), 3*peaksEvery)
		peak := first.World().Peaks[orders].Written
		for _, n := range append([]*node{first}, nodes...) {
			n.kill()
			controllerOf(t, others(nodes, n)...)
			must(t, n, n.run())
			allReady(t, nodes...)
			_ = sleep.For(t.Context(), time.Second)
		}
		if w := controllerOf(t, nodes...).World(); peak == 0 || w.Peaks[orders].Written != peak || len(w.Traffic) > 0 {
			t.Errorf("the peak was %d; now the peaks are %v, and the traffic is %v", peak, w.Peaks, w.Traffic)
		}
	}, func(c *Config) { c.Traffic = counts })
}

func TestANewControllerGetsThePeaksThatOnlyAnotherVoterHas(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		const each = 2*peaksPerCall + 1
		first := controllerOf(t, nodes...)
		rest := others(nodes, first)
		first.kill()
		for i, n := range rest {
			rates := map[model.Partition]placement.Traffic{}
			for index := range int32(each) {
				rates[model.Partition{Topic: model.TopicID{byte(1 + i)}, Index: index}] = placement.Traffic{Written: 1}
			}
			n.peaks.with(func(peaks *traffic.Peaks) { peaks.Note(rates, n.now()) })
		}
		eventually(t, "both have all peaks", func() bool {
			hasAll := func(n *node) bool { return len(n.peaks.highest(n.now())) == 2*each }
			return hasAll(rest[0]) && hasAll(rest[1])
		})
	})
}
