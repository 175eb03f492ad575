package controlplane

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/sizing"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

func TestTheWantedNumberAndTheDaysDemandOutliveElections(t *testing.T) {
	var isBusy atomic.Bool
	report := func() membership.Report {
		r := membership.Report{Known: true, Figure: clientload.Figure{Unknown: clientload.Measuring}}
		if isBusy.Load() {
			use := bandwidth.Use{Clients: 90 << 20, Capacity: 100 << 20}
			r.Load = bandwidth.Load{Sent: use, Received: use}
			r.Figure = clientload.Figure{Ratio: 0.9, Resource: clientload.LinkIn}
		}
		return r
	}
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		first := controllerOf(t, nodes...)
		wanted := func(n *node) (wish sizing.Wish) {
			eventually(t, "it has decided", func() (isDecided bool) {
				wish, isDecided = n.BrokersWanted()
				return isDecided
			})
			return wish
		}
		isBusy.Store(true)
		_ = sleep.For(t.Context(), 15*time.Second)
		if wish := wanted(first); wish.Brokers != 5 {
			t.Fatalf("%d are wanted: %s", wish.Brokers, wish.Detail())
		}
		isBusy.Store(false)
		_ = sleep.For(t.Context(), 2*peaksEvery)
		for _, n := range append([]*node{first}, nodes...) {
			n.kill()
			if wish := wanted(controllerOf(t, others(nodes, n)...)); wish.Brokers != 5 {
				t.Fatalf("%d are wanted after an election: %s", wish.Brokers, wish.Detail())
			}
			must(t, n, n.run())
			allReady(t, nodes...)
			_ = sleep.For(t.Context(), time.Second)
		}
		if _, isDecided := others(nodes, controllerOf(t, nodes...))[0].BrokersWanted(); isDecided {
			t.Error("a node that is not the controller has a number")
		}
		if news := controllerOf(t, nodes...).demands.since(time.Time{}); len(news.Slots) == 0 {
			t.Error("the demand is forgotten")
		}
	}, func(c *Config) { c.Report = report })
}
