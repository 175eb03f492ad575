package realnode

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// lifecycleSteps is the most commands that the operator gives for one node in a row, and lifecyclePause the
	// longest time between two of them.
	lifecycleSteps = 6
	lifecyclePause = 3 * time.Second
	// tryBound is how long a command is repeated that the cluster may refuse.
	tryBound = 15 * time.Second
)

// command is one that the cluster may refuse, for a node that must be a member.
type command struct {
	name string
	call func(o *operator, ctx context.Context, url string, node int32) error
}

const reason = "simulation"

var (
	cordon = command{"cordon", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.brokers(url).Cordon(ctx, &adminv1.CordonRequest{BrokerId: node, Reason: reason})
		return err
	}}
	uncordon = command{"uncordon", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.brokers(url).Uncordon(ctx, &adminv1.UncordonRequest{BrokerId: node, Reason: reason})
		return err
	}}
	unload = command{"unload", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.brokers(url).Unload(ctx, &adminv1.UnloadRequest{BrokerId: node})
		return err
	}}
	activate = command{"activate", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.brokers(url).Activate(ctx, &adminv1.ActivateRequest{BrokerId: node, Reason: reason})
		return err
	}}
	demote = command{"demote", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.nodes(url).DemoteNode(ctx, &adminv1.DemoteNodeRequest{NodeId: node})
		return err
	}}
	promote = command{"promote", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.nodes(url).PromoteNode(ctx, &adminv1.PromoteNodeRequest{NodeId: node})
		return err
	}}
	lead = command{"give the controller role to", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.nodes(url).TransferLeadership(ctx, &adminv1.TransferLeadershipRequest{ToNodeId: node})
		return err
	}}
	balance = command{"rebalance beside", func(o *operator, ctx context.Context, url string, _ int32) error {
		_, err := o.brokers(url).Rebalance(ctx, &adminv1.RebalanceRequest{})
		return err
	}}
	move = command{"move a topic to", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.topics(url).MoveTopic(ctx, &adminv1.MoveTopicRequest{Name: "/default/" + keptTopic, ToBrokerId: node, Replicas: true})
		return err
	}}
	decommission = command{"decommission", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.nodes(url).Decommission(ctx, &adminv1.DecommissionRequest{NodeIds: []int32{node}, Reason: reason})
		return err
	}}
	keep = command{"cancel the decommission of", func(o *operator, ctx context.Context, url string, node int32) error {
		_, err := o.nodes(url).Decommission(ctx, &adminv1.DecommissionRequest{NodeIds: []int32{node}, Cancel: true, Reason: reason})
		return err
	}}

	lifecycle = []command{cordon, uncordon, unload, unload, activate, demote, promote, lead, balance, move, decommission, decommission, keep}
)

// try repeats a command until the cluster has carried it out or refused it, and reports which.
func (o *operator) try(c command, node model.NodeID) bool {
	c0, last := o.cluster, ""
	for end := time.Now().Add(tryBound); c0.ctx.Err() == nil && time.Now().Before(end); _ = sleep.For(c0.ctx, callPause) {
		for _, m := range c0.all() {
			if m.running() == nil || m.isRemoved() {
				continue
			}
			err := c.call(o, c0.ctx, "http://"+m.config.AdminAddr, int32(node))
			if err == nil {
				c0.sayf("operator: %s node %v: done", c.name, node)
				return true
			}
			if last = err.Error(); !isUnanswered(err) {
				c0.sayf("operator: %s node %v: refused: %s", c.name, node, last)
				return false
			}
		}
	}
	c0.sayf("operator: %s node %v: given up: %s", c.name, node, last)
	return false
}

// isUnanswered reports an error after which another node, or the same one later, may do as asked.
func isUnanswered(err error) bool {
	code := connect.CodeOf(err)
	return code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded || code == connect.CodeUnknown
}

// wander leads a node through its life: any commands in any order, and in the end back to work, unless it has left by then.
func wander(c *cluster, f fault) func() {
	m, o, random := c.machine(f.target), c.operator, rand.New(rand.NewPCG(f.seed, 3))
	id := o.nodeID(m)
	if id == model.NoNode || !m.claim() {
		return nil
	}
	mayLeave := o.leave()
	mayDemote := o.mayDemote(mayLeave)
	for range 2 + random.IntN(lifecycleSteps-1) {
		next := lifecycle[random.IntN(len(lifecycle))]
		if (mayLeave || next.name != decommission.name) && (mayDemote || next.name != demote.name) {
			o.try(next, id)
		}
		_ = sleep.For(c.ctx, time.Duration(random.Int64N(int64(lifecyclePause))))
	}
	o.restore(m, id, mayLeave)
	return nil
}

// mayDemote is false where two voters would be left and one of them may be lost for ever. No broker helps then.
// Without a controller the voters are unknown, so it is false too.
func (o *operator) mayDemote(mayLeave bool) bool {
	if !o.cluster.plan.losesMachine() {
		return true
	}
	controller := o.cluster.controller()
	if !mayLeave || controller == nil {
		return false
	}
	n := controller.running()
	if n == nil {
		return false
	}
	voters := len(n.Voters())
	learners := len(o.cluster.image().Nodes) - voters
	o.mu.Lock()
	defer o.mu.Unlock()
	// Raft still counts the voters that other faults are about to take away. The operator does not, but it counts
	// learners and nodes that are not yet added.
	return voters > nodesKept && o.members-learners >= nodesKept
}

// restore takes a node back to work, or notes that it has left. Whatever it was told before must not be in the way.
func (o *operator) restore(m *machine, id model.NodeID, mayLeave bool) {
	name := fmt.Sprintf("take node %v back", id)
	o.do(name, func(ctx context.Context, url string) error {
		// A command whose outcome is unknown may still be committed by the next controller. The metadata tells only
		// after a controller has answered this call.
		cancelErr := keep.call(o, ctx, url, int32(id))
		n := o.cluster.image().Nodes[id]
		switch {
		case n == nil && o.cluster.image().Tombstones[id] != nil:
			m.becomeRemoved()
			return nil
		case n == nil:
			return fmt.Errorf("no node that runs knows node %v", id)
		case cancelErr != nil:
			return fmt.Errorf("cancel its decommission: %w", cancelErr)
		case n.State != metadata.NodeActive:
			if err := activate.call(o, ctx, url, int32(id)); err != nil {
				return fmt.Errorf("activate it: %w", err)
			}
		}
		if o.cluster.image().Voters > 0 {
			return nil // the controller chooses the voters
		}
		if err := promote.call(o, ctx, url, int32(id)); err != nil {
			return fmt.Errorf("promote it: %w", err)
		}
		return nil
	})
	if m.isRemoved() {
		return
	}
	m.unclaim()
	if mayLeave {
		o.join()
	}
}

// joinByToken starts a machine that joins by itself.
func joinByToken(c *cluster, f fault) func() {
	var token string
	if !c.operator.do("make a join token", func(ctx context.Context, url string) error {
		r, err := c.operator.nodes(url).CreateJoinToken(ctx, &adminv1.CreateJoinTokenRequest{})
		token = r.GetToken()
		return err
	}) {
		return nil
	}
	file, err := os.CreateTemp("", "join-token") // a node reads it from the operating system
	if err == nil {
		_, err = file.WriteString(token)
		_ = file.Close()
	}
	if err != nil {
		c.fail("live", "write a join token: %v", err)
		return nil
	}
	c.whenOver(func() { _ = os.Remove(file.Name()) })
	m := c.addMachine(0)
	m.config.Join, m.config.AutoJoin, m.config.JoinTokenFile = false, true, file.Name()
	for i := range c.plan.nodes {
		m.config.SeedNodes = append(m.config.SeedNodes, c.machine(i+1).raftAddress())
	}
	c.operator.join()
	m.start()
	return nil
}

// changeTopic makes a topic, changes what can be changed of it, and deletes it.
func changeTopic(c *cluster, f fault) func() {
	o, name, random := c.operator, fmt.Sprintf("changed-%d", f.number), rand.New(rand.NewPCG(f.seed, 4))
	if !o.createTopic(name, 1, nil) {
		return nil
	}
	full := "/default/" + name
	for _, change := range []command{
		{"add partitions beside", func(o *operator, ctx context.Context, url string, _ int32) error {
			_, err := o.topics(url).AddPartitions(ctx, &adminv1.AddPartitionsRequest{Name: full, Partitions: 2 + random.Int32N(3)})
			return err
		}},
		{"change copies beside", func(o *operator, ctx context.Context, url string, _ int32) error {
			_, err := o.topics(url).SetReplication(ctx, &adminv1.SetReplicationRequest{Name: full, ReplicationFactor: 1 + random.Int32N(3)})
			return err
		}},
		{"change settings beside", func(o *operator, ctx context.Context, url string, _ int32) error {
			_, err := o.topics(url).AlterTopic(ctx, &adminv1.AlterTopicRequest{Name: full, Config: map[string]string{
				metadata.KeySegmentBytes: "32768", metadata.KeyRetentionMs: "60000",
			}})
			return err
		}},
	} {
		o.try(change, model.NodeID(f.target))
		_ = sleep.For(c.ctx, time.Duration(random.Int64N(int64(lifecyclePause))))
	}
	return func() { o.deleteTopic(name) }
}
