package broker

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/setups/porttest"
)

func TestBrokerWithoutAKeyJoinsWhileTLSIsOptional(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_OPTIONAL})
	n := &testNode{config: testConfig(t, t.TempDir(), 2, porttest.Addresses(t, 3), map[string]string{"join": "true"})}
	c.nodes = append(c.nodes, n)
	n.start(t)
	_, err := c.admin.Cluster.AddNode(c.context(), &adminv1.AddNodeRequest{NodeAddr: n.config.AdminAddr})
	c.mustNot(err)
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_REQUIRED, DryRun: true}) // Every node has a certificate.
}

func TestBrokerThatRefusesToJoinDoesNotBecomeAMember(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	ports := porttest.Addresses(t, 4)
	formsAnother := map[string]string{"seed-nodes": ports[2] + "," + ports[3]}
	n := &testNode{config: testConfig(t, t.TempDir(), 2, ports, formsAnother)}
	c.nodes = append(c.nodes, n)
	n.start(t)
	for _, isDryRun := range []bool{true, false} {
		request := &adminv1.AddNodeRequest{NodeAddr: n.config.AdminAddr, DryRun: isDryRun}
		if _, err := c.admin.Cluster.AddNode(c.context(), request); !client.IsReason(err, "NODE_STATE_CONFLICT") {
			t.Errorf("dry run %v: got %v, expected NODE_STATE_CONFLICT", isDryRun, err)
		}
	}
	listed, err := c.admin.Brokers.ListBrokers(c.context(), &adminv1.ListBrokersRequest{})
	c.mustNot(err)
	if len(listed.GetBrokers()) != 1 {
		t.Errorf("the brokers are %v", listed.GetBrokers())
	}
}
