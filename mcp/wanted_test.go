package mcp

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

var (
	tooFewBrokers = &adminv1.BrokersWanted{
		Brokers: 5, Present: 3, Reason: "LOAD", Detail: "they are busy", AddRacks: []string{"", ""},
	}
	tooManyBrokers = &adminv1.BrokersWanted{
		Brokers: 2, Present: 3, Reason: "LOAD", Detail: "they are idle", RemoveBrokerIds: []int32{3},
	}
	enoughBrokers = &adminv1.BrokersWanted{Brokers: 3, Present: 3, Reason: "HOLD", Detail: "they are held"}
)

func TestTheBalanceLeadsToTheWantedNumber(t *testing.T) {
	t.Parallel()
	for _, one := range []struct {
		wanted         *adminv1.BrokersWanted
		summary, first string
		firstsAnswer   string
	}{
		{tooFewBrokers, "5 brokers are wanted, and 3 are present: they are busy", addNodeName, "ister broker --join"},
		{tooManyBrokers, "2 brokers are wanted, and 3 are present: they are idle", "cluster_decommission", "plan_id"},
		{enoughBrokers, "3 brokers are wanted and present: they are held", "brokers_rebalance", "plan_id"},
	} {
		cluster := newStub(t)
		cluster.wanted = one.wanted
		c, _ := overPipes(t, newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} }), revisions[2])
		body := c.ok(callName, map[string]any{"tool": "brokers_balance"})
		first := body["next"].([]any)[0].(map[string]any)
		if !strings.Contains(body["summary"].(string), one.summary) || body["wanted"] == nil || first["tool"] != one.first {
			t.Errorf("%v: got %v", one.wanted, body)
		}
		answer := c.call(callName, first).body
		if !strings.Contains(string(mustJSON(answer)), one.firstsAnswer) {
			t.Errorf("%v: got %v", first, answer)
		}
		cluster.mu.Lock()
		if len(cluster.changes) > 0 {
			t.Errorf("%v has made the changes %v", first, cluster.changes)
		}
		cluster.mu.Unlock()
	}
}

func TestADiagnosisLeadsToTheWantedNumber(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, nil)
	for wanted, want := range map[*adminv1.BrokersWanted]string{
		tooFewBrokers: addNodeName, tooManyBrokers: "brokers_balance", enoughBrokers: "", nil: "",
	} {
		facts := health.Facts{Wanted: wanted}
		report := health.Judge(facts)
		report.Findings = xslices.Filter(report.Findings, func(f health.Finding) bool { return f.Severity == health.Info })
		a := s.diagnosis(facts, report)
		next := strings.Join(xslices.Map(a.next, func(n step) string { return n.Tool }), " ")
		if next != want || strings.Count(a.summary, "are wanted") != len(a.next) {
			t.Errorf("%v: got %q, and then %q", wanted, a.summary, next)
		}
	}
}

func firstThree(s *Server, about string) []string {
	found := s.toolsAbout(about)
	return xslices.Map(found[:min(len(found), 3)], func(t *tool) string { return t.name })
}

func TestQuestionsOfLoadAndSizeFindTheBalance(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, nil)
	questions := []string{
		"which broker is hot, and do I need another?", "hot broker", "overloaded broker", "client load",
		"broker utilization", "do I need more brokers", "capacity", "busy broker", "autoscale", "how many brokers",
		"scale down", "too many brokers", "saturated", "headroom",

		"should I scale up", "can I scale in", "is the cluster big enough", "is my cluster overprovisioned",
		"right-size the cluster", "capacity planning", "auto-scaling", "what should the HPA target", "KEDA metric",
		"desired broker count", "recommended number of nodes", "are brokers idle", "can we run with fewer brokers",
		"which broker has the most traffic", "busiest node", "CPU usage of the brokers", "network saturation",
		"are we near the limit", "cluster is maxed out", "will we survive the peak", "save money on brokers",
		"underutilised servers", "how loaded is the cluster", "hotspot", "where is the bottleneck",
		"how much more throughput can it take", "spare bandwidth", "are the disks filling up", "cluster sizing",
		"do we have enough nodes", "brokers under pressure", "is it time to add a broker", "can I remove a broker",
		"is the cluster too small", "traffic spike", "brokers can't keep up", "uneven load", "lead time",
		"producers are throttled", "do three brokers suffice", "downsize", "is the cluster oversized",

		"we expect double the volume on Black Friday", "are any brokers running hot", "one node does all the work",
		"could we get by with two servers", "optimal cluster size", "are we paying for too much hardware",
		"is Kafka struggling", "resource consumption per broker", "when will we outgrow this cluster",
		"do I have room for another workload", "shrink overnight", "is it safe to go from 6 to 3 brokers",
		"target replicas for the StatefulSet", "brokers at 90 percent", "horizontal scaling", "minimum brokers required",

		"is broker 2 melting", "the cluster feels sluggish at noon", "how close are we to the ceiling",
		"should we buy machines", "can I switch some nodes off at night", "does the cluster have slack",
		"which instance works hardest", "will it handle 10x", "provision for the launch", "brokers are bored",
		"reduce our cloud bill", "is three brokers overkill",
	}
	for _, about := range questions {
		if first := firstThree(s, about); !slices.Contains(first, "brokers_balance") {
			t.Errorf("%q finds %v", about, first)
		}
	}
}

// The words for the balance are common ones, so they must not take the place of the tool that does a task.
func TestATaskOnBrokersStillFindsItsToolFirst(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, nil)
	for about, want := range map[string]string{
		"add a broker": addNodeName, "I need to add a node": addNodeName, "scale up": addNodeName,
		"decommission a broker": "cluster_decommission", "drain a busy broker": "brokers_unload",
		"rebalance the load": "brokers_rebalance", "list brokers": "brokers_list",
		"cordon a busy broker": "brokers_cordon", "cluster status": "cluster_status",
		"I need to replace a broker": "brokers_replace", "hot partition": "topics_describe",
		"more partitions": "topics_add_partitions", "throttle moves": "cluster_moves_throttle",
	} {
		if first := firstThree(s, about); len(first) == 0 || first[0] != want {
			t.Errorf("%q finds %v, expected %s first", about, first, want)
		}
	}
}
