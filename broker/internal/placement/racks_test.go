package placement

import (
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// rackedStage has 1 to 8 nodes in up to four racks, one of which has no name, and topics of 1 to 5 replicas that lie
// anywhere. Some nodes take no replicas.
func rackedStage(t testing.TB, seed int64) *stage {
	r := rand.New(rand.NewSource(seed))
	s := newStage(t)
	nodes, racks := 1+r.Intn(8), 1+r.Intn(4)
	for id := range nodes {
		s.node(model.NodeID(id+1), func(n *metadata.Node) {
			n.Rack = []string{"a", "b", "", "c"}[r.Intn(racks)]
			if r.Intn(7) == 0 {
				n.State = []metadata.NodeState{metadata.NodeCordoned, metadata.NodeDraining}[r.Intn(2)]
			}
		})
	}
	for i := range 1 + r.Intn(4) {
		var assignment [][]model.NodeID
		replicas := 1 + r.Intn(min(5, nodes))
		for range 1 + r.Intn(5) {
			var on []model.NodeID
			for _, k := range r.Perm(nodes)[:replicas] {
				on = append(on, model.NodeID(k+1))
			}
			assignment = append(assignment, on)
		}
		s.topic(fmt.Sprintf("t%d", i), assignment, func(t *metadata.Topic) { t.DesiredReplicas += r.Intn(2) })
	}
	return s
}

// pairsInOneRack counts the pairs of nodes that share a rack.
func pairsInOneRack(im *metadata.Image, ids []model.NodeID) (pairs int) {
	for i, a := range ids {
		for _, b := range ids[:i] {
			if im.Nodes[a].Rack == im.Nodes[b].Rack {
				pairs++
			}
		}
	}
	return pairs
}

// isSpread tries every set of as many nodes, among the nodes that hold the partition or may take it.
func isSpread(im *metadata.Image, replicas []model.NodeID) bool {
	homes := slices.DeleteFunc(im.SortedNodes(), func(n *metadata.Node) bool {
		return !im.CanPlace(n.ID) && !model.HasNode(replicas, n.ID)
	})
	for bits := range 1 << len(homes) {
		var set []model.NodeID
		for i, n := range homes {
			if bits>>i&1 == 1 {
				set = append(set, n.ID)
			}
		}
		if len(set) == len(replicas) && pairsInOneRack(im, set) < pairsInOneRack(im, replicas) {
			return false
		}
	}
	return true
}

func crowdedPartitions(im *metadata.Image) (count int) {
	for _, p := range im.SortedPartitions() {
		if !isSpread(im, p.Replicas) {
			count++
		}
	}
	return count
}

// The findings count exactly the partitions that a search of all placements can improve, and a rebalance clears them,
// at once or a move at a time.
func TestRebalanceClearsEveryRackFinding(t *testing.T) {
	repaired := 0
	for seed := range int64(400) {
		s := rackedStage(t, seed)
		options := Options{MaxMoves: int(seed % 3)}
		for round := 0; ; round++ {
			crowded, told := crowdedPartitions(s.world.Image), 0
			for _, f := range RackFindings(s.world) {
				told += f.Count
			}
			if told != crowded {
				t.Fatalf("seed %d: the findings count %d partitions, expected %d", seed, told, crowded)
			}
			if crowded == 0 {
				break
			}
			plan, err := Rebalance(s.world, options)
			if err != nil || plan.Empty() || round > 0 && options.MaxMoves == 0 || round > 50 {
				t.Fatalf("seed %d: %d partitions are not spread after %d plans (%v)", seed, crowded, round, err)
			}
			s.apply(plan)
			repaired++
		}
	}
	if repaired < 100 {
		t.Errorf("only %d plans had something to repair", repaired)
	}
}

// No planner leaves a partition that was spread in a state that health would complain about.
func TestEveryPlannerKeepsTheSpread(t *testing.T) {
	topic := model.TopicName{Namespace: "default", Topic: "t0"}
	planners := map[string]func(World, model.NodeID) (Plan, error){
		"rebalance": func(w World, _ model.NodeID) (Plan, error) { return Rebalance(w, Options{}) },
		"heal":      func(w World, _ model.NodeID) (Plan, error) { return Heal(w) },
		"unload":    Unload,
		"move to":   func(w World, to model.NodeID) (Plan, error) { return MoveTopic(w, topic, to, true) },
		"move":      func(w World, _ model.NodeID) (Plan, error) { return MoveTopic(w, topic, model.NoNode, true) },
		"resize":    func(w World, n model.NodeID) (Plan, error) { return Resize(w, topic, int(n), Options{}) },
	}
	for name, planner := range planners {
		for seed := range int64(300) {
			s := rackedStage(t, seed)
			for id := range s.world.Image.Nodes { // What leaves a draining node goes where it can.
				if s.world.Image.Nodes[id].State == metadata.NodeDraining {
					s.node(id, func(n *metadata.Node) { n.State = metadata.NodeActive })
				}
			}
			before := s.world.Image
			plan, err := planner(s.world, model.NodeID(1+int(seed)%len(before.Nodes)))
			if err != nil {
				continue
			}
			s.apply(plan)
			for _, m := range plan.Moves {
				if (isSpread(before, m.From) || name == "heal") && !isSpread(s.world.Image, m.To) {
					t.Fatalf("seed %d: %s moves %v to %v\n%s", seed, name, m.From, m.To, s.print(plan))
				}
			}
		}
	}
}

func TestNewPartitionsAreSpread(t *testing.T) {
	name := model.TopicName{Namespace: "default", Topic: "new"}
	for seed := range int64(300) {
		s := rackedStage(t, seed)
		s.world.Image.Cluster, s.world.Image.Level = "c", metadata.LevelNewest
		s.world.Image.Namespaces[name.Namespace] = &metadata.Namespace{Name: name.Namespace}
		if len(s.world.Image.ActiveNodes()) < min(2, len(s.world.Image.Nodes)) {
			continue // They are too few for min ISR.
		}
		for _, command := range []metadata.Command{
			&metadata.CreateTopic{Name: name, Partitions: 4, DesiredReplicas: 1 + int(seed%5)},
			&metadata.AddPartitions{Name: name, Partitions: 7},
		} {
			env := metadata.Env{NewUUID: func() [16]byte { return [16]byte{9} }}
			d, err := metadata.Decide(s.world.Image, command, env)
			if err != nil {
				t.Fatal(err)
			}
			s.put(d.Records...)
		}
		for _, p := range s.world.Image.Topic(name).Partitions {
			if !isSpread(s.world.Image, p.Replicas) {
				t.Fatalf("seed %d: a new partition is on %v", seed, p.Replicas)
			}
		}
	}
}

func threeRacks(t *testing.T) *stage {
	s := newStage(t)
	for i, rack := range []string{"a", "a", "b", "c"} {
		s.node(model.NodeID(i+1), func(n *metadata.Node) { n.Rack = rack })
	}
	return s
}

func TestRackFindingNamesTheBrokerWithoutRoom(t *testing.T) {
	s := threeRacks(t)
	s.topic("t", [][]model.NodeID{{1, 2, 3}}, nil)
	s.world.Disk[4] = Disk{TotalBytes: 1000, FreeBytes: 120, Known: true}
	if found := RackFindings(s.world); len(found) != 1 || !strings.HasPrefix(found[0].Remedy, "broker 4 has no room") {
		t.Errorf("the findings are %+v", found)
	}
}

func TestStandbyStaysOutOfTheRacksOfItsSource(t *testing.T) {
	s := threeRacks(t)
	s.topic("source", [][]model.NodeID{{3, 4}}, nil)
	s.topic("standby", [][]model.NodeID{{1, 2}}, func(t *metadata.Topic) {
		t.Follows = &metadata.Source{Topic: "source"}
	})
	plan, _ := Rebalance(s.world, Options{})
	if found := RackFindings(s.world); len(found) > 0 || plan.ReplicaMoves > 0 {
		t.Errorf("the findings are %+v, and the plan is\n%s", found, s.print(plan))
	}
}
