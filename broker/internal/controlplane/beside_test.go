package controlplane

import (
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// scene is a cluster of five without a data plane, so no copy ends. The endless move goes from one node to another;
// the controller, a and b have no part in it.
type scene struct {
	t                          *testing.T
	controller, from, to, a, b *node
	endless                    model.OperationID
}

func withEndlessMove(t *testing.T, start metadata.StartOperation, test func(*scene)) {
	inVirtualTime(t, 5, func(t *testing.T, _ *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		rest := others(nodes, c)
		s := &scene{t: t, controller: c, from: rest[0], to: rest[1], a: rest[2], b: rest[3]}
		p := s.create("archive", 1, s.from)
		start.Moves = []*metadata.Move{{Partition: p, From: []model.NodeID{id(s.from)}, To: []model.NodeID{id(s.to)}}}
		start.PlacementRevision = c.Image().PlacementRevision
		if start.Kind == metadata.OpUnload {
			start.Node = id(s.from)
		}
		s.endless = c.Image().NextOperation
		s.propose(&start)
		s.await("the move begins", func(im *metadata.Image) bool { return len(im.Partition(p).Adding) > 0 })
		test(s)
	}, func(c *Config) {
		c.Timing.Prefer = time.Second
		c.Timing.Balance = time.Second
		c.Limits.StallAfter = time.Hour
	})
}

func (s *scene) propose(cmd metadata.Command) {
	s.t.Helper()
	_, err := s.controller.Propose(s.t.Context(), cmd)
	check(s.t, err)
}

// create returns the first partition of a new topic.
func (s *scene) create(name string, partitions int, on ...*node) model.Partition {
	s.propose(&metadata.CreateTopic{
		Name:       model.TopicName{Namespace: model.DefaultNamespace, Topic: name},
		Assignment: slices.Repeat([][]model.NodeID{xslices.Map(on, id)}, partitions),
	})
	return s.controller.Image().TopicByKafkaName(name).Partitions[0].ID
}

func (s *scene) await(what string, holds func(*metadata.Image) bool) {
	s.t.Helper()
	for began := time.Now(); !holds(s.controller.Image()); _ = sleep.For(s.t.Context(), 100*time.Millisecond) {
		if time.Since(began) > 30*time.Second { // virtual
			s.t.Fatalf("expected within 30 s: %s", what)
		}
	}
}

func (s *scene) awaitCopy(name string) {
	s.t.Helper()
	isCopied := func(p *metadata.Partition) bool { return len(p.Adding) > 0 }
	s.await("a copy of "+name+" begins", func(im *metadata.Image) bool {
		return slices.ContainsFunc(im.TopicByKafkaName(name).Partitions, isCopied)
	})
}

func (s *scene) awaitLeader(p model.Partition, leader *node) {
	s.t.Helper()
	s.await("leadership changes", func(im *metadata.Image) bool { return im.Partition(p).Leader == id(leader) })
}

func (s *scene) setState(state metadata.NodeState, nodes ...*node) {
	for _, n := range nodes {
		s.propose(&metadata.SetNodeState{ID: id(n), State: state})
	}
}

func (s *scene) share() {
	s.create("t", 10, s.a)
	s.setState(metadata.NodeCordoned, s.b)
	s.propose(&metadata.Serve{Nodes: []model.NodeID{id(s.b)}})
	s.awaitCopy("t")
	s.await("the join ends", func(im *metadata.Image) bool { return im.Nodes[id(s.b)].Goal == "" })
}

// automaticActions each give the controller a cause to act by itself, and wait until it does.
var automaticActions = map[string]func(*scene){
	"share": (*scene).share,
	"preferred leader": func(s *scene) {
		p := s.create("t", 1, s.a, s.b)
		s.propose(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: p, Leader: id(s.b)}}})
		s.awaitLeader(p, s.a)
	},
	"failover": func(s *scene) {
		p := s.create("t", 1, s.a, s.b)
		s.a.kill()
		s.awaitLeader(p, s.b)
	},
	"relief": func(s *scene) {
		p := s.create("t", 1, s.a, s.b)
		s.setState(metadata.NodeCordoned, s.a)
		s.setState(metadata.NodeDraining, s.a)
		s.awaitLeader(p, s.b)
	},
	"healing": func(s *scene) {
		s.setState(metadata.NodeCordoned, s.a, s.b, s.to)
		s.propose(&metadata.CreateTopic{
			Name:   model.TopicName{Namespace: model.DefaultNamespace, Topic: "t"},
			Config: map[string]string{metadata.KeyMinISR: "1"},
		})
		s.setState(metadata.NodeActive, s.a, s.b, s.to)
		s.awaitCopy("t")
	},
	"balancing": func(s *scene) {
		s.create("t", 20, s.a)
		s.propose(&metadata.SetBalancing{Balancing: metadata.Balancing{Mode: metadata.BalancingOn}})
		s.awaitCopy("t")
	},
	"rebuild": func(s *scene) {
		s.create("t", 1, s.a, s.b)
		s.propose(&metadata.SetBalancing{Balancing: metadata.Balancing{RebuildAfter: 10 * time.Second}})
		s.a.kill()
		s.awaitCopy("t")
	},
	"drain and removal": func(s *scene) {
		s.create("t", 1, s.a)
		empty := id(s.b)
		s.propose(&metadata.Decommission{Nodes: []model.NodeID{id(s.a), empty}, Voters: 3})
		s.awaitCopy("t")
		s.await("the empty node is removed", func(im *metadata.Image) bool { return im.Nodes[empty] == nil })
	},
}

func TestEndlessMoveHoldsUpNoAutomaticAction(t *testing.T) {
	for _, start := range []metadata.StartOperation{
		{Kind: metadata.OpRebalance, Actor: operation.System, Key: operation.RebalanceKey(0)},
		{Kind: metadata.OpRebalance, Actor: "anna", Key: operation.RebalanceKey(operation.BalancingMoves)},
		{Kind: metadata.OpHeal, Actor: operation.System, Key: "heal"},
		{Kind: metadata.OpUnload, Key: "unload"},
		{Kind: metadata.OpMoveTopic, Key: "move"},
		{Kind: metadata.OpResize, Key: "resize"},
		{Kind: metadata.OpReassign, Key: "reassign"},
	} {
		for name, act := range automaticActions {
			t.Run(start.Key+"/"+name, func(t *testing.T) {
				withEndlessMove(t, start, func(s *scene) {
					act(s)
					if o := s.controller.Image().Operations[s.endless]; o.State != metadata.OpRunning {
						s.t.Errorf("the endless operation is %s: %s", o.State, o.Message)
					}
				})
			})
		}
	}
}

func TestShareBesideAnOperationIsPlannedAgainAtItsEnd(t *testing.T) {
	withEndlessMove(t, metadata.StartOperation{Kind: metadata.OpReassign, Key: "reassign"}, func(s *scene) {
		s.share()
		_ = sleep.For(s.t.Context(), time.Second)
		before := s.controller.Image().Revision
		_ = sleep.For(s.t.Context(), 15*time.Second)
		if im := s.controller.Image(); im.Revision != before || !im.Nodes[id(s.b)].IsOwedShare {
			s.t.Fatalf("%d revisions while nothing ended, and the node is %+v", im.Revision-before, im.Nodes[id(s.b)])
		}
		for _, o := range s.controller.Image().LiveOperations() {
			s.propose(&metadata.CancelOperation{Operation: o.ID})
		}
		s.await("nothing is owed", func(im *metadata.Image) bool { return !im.Nodes[id(s.b)].IsOwedShare })
	})
}
