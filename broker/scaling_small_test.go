package broker

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/setups/porttest"
)

// startApart starts a broker that is not part of the cluster yet, and returns a client of it alone.
func (c *testCluster) startApart(ports []string, settings map[string]string) (*testNode, *client.Client) {
	c.t.Helper()
	n := &testNode{config: testConfig(c.t, c.t.TempDir(), len(c.nodes)+1, ports, settings)}
	c.nodes = append(c.nodes, n)
	n.start(c.t)
	admin, err := client.New(client.Options{Endpoints: []string{n.config.AdminAddr}, RetryFor: 1})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { admin.Close() })
	return n, admin
}

// The topic wants three replicas, as every internal one does, and has one.
func TestOnlyBrokerIsReplaced(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	topic, old := c.topics(1)[0], c.nodes[0]
	fresh, admin := c.startApart(porttest.Addresses(t, 3), map[string]string{"join": "true"})
	request := &adminv1.AddNodeRequest{NodeAddr: fresh.config.AdminAddr, Replaces: old.id()}
	if _, err := c.admin.Cluster.AddNode(c.context(), request); err != nil {
		t.Fatal(err)
	}
	c.admin = admin
	c.gone([]int32{request.Replaces}, old)
	c.nodes = c.nodes[1:]

	wants := func() int32 {
		r, err := admin.Topics.DescribeTopic(c.context(), &adminv1.DescribeTopicRequest{Name: topic})
		if err != nil {
			t.Fatal(err)
		}
		return r.GetTopic().GetReplicationFactor()
	}
	if wants() != 3 {
		t.Errorf("the topic wants %d replicas after the replacement, expected 3", wants())
	}
	resize := &adminv1.SetReplicationRequest{Name: topic, ReplicationFactor: 1}
	_, err := admin.Topics.SetReplication(c.context(), resize)
	if err != nil || wants() != 1 {
		t.Errorf("the topic wants %d replicas after it was set to 1 (%v)", wants(), err)
	}
}

func TestBrokerInNoClusterSaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	member, token := c.nodes[0].config.RaftAddr, filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("no-token\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ports := porttest.Addresses(t, 4)
	absent := ports[3]
	for _, one := range []struct {
		ports     []string
		settings  map[string]string
		says, not string
	}{
		{ports[:3], map[string]string{"seed-nodes": ports[2] + "," + absent}, "answers at " + absent, "brokers add"},
		{porttest.Addresses(t, 3), map[string]string{"join": "true"}, "brokers add", "seed"},
		{
			porttest.Addresses(t, 3),
			map[string]string{"auto-join": "true", "seed-nodes": member, "join-token-file": token},
			"join-tokens create", "brokers add",
		},
	} {
		_, admin := c.startApart(one.ports, one.settings)
		eventually(t, "the refusal says "+one.says, func() bool {
			_, err := admin.Topics.CreateTopic(c.context(), &adminv1.CreateTopicRequest{Name: "t"})
			r := client.AsRefusal(err)
			return r != nil && strings.Contains(r.Advice, one.says) && !strings.Contains(r.Advice, one.not)
		})
	}
}

func TestResultsWarnOfFewerThanThreeVoters(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	type answer interface{ GetWarnings() []*adminv1.Finding }
	warns := func(what string) func(answer, error) {
		return func(r answer, err error) {
			t.Helper()
			isSmall := func(f *adminv1.Finding) bool { return f.GetCode() == "QUORUM_SMALL" }
			if err != nil || !slices.ContainsFunc(r.GetWarnings(), isSmall) {
				t.Errorf("%s: the warnings are %v (%v)", what, r.GetWarnings(), err)
			}
		}
	}
	ctx, cluster := c.context(), c.admin.Cluster
	warns("decommission")(cluster.Decommission(ctx, &adminv1.DecommissionRequest{NodeIds: []int32{3}, DryRun: true}))
	warns("scale-in")(c.admin.Scaling.GetScaleIn(ctx, &adminv1.GetScaleInRequest{NodeId: 3}))
	warns("remove-node")(cluster.RemoveNode(ctx, &adminv1.RemoveNodeRequest{NodeId: 3, DryRun: true}))
	warns("demote-node")(cluster.DemoteNode(ctx, &adminv1.DemoteNodeRequest{NodeId: 3}))
	// This comes last, since the controller then demotes voters by itself.
	warns("voters set")(cluster.SetVoters(ctx, &adminv1.SetVotersRequest{Voters: 1}))
}
