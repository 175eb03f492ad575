package node

import (
	"math"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/clientload"
)

func TestClientLoadReachesTheMetricAndTheController(t *testing.T) {
	const capacity, measured = 2 << 20, 8 * time.Second
	inVirtualTime(t, map[string]string{"capacity-bytes-per-second": "2MiB"}, func(c *virtualCluster) {
		expect := func(n *virtualNode, want float64) {
			page := httptest.NewRecorder()
			n.metrics.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
			_, rest, _ := strings.Cut(page.Body.String(), "\nister_client_load_ratio ")
			value, _, _ := strings.Cut(rest, "\n")
			metric, err := strconv.ParseFloat(value, 64)
			id, _ := n.Self()
			figure := c.controller().control.Standing().Figures[id]
			reported, isKnown := figure.Ratio, figure.IsKnown()
			if err != nil || !isKnown || max(math.Abs(metric-want), math.Abs(reported-want)) > 0.03 {
				c.t.Errorf("node %d has the metric %q and reports %.2f, want %.2f", id, value, reported, want)
			}
		}
		leader := c.controller()
		follower := c.others(leader)[0]
		c.createLedBy(leader, "steady", 1)
		p := &producer{
			id: "steady", topic: "steady", partitions: 1, batchBytes: 32 << 10, acks: -1, inFlight: 1,
			pause: 50 * time.Millisecond,
		}
		stop := c.startProducers(leader, p)
		c.wait(measured)
		stop()
		written := float64(p.acked) / measured.Seconds() / capacity
		if written < 0.1 {
			c.t.Fatalf("the producer used only %.2f of the capacity", written)
		}
		expect(leader, 2*written) // It sends to two followers.
		expect(follower, written)
		c.wait(measured)
		expect(leader, 0)
		expect(follower, 0)
	})
}

// The links of the simulated network are between pairs of machines, so each node has twice their rate.
func TestClientLoadIsMeasuredWithoutASettingAndOutlivesARestart(t *testing.T) {
	const pairRate = 1 << 20
	inVirtualTime(t, nil, func(c *virtualCluster) {
		leader := c.controller()
		follower := c.others(leader)[0]
		c.createLedBy(leader, "steady", 1)
		for _, from := range c.nodes {
			for _, to := range c.others(from) {
				c.network.Narrow(from.host, to.host, pairRate)
			}
		}
		p := &producer{
			id: "steady", topic: "steady", partitions: 1, batchBytes: 16 << 10, acks: -1, inFlight: 1,
			pause: 20 * time.Millisecond,
		}
		defer c.startProducers(leader, p)()
		expect := func(n *virtualNode, resource clientload.Resource) {
			t.Helper()
			report := n.data.Report()
			want := float64(max(report.Load.Sent.Clients, report.Load.Received.Clients)) / (2 * pairRate)
			if got := report.Figure; want < 0.15 || got.Resource != resource || math.Abs(got.Ratio-want) > 0.1 {
				t.Errorf("%s has %+v, want %.2f of %s: %+v", n.host, got, want, resource, report.Load)
			}
		}
		c.wait(30 * time.Second)
		expect(leader, clientload.LinkOut)
		expect(follower, clientload.LinkIn)

		follower.kill()
		c.start(follower)
		c.awaitReady(follower)
		c.wait(3 * time.Second)
		if report := follower.data.Report(); !report.Figure.IsKnown() || report.Load.Received.Estimate == 0 {
			t.Errorf("after a restart it has %+v and %+v", report.Figure, report.Load)
		}
	})
}
