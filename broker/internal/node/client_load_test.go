package node

import (
	"math"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"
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
			reported, isKnown := c.controller().control.Standing().Loads[id].Share()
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
