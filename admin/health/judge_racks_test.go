package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

func inRacks(f *Facts, found ...*adminv1.Finding) {
	for i, b := range f.Brokers {
		b.Rack = string(rune('a' + i))
	}
	f.RackSpread = &adminv1.RackSpread{Findings: found}
}

func waitingFor(reasons ...string) func(*Facts) {
	return func(f *Facts) {
		f.Nodes = append(f.Nodes, Node{Address: "h4:1", Status: &adminv1.GetStatusResponse{NotReadyReasons: reasons}})
	}
}

// Each case has exactly one finding, which says this in its message or its remedy; or none.
func TestFindingsOnScalingSayWhatHelps(t *testing.T) {
	crowded := func(topic string) *adminv1.Finding {
		return &adminv1.Finding{Code: "REPLICAS_SHARE_RACK", About: &adminv1.Subject{Topic: topic}, Remedy: "rebalance"}
	}
	for name, c := range map[string]struct {
		plant      func(*Facts)
		status     Status
		code, says string
	}{
		"all is spread": {func(f *Facts) { inRacks(f) }, Healthy, "", ""},
		"two topics are not": {
			func(f *Facts) { inRacks(f, crowded("/default/a"), crowded("/default/b")) },
			Degraded, "REPLICAS_SHARE_RACK", "/default/a, /default/b",
		},
		"the voters are not": {
			func(f *Facts) { inRacks(f, &adminv1.Finding{Code: "VOTERS_SHARE_RACK", Remedy: "promote"}) },
			Degraded, "VOTERS_SHARE_RACK", "promote",
		},
		"a broker has no rack": {
			func(f *Facts) { inRacks(f); f.Brokers[1].Rack = "" }, Healthy, "BROKER_WITHOUT_RACK", "--rack",
		},
		"a seed waits": {
			waitingFor("waits for the other seed nodes", "no seed node answers at h5:2"),
			Healthy, "BROKER_WAITS", "h5:2",
		},
		"a token is refused": {
			waitingFor("waits to be let in", "JOIN_TOKEN_INVALID"), Healthy, "BROKER_WAITS", "JOIN_TOKEN_INVALID",
		},
		"the third broker was never active": {func(f *Facts) {
			f.Members.Members[2].Role, f.Members.Members[2].State = adminv1.Member_LEARNER, adminv1.Node_JOINING
		}, Degraded, "QUORUM_SMALL", "`brokers activate --broker-id 3`, then `cluster voters set 3`"},
		"offsets have one replica in a cluster that has grown again": {func(f *Facts) {
			f.Topics[0].Name, f.Topics[0].ReplicationFactor = "/default/__consumer_offsets", 1
		}, Healthy, "INTERNAL_TOPIC_FEW_REPLICAS", "set-replication /default/__consumer_offsets 3"},
	} {
		f := well()
		c.plant(&f)
		r := Judge(f)
		isExpected := func(f Finding) bool { return f.Code == c.code && strings.Contains(f.Message+f.Remedy, c.says) }
		if r.Status != c.status || len(r.Findings) != min(1, len(c.code)) ||
			c.code != "" && !slices.ContainsFunc(r.Findings, isExpected) {
			t.Errorf("%s: %s, %+v", name, r.Status, r.Findings)
		}
	}
}
