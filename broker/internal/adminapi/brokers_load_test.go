package adminapi_test

import (
	"strings"
	"testing"
)

func (c *cluster) prints(t *testing.T, line string, words ...string) string {
	t.Helper()
	out, errors, _ := c.admin(2, line)
	for _, word := range words {
		if !strings.Contains(out, word) {
			t.Errorf("admin %s: %q is not in\n%s%s", line, word, out, errors)
		}
	}
	return out
}

func TestEveryPlanShowsTrafficAndDiskUse(t *testing.T) {
	c := newCluster(t, 4)
	c.prints(t, "brokers cordon --broker-id 4")
	c.prints(t, "topics create orders --partitions 12")
	c.prints(t, "brokers uncordon --broker-id 4")
	newcomer := c.listen(0).address
	for _, line := range []string{
		"brokers balance",
		"brokers rebalance --dry-run",
		"brokers unload --broker-id 3 --dry-run",
		"brokers add " + newcomer + " --dry-run",
		"brokers replace 3 --with " + newcomer + " --dry-run",
		"cluster decommission 3 --dry-run",
		"topics move orders --to 2 --dry-run",
		"topics set-replication orders 4 --dry-run",
		"cluster onboarding plan --node-id 4",
		"cluster scale-in plan --node-id 3",
	} {
		c.isFlooded.Store(false)
		if out := c.prints(t, line, "TRAFFIC IN", "unknown", "50%"); strings.Contains(out, "B/s") {
			t.Errorf("admin %s shows a rate that nobody has measured:\n%s", line, out)
		}
		c.isFlooded.Store(true)
		c.prints(t, line, "MiB/s")
	}
	c.prints(t, "cluster health --output json", "TRAFFIC_UNEVEN")
}

func TestEveryRemovalFromASaturatedClusterWarns(t *testing.T) {
	c := newCluster(t, 4)
	c.prints(t, "topics create orders --partitions 12")
	const warning = "Warning [CAPACITY_AT_RISK]"
	for _, line := range []string{
		"brokers unload --broker-id 4 --dry-run",
		"brokers remove 4 --dry-run",
		"cluster preflight decommission 4",
		"cluster preflight remove 4",
		"cluster scale-in plan --node-id 4",
		"cluster scale-in start --node-id 4",
		"cluster remove-node --node-id 4 --dry-run",
		"cluster decommission 4",
	} {
		c.isFlooded.Store(false)
		calm, _, calmExit := c.admin(2, line)
		c.isFlooded.Store(true)
		flooded, errors, exit := c.admin(2, line)
		if strings.Contains(calm, warning) || strings.Count(flooded, warning) != 1 || exit != calmExit {
			t.Errorf("admin %s: exit %d\n%s\nand saturated: exit %d\n%s%s", line, calmExit, calm, exit, flooded, errors)
		}
	}
}

func TestClientLoadNamesItsResourceOrWhyItIsUnknown(t *testing.T) {
	c := newCluster(t, 4)
	c.prints(t, "topics create orders --partitions 12")
	c.isFlooded.Store(true)
	if out := c.prints(t, "brokers balance", "CLIENT LOAD", " 90% (link in)\n"); strings.Count(out, " unknown\n") != 3 {
		t.Errorf("want three brokers of unknown load:\n%s", out)
	}
	c.prints(t, "brokers balance --output json", `"client_load_ratio": 0.9`, `"client_load_ratio": null`,
		`"client_load_resource": "link_in"`, `"client_load_unknown_reason": "the broker is measuring`)
	c.prints(t, "brokers balance", "broker 2 is unknown (the broker is measuring",
		"brokers 3, 4 is unknown (the broker reports none")
	c.prints(t, "cluster decommission 4 --dry-run", "120 % of the capacity of broker 1")
}
