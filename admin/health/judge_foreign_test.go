package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

func finding(t *testing.T, r Report, code string) Finding {
	t.Helper()
	at := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.Code == code })
	if at < 0 {
		t.Fatalf("no %s in %+v", code, r.Findings)
	}
	return r.Findings[at]
}

// withBrokerDown is a cluster whose broker 3 does not run.
func withBrokerDown() Facts {
	f := well()
	for i, host := range []string{"a", "b", "c"} {
		f.Brokers[i].Endpoints = &adminv1.Endpoints{Admin: host + ":50051", Kafka: host + ":6650", Raft: host + ":7650"}
	}
	stop(&f, 2)
	return f
}

func TestCommandThatStartsABrokerFoundsNoCluster(t *testing.T) {
	remedy := finding(t, Judge(withBrokerDown()), "BROKER_FENCED").Remedy
	if !strings.Contains(remedy, "--raft-addr c:7650 --join --seed-nodes a:7650,b:7650`") {
		t.Error(remedy)
	}
}

func TestForeignClusterAtAMembersAddressIsNamed(t *testing.T) {
	f := withBrokerDown()
	stranger := Node{ID: 1, Address: "c:50051", Status: &adminv1.GetStatusResponse{
		SelfNodeId: 1, ClusterId: "other", ControllerId: 1, Ready: true, Brokers: 1,
	}}
	f.Nodes = append([]Node{stranger}, f.Nodes...)
	r := Judge(f)
	if got := finding(t, r, "FOREIGN_CLUSTER"); got.Object != "node 3" || !strings.Contains(got.Message, "other") {
		t.Errorf("%+v", got)
	}
	remedy := finding(t, r, "BROKER_FENCED").Remedy
	if r.ClusterID != "c" || r.Controller != 2 || strings.Contains(remedy, "ister broker") {
		t.Errorf("%+v", r)
	}
}

func TestFencedBrokerThatRunsSaysWhy(t *testing.T) {
	for says, n := range map[string]Node{
		"older copy": {ID: 3, Status: &adminv1.GetStatusResponse{
			SelfNodeId: 3, ClusterId: "c", NotReadyReasons: []string{"its data directory is an older copy"},
		}},
		"expired": {ID: 3, Err: "no answer from c:50051: x509: certificate has expired or is not yet valid"},
	} {
		f := withBrokerDown()
		f.Nodes[2] = n
		got := finding(t, Judge(f), "BROKER_FENCED")
		if !strings.Contains(got.Message, says) || strings.Contains(got.Remedy, "start it again") {
			t.Errorf("%s: %+v", says, got)
		}
	}
}
