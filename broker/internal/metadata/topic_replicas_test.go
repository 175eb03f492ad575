package metadata

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// drawnCluster has one to five nodes in any state, of which members are neither joining nor leaving.
type drawnCluster struct {
	*testing.T
	dice    *rand.Rand
	image   *Image
	members int
}

func drawCluster(t *testing.T, seed uint64) *drawnCluster {
	c := &drawnCluster{T: t, dice: rand.New(rand.NewPCG(seed, 1)), image: Empty()}
	c.image.Cluster, c.image.Level = "c", LevelNewest
	c.apply(&NamespaceCreated{Namespace: &Namespace{Name: model.DefaultNamespace}})
	for id := range 1 + c.dice.IntN(5) {
		n := &Node{ID: model.NodeID(id + 1), State: NodeActive, Fenced: c.dice.IntN(3) == 0}
		switch c.dice.IntN(8) {
		case 0:
			n.State = NodeJoining
		case 1:
			n.State, n.Goal = NodeCordoned, GoalLeave
		default:
			n.State = []NodeState{NodeActive, NodeActive, NodeActive, NodeCordoned, NodeDraining}[c.dice.IntN(5)]
			c.members++
		}
		c.apply(&NodeChanged{Node: n})
	}
	return c
}

func (c *drawnCluster) apply(records ...Record) {
	c.image, _ = c.image.Apply(Batch{Base: c.image.Revision, Records: records})
}

// try applies a command unless it is refused. Then no partition may have a min ISR below what its topic asks for and the
// members allow.
func (c *drawnCluster) try(command Command) error {
	c.Helper()
	d, err := Decide(c.image, command, Env{NewUUID: func() [16]byte { return [16]byte{1} }})
	if err != nil {
		if refusal.As(err) == nil {
			c.Fatalf("%+v: %v", command, err)
		}
		return err
	}
	c.apply(d.Records...)
	for _, t := range c.image.SortedTopics() {
		for _, p := range t.Partitions {
			if got, least := c.image.MinISR(p), min(t.MinISR(), t.DesiredReplicas, c.members); got < least {
				c.Fatalf("after %+v on %d members, %+v has min ISR %d, expected %d", command, c.members, p, got, least)
			}
			isClosed := func(id model.NodeID) bool { return c.image.Nodes[id].State != NodeActive }
			if p.Leader == model.NoNode || slices.ContainsFunc(p.Replicas, isClosed) {
				c.Fatalf("after %+v, %+v has no leader, or a replica on a node that takes none", command, p)
			}
		}
	}
	return nil
}

func TestMinISRIsLoweredOnlyForFewerMembers(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range uint64(3000) {
		c := drawCluster(t, seed)
		create := &CreateTopic{Name: inDefault("orders"), Partitions: 1 + c.dice.IntN(3)}
		switch c.dice.IntN(4) {
		case 0:
			create.Name = model.OffsetsTopic
		case 1:
			create.DesiredReplicas = 1 + c.dice.IntN(5)
		case 2:
			create.Config = map[string]string{KeyMinISR: strconv.Itoa(1 + c.dice.IntN(3))}
		}
		if err := c.try(create); err != nil {
			outcomes["refused"]++
			continue
		}
		first := c.image.Topic(create.Name).Partitions[0]
		outcomes[fmt.Sprint("takes writes: ", first.InSync() >= c.image.MinISR(first))]++

		// One more member goes down, and the topic grows or asks for more.
		down := *c.image.SortedNodes()[c.dice.IntN(len(c.image.Nodes))]
		down.Fenced = true
		c.apply(&NodeChanged{Node: &down})
		raised := map[string]string{KeyMinISR: strconv.Itoa(2 + c.dice.IntN(2))}
		later := []Command{
			&AddPartitions{Name: create.Name, Partitions: 5},
			&AlterTopic{Name: create.Name, Set: raised},
			&ConfigureBrokers{Set: raised},
		}[c.dice.IntN(3)]
		outcomes[fmt.Sprintf("%T: %v", later, c.try(later) == nil)]++
	}
	if len(outcomes) != 9 {
		t.Errorf("the outcomes are %v, expected each of nine", outcomes)
	}
}

// Node 9 had the only replica.
func TestAPartitionThatBeginsAgainKeepsItsMinISR(t *testing.T) {
	for seed := range uint64(500) {
		c := drawCluster(t, seed)
		lost := &Node{ID: 9, State: NodeActive, Fenced: true}
		id := model.Partition{Topic: model.TopicID{1}}
		replicas := []model.NodeID{lost.ID}
		c.apply(&NodeChanged{Node: lost}, &TopicCreated{Topic: &Topic{
			ID: id.Topic, Name: inDefault("orders"), Dispatch: Reliable, DesiredReplicas: 3,
			Partitions: []*Partition{{ID: id, Replicas: replicas, ISR: replicas}},
		}})
		d, err := Decide(c.image, &BeginAgain{Partitions: []model.Partition{id}}, Env{})
		if err != nil {
			t.Fatal(err)
		}
		c.apply(d.Records...)
		p := c.image.Partition(id)
		if hasBegun := len(d.Records) > 0; hasBegun && c.image.MinISR(p) < min(2, c.members) {
			t.Fatalf("seed %d: on %d members, %+v has min ISR %d", seed, c.members, p, c.image.MinISR(p))
		}
	}
}

func TestInternalTopicsRegrowWhenANodeIsAdded(t *testing.T) {
	for _, name := range append(slices.Clone(model.InternalTopics), inDefault("orders")) {
		for wanted := 1; wanted <= 5; wanted++ {
			c := drawCluster(t, 1)
			c.image.NextNode = 10
			c.apply(&TopicCreated{Topic: &Topic{ID: model.TopicID{1}, Name: name, DesiredReplicas: wanted}})
			if err := c.try(&AddNode{Node: newNode(10)}); err != nil {
				t.Fatal(err)
			}
			expected := wanted
			if name.IsInternal() {
				expected = max(wanted, 3)
			}
			if got := c.image.Topic(name).DesiredReplicas; got != expected {
				t.Errorf("%s wanted %d replicas, and now %d, expected %d", name, wanted, got, expected)
			}
		}
	}
}

func TestAReplacementDoesNotShrinkTheCluster(t *testing.T) {
	im := formed(t, LevelNewest, NewNode{ID: 1}, NewNode{ID: 2})
	c := &drawnCluster{T: t, image: im, members: 2}
	c.apply(
		&NodeChanged{Node: &Node{ID: 1, State: NodeActive}},
		&NodeChanged{Node: &Node{ID: 2, State: NodeCordoned, Goal: GoalLeave, Fenced: true}},
		&NodeChanged{Node: &Node{ID: 3, State: NodeJoining, Goal: GoalServe}},
	)
	if err := c.try(&CreateTopic{Name: inDefault("orders")}); !refusal.Is(err, refusal.NoPlacement) {
		t.Errorf("got %v, expected NO_PLACEMENT until the successor is active", err)
	}
}
