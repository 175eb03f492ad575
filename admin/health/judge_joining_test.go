package health

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestOnlyAnEmptyNewBrokerThatRunsMayBeFenced(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*adminv1.Broker, *Node)
		status Status
		code   string
	}{
		"it reads the metadata": {func(*adminv1.Broker, *Node) {}, Degraded, "BROKER_NOT_READY"},
		"it became ready after the brokers were listed": {
			func(_ *adminv1.Broker, n *Node) { n.Status.Ready, n.Status.NotReadyReasons = true, nil },
			Degraded, "BROKER_NOT_READY",
		},
		"it is down":      {func(_ *adminv1.Broker, n *Node) { n.Status = nil }, Unhealthy, "BROKER_FENCED"},
		"it has replicas": {func(b *adminv1.Broker, _ *Node) { b.Replicas = 1 }, Unhealthy, "BROKER_FENCED"},
		"it is not new":   {func(b *adminv1.Broker, _ *Node) { b.State = adminv1.Node_ACTIVE }, Unhealthy, "BROKER_FENCED"},
	} {
		b := &adminv1.Broker{BrokerId: 4, State: adminv1.Node_JOINING, Fenced: true}
		n := Node{ID: 4, Status: &adminv1.GetStatusResponse{
			SelfNodeId: 4, ClusterId: "c", ControllerId: 2, SelfVersion: "1", NotReadyReasons: []string{"catching up"},
		}}
		c.change(b, &n)
		f := well()
		f.Brokers, f.Nodes = append(f.Brokers, b), append(f.Nodes, n)
		f.Members.Members = append(f.Members.Members,
			&adminv1.Member{NodeId: 4, Role: adminv1.Member_LEARNER, State: b.State, Fenced: true})
		if r := Judge(f); r.Status != c.status || len(r.Findings) == 0 || r.Findings[0].Code != c.code {
			t.Errorf("%s: %s, %+v", name, r.Status, r.Findings)
		}
	}
}
