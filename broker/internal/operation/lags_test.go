package operation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const narrowNode model.NodeID = 4

// narrow is a world in which one node has a limited link. In-sync replicas come first, and its copies share the rest.
// A record has one byte.
type narrow struct {
	*world
	rate, end model.Offset // of every partition
	link      float64      // in partitions whose writes it carries
	retained  model.Offset // 0: everything
	saturated map[model.NodeID]bool
	capacity  map[model.NodeID]int64
	copied    map[model.Partition]model.Offset
	lags      Lags
	verdicts  SlowNodes
	operation model.OperationID
}

// newNarrow starts a request on partitions that are all on nodes 1 to 3. The link carries a part of the planned writes.
func newNarrow(t *testing.T, seed uint64, nodes int, r Request, part float64) *narrow {
	dice := rand.New(rand.NewPCG(seed, 0))
	n := &narrow{world: newWorld(t, nodes), rate: 100_000 << dice.IntN(10), copied: map[model.Partition]model.Offset{}}
	n.end = n.rate * model.Offset(10+dice.IntN(20))
	n.topic("a", slices.Repeat([][]model.NodeID{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}, 4+dice.IntN(3)))
	n.serve()
	plan, err := r.plan(n.traffic())
	if err != nil {
		t.Fatal(err)
	}
	n.operation = n.image.NextOperation
	n.must(&metadata.StartOperation{
		Kind: r.Kind, Key: r.Key(), Node: r.Node, Moves: plan.Moves, PlacementRevision: plan.PlacementRevision,
	})
	n.link = part * float64(len(movesTo(n.image, narrowNode)))
	n.stuck = map[model.NodeID]bool{narrowNode: true}
	return n
}

func (n *narrow) traffic() placement.World {
	w := n.plan()
	w.Traffic = map[model.Partition]placement.Traffic{}
	for _, p := range n.image.SortedPartitions() {
		w.Traffic[p.ID] = placement.Traffic{Written: int64(n.rate)}
	}
	return w
}

// flow lets the link work for a second.
func (n *narrow) flow() (behind []membership.Progress) {
	n.end += n.rate
	var start model.Offset
	if n.retained > 0 {
		start = max(0, n.end/n.retained-1) * n.retained
	}
	spare := n.link
	var copies []*metadata.Partition
	for _, p := range n.image.SortedPartitions() {
		if model.HasNode(p.ISR, narrowNode) {
			spare--
		} else if model.HasNode(p.Adding, narrowNode) {
			copies = append(copies, p)
		}
	}
	for _, p := range copies {
		end := max(start, n.copied[p.ID]) + model.Offset(spare*float64(n.rate)/float64(len(copies)))
		n.copied[p.ID] = end
		if end >= n.end {
			n.stuck[narrowNode] = false
			n.catchUp(p)
			n.stuck[narrowNode] = true
			continue
		}
		behind = append(behind, membership.Progress{
			Partition: p.ID, Node: narrowNode, LogStart: start, LogEnd: end, LeaderLogEnd: n.end,
			BytesBehind: int64(n.end - end),
		})
	}
	return behind
}

// pass runs for so many seconds, or until the operation has ended.
func (n *narrow) pass(seconds int) *metadata.Operation {
	for ; seconds > 0 && !n.image.Operations[n.operation].State.Done(); seconds-- {
		n.now = n.now.Add(time.Second)
		reports := LagReports{Behind: n.flow(), Saturated: n.saturated, Capacity: n.capacity, World: n.traffic}
		n.verdicts = n.lags.Note(n.image, reports, n.now)
		obs := Observations{Now: n.now, Limits: n.limits, Sizes: n.traffic, Slow: n.verdicts}
		for _, c := range n.stepper.Step(n.image, obs) {
			n.must(c)
		}
		n.serve()
	}
	return n.image.Operations[n.operation]
}

func TestMovesToASlowNodeArePlannedAnew(t *testing.T) {
	for _, r := range []Request{{Kind: metadata.OpRebalance}, {Kind: metadata.OpUnload, Node: 1}} {
		for seed := range uint64(24) {
			t.Run(fmt.Sprint(r.Kind, seed), func(t *testing.T) {
				n := newNarrow(t, seed, 5, r, 0.41+0.02*float64(seed))
				n.limits.MovesPerNode = []int{0, 4}[seed%2]
				n.retained = []model.Offset{0, 0, 5 * n.rate}[seed%3]
				o := n.pass(7200)
				held := n.image.NodeLoad(narrowNode).Replicas
				if o.State != metadata.OpSucceeded || held == 0 || float64(held) > n.link {
					t.Errorf("the link carries %.2f partitions, and the node has %d\n%s", n.link, held, n.describe())
				}
				if r.Kind == metadata.OpUnload && n.image.NodeLoad(r.Node).Replicas > 0 {
					t.Errorf("the node is not empty\n%s", n.describe())
				}
				if found := n.verdicts.Findings(); len(found) != 1 || found[0].Object != nodeObject(narrowNode) {
					t.Errorf("the findings are %+v", found)
				}
			})
		}
	}
}

func TestKnownCapacityStopsMovesBeforeTheLinkIsFull(t *testing.T) {
	for part, isSlow := range map[float64]bool{0.8: true, 1.1: false} {
		n := newNarrow(t, 1, 4, Request{Kind: metadata.OpRebalance}, part)
		n.end *= 10
		n.limits.MovesPerNode = 2
		n.capacity = map[model.NodeID]int64{narrowNode: int64(n.link * float64(n.rate))}
		n.pass(70)
		if found := n.verdicts.Findings(); (len(found) > 0) != isSlow {
			t.Errorf("a link for %v of the planned writes: the findings are %+v", part, found)
		}
	}
}

func TestMoveThatWaitsOrGainsIsLeftAlone(t *testing.T) {
	for name, c := range map[string]struct {
		part    float64
		seconds int
		prepare func(*narrow)
	}{
		"it gains slowly":          {1.01, 600, func(*narrow) {}},
		"it gets only live writes": {1, 600, func(*narrow) {}},
		"it waits for its turn":    {0, 600, func(*narrow) {}},
		"it is throttled": {0.5, 600, func(n *narrow) {
			fixed := metadata.MoveThrottle{Mode: metadata.ThrottleFixed, BytesPerSecond: 1 << 20}
			n.must(&metadata.ThrottleMoves{Throttle: fixed})
		}},
		"its leaders are saturated for a while": {0.5, 150, func(n *narrow) {
			n.saturated = map[model.NodeID]bool{1: true, 2: true, 3: true}
		}},
		"a burst meets a long copy": {1.01, 300, func(n *narrow) {
			n.pass(600)
			n.link /= 2
		}},
	} {
		n := newNarrow(t, 1, 4, Request{Kind: metadata.OpRebalance}, c.part)
		c.prepare(n)
		if o := n.pass(c.seconds); o.State != metadata.OpRunning || len(n.verdicts) > 0 {
			t.Errorf("%s: the operation is %s, with %+v", name, o.State, n.verdicts.Findings())
		}
	}
}

func TestMoveWithoutAnotherHomeIsNamedAndGoesOn(t *testing.T) {
	name := model.TopicName{Namespace: "default", Topic: "a"}
	for _, r := range []Request{
		{Kind: metadata.OpUnload, Node: 1},
		{Kind: metadata.OpResize, Topic: name, Factor: 4},
		{Kind: metadata.OpMoveTopic, Topic: name, To: narrowNode, Replicas: true},
	} {
		n := newNarrow(t, 1, 4, r, 0.1)
		n.pass(70)
		waits := Waits(n.image, n.image.Operations[n.operation], Observations{Slow: n.verdicts})
		if found := n.verdicts.Findings(); len(found) != 1 || found[0].Severity != refusal.SeverityWarning {
			t.Errorf("%s: the findings are %+v, and the moves wait for %v", r.Kind, found, waits)
		}
		n.link *= 20
		if o := n.pass(600); o.State != metadata.OpSucceeded {
			t.Errorf("%s: on a wider link it is %s: %s", r.Kind, o.State, o.Message)
		}
		if kept := n.lags.Note(n.image, LagReports{}, n.now.Add(slowKept)); len(kept) > 0 {
			t.Errorf("%s: the verdict has not expired", r.Kind)
		}
	}
}
