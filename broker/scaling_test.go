package broker

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/setups/porttest"
)

// joinToken makes a token for join. One whose answer was lost stays unused.
func (c *testCluster) joinToken(request *adminv1.CreateJoinTokenRequest) (made *adminv1.CreateJoinTokenResponse) {
	c.t.Helper()
	c.mustChange("", func() (err error) {
		made, err = c.admin.Cluster.CreateJoinToken(c.context(), request)
		return err
	})
	return made
}

// join starts a broker that asks to be let in by itself.
func (c *testCluster) join(token string) *testNode {
	c.t.Helper()
	return c.joinWith(token, nil)
}

func (c *testCluster) joinWith(token string, settings map[string]string) *testNode {
	c.t.Helper()
	dir := c.t.TempDir()
	file := filepath.Join(dir, "token")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
	var seeds []string
	for _, n := range c.nodes[:3] {
		seeds = append(seeds, n.config.RaftAddr)
	}
	own := map[string]string{
		"seed-nodes": strings.Join(seeds, ","), "auto-join": "true", "join-token-file": file, "rack": fmt.Sprint("rack-", len(c.nodes)+1), // replicas never get fewer racks
	}
	maps.Copy(own, settings)
	n := &testNode{config: testConfig(c.t, dir, len(c.nodes)+1, porttest.Addresses(c.t, 3), own)}
	c.nodes = append(c.nodes, n)
	n.start(c.t)
	return n
}

// gone waits until nodes have been removed and their processes have ended with the right status.
func (c *testCluster) gone(ids []int32, nodes ...*testNode) {
	c.t.Helper()
	eventually(c.t, "they are removed", func() bool {
		r, err := c.admin.Cluster.GetDecommission(c.context(), &adminv1.GetDecommissionRequest{NodeIds: ids})
		return err == nil && !slices.ContainsFunc(r.Departures, func(d *adminv1.Departure) bool { return !d.Removed })
	})
	for _, n := range nodes {
		if status := ExitStatus(n.broker.Wait(c.context())); status != ExitRemoved {
			c.t.Errorf("the process of a removed broker ends with %d", status)
		}
		n.kill()
	}
}

func (n *testNode) id() int32 {
	id, _ := n.broker.Self()
	return int32(id)
}

// One changed number is all that a person does: five brokers instead of three, and three again. The
// second time the controller and a voter go.
func TestBrokersJoinAndLeaveWithoutAHand(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	load := c.startLightLoad(c.topics(12))
	token := c.joinToken(&adminv1.CreateJoinTokenRequest{Uses: 2})
	started := time.Now()
	joined := []*testNode{c.join(token.Token), c.join(token.Token)}
	for _, n := range joined {
		n.ready(t)
	}
	t.Logf("both serve after %v", time.Since(started).Round(time.Millisecond))
	eventually(t, "they have their share", func() bool {
		r, err := c.admin.Brokers.ListBrokers(c.context(), &adminv1.ListBrokersRequest{})
		return err == nil && len(r.Brokers) == 5 && !slices.ContainsFunc(r.Brokers, func(b *adminv1.Broker) bool {
			return b.State != adminv1.Node_ACTIVE || b.Leaders < 2 || b.Leaders > 3
		})
	})
	t.Logf("balanced after %v", time.Since(started).Round(time.Millisecond))
	load.isLight.Store(false)

	status, err := c.admin.Cluster.GetStatus(c.context(), &adminv1.GetStatusRequest{})
	if err != nil || len(status.Voters) != 3 || status.WantedVoters != 3 {
		t.Fatalf("voters %v, wanted %d, %v", status.GetVoters(), status.GetWantedVoters(), err)
	}
	var leaving []*testNode
	var ids []int32
	for _, n := range c.nodes[:3] {
		if n.id() == status.ControllerId || len(leaving) == 0 {
			leaving, ids = append(leaving, n), append(ids, n.id())
		}
	}
	if len(leaving) == 1 { // the controller was the first
		leaving, ids = append(leaving, c.nodes[1]), append(ids, c.nodes[1].id())
	}
	started = time.Now()
	if _, err := c.admin.Cluster.Decommission(c.context(), &adminv1.DecommissionRequest{NodeIds: ids}); err != nil {
		t.Fatal(err)
	}
	c.gone(ids, leaving...)
	t.Logf("two have left after %v", time.Since(started).Round(time.Millisecond))
	c.nodes = slices.DeleteFunc(c.nodes, func(n *testNode) bool { return slices.Contains(leaving, n) })
	eventually(t, "three voters are left", func() bool {
		status, err := c.admin.Cluster.GetStatus(c.context(), &adminv1.GetStatusRequest{})
		return err == nil && len(status.Voters) == 3
	})
	load.progress()
	load.finish(c)
}

func TestDeadBrokerIsDecommissionedWithoutBeingAsked(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	topics := c.topics(4)
	token := c.joinToken(&adminv1.CreateJoinTokenRequest{})
	dead := c.nodes[2]
	id := dead.id()
	if _, err := c.admin.Cluster.Decommission(c.context(), &adminv1.DecommissionRequest{NodeIds: []int32{id}}); err == nil {
		t.Fatal("a broker that three replicas need was let go")
	}
	dead.kill()
	c.join(token.Token).ready(t)
	eventually(t, "the dead one can go", func() bool {
		_, err := c.admin.Cluster.Decommission(c.context(), &adminv1.DecommissionRequest{NodeIds: []int32{id}})
		return err == nil
	})
	c.gone([]int32{id})
	c.nodes = slices.Delete(c.nodes, 2, 3)
	load := c.startLoad(topics)
	load.finish(c)
}
