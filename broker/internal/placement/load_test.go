package placement

import (
	"flag"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/home"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

var skewedClusters = flag.Int64("clusters", 40, "how many skewed clusters to generate")

func received(n NodeBalance) int64 { return n.In }
func sent(n NodeBalance) int64     { return n.Out }

func TestJoinsRelieveTheBusiestNodeForFewBytes(t *testing.T) {
	var good int64
	var busiest, copied, survivors, survivorsOfAny []float64
	for seed := range *skewedClusters {
		s := skewed(t, seed)
		must := s.mustMove()
		bytes := float64(s.rebalanced(Options{}).BytesMoved) / must
		in, out := s.overBound()
		if max(in, out) <= 1.15 && bytes <= 1.5 {
			good++
		}
		busiest, copied = append(busiest, max(in, out)), append(copied, bytes)
		if len(s.world.Image.Nodes) >= 6 {
			ofLeaders, ofAny := s.overBoundAfterLoss()
			survivors, survivorsOfAny = append(survivors, ofLeaders), append(survivorsOfAny, ofAny)
		}
		if again := s.rebalanced(Options{}); !again.Empty() {
			t.Errorf("seed %d: a repeat has %d moves", seed, len(again.Moves))
		}
	}
	t.Logf("%d of %d are within both bounds; 95th percentiles: busiest %.2f, bytes %.2f",
		good, len(busiest), p95(busiest), p95(copied))
	borne := xslices.Count(survivors, func(over float64) bool { return over <= 1.25 })
	t.Logf("%d of %d bear the loss of any node; 95th percentiles: %.2f, and %.2f of the bound for any placement",
		borne, len(survivors), p95(survivors), p95(survivorsOfAny))
	if good*100 < *skewedClusters*95 || borne < len(survivors)*95/100 {
		t.Error("expected 95 % of each")
	}
}

// In a rack with much disk space, disk use and the counts could each take back the other's steps.
func TestNodesBelowTheirShareNeedNoRelief(t *testing.T) {
	s := skewed(t, 327)
	s.rebalanced(Options{})
	if again := s.rebalanced(Options{}); !again.Empty() {
		t.Errorf("a repeat has %d moves", len(again.Moves))
	}
}

func p95(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)*95/100] }

// A cluster that balances itself takes a few moves at a time. It gets as far, and then neither noise nor the night
// makes it copy anything.
func TestUnaskedPlansComeToRest(t *testing.T) {
	for seed := range *skewedClusters / 5 {
		s := skewed(t, seed)
		options := Options{IsUnasked: true, MaxMoves: 200}
		for round := 0; ; round++ {
			plan := s.rebalanced(options)
			options.GoesOn = plan.MovesLeft > 0 && !plan.Empty()
			if plan.Empty() {
				break
			}
			if round == 10 {
				t.Fatalf("seed %d: it still plans after %d rounds", seed, round)
			}
		}
		if in, out := s.overBound(); max(in, out) > 1.5 {
			t.Errorf("seed %d: the busiest nodes have %.2f and %.2f times the bound", seed, in, out)
		}
		usual, r := maps.Clone(s.world.Traffic), rand.New(rand.NewSource(seed))
		for _, level := range []float64{1, 2, 0.3, 0.001} {
			for _, p := range s.world.Image.SortedPartitions() {
				by := level * (0.9 + 0.2*r.Float64())
				was := usual[p.ID]
				s.world.Traffic[p.ID] = Traffic{Written: int64(float64(was.Written) * by), Read: int64(float64(was.Read) * by)}
			}
			if plan := s.rebalanced(options); plan.ReplicaMoves > 0 {
				t.Errorf("seed %d: at %v times the traffic, %d replicas move", seed, level, plan.ReplicaMoves)
			}
		}
	}
}

// created is a cluster whose topics are placed as a controller places them.
func created(t *testing.T, nodes int) *stage {
	s := newStage(t)
	s.grow(nodes)
	s.world.Traffic = map[model.Partition]Traffic{}
	s.world.Image.Cluster, s.world.Image.Level = "c", metadata.LevelNewest
	s.world.Image.Namespaces["default"] = &metadata.Namespace{Name: "default"}
	return s
}

func (s *stage) grow(nodes int) {
	for range nodes {
		s.node(model.NodeID(len(s.world.Image.Nodes)+1), func(*metadata.Node) {})
	}
}

// create adds topics whose partitions have this size, and this traffic give or take 5 %.
func (s *stage) create(topics, partitions, replicas int, bytes, written int64) (all []*metadata.Partition) {
	for range topics {
		number := s.world.Image.Topics.Len() + 1
		name := model.TopicName{Namespace: "default", Topic: fmt.Sprint("t", number)}
		env := metadata.Env{
			NewUUID:   func() [16]byte { return [16]byte{byte(number >> 8), byte(number)} },
			Pressures: func() map[model.NodeID]home.Pressure { return s.pressures },
		}
		d, err := metadata.Decide(s.world.Image,
			&metadata.CreateTopic{Name: name, Partitions: partitions, Replicas: replicas}, env)
		if err != nil {
			s.t.Fatal(err)
		}
		s.put(d.Records...)
		all = append(all, s.world.Image.Topic(name).Partitions...)
	}
	for i, p := range all {
		s.world.Bytes[p.ID], s.world.Traffic[p.ID] = bytes, Traffic{Written: written * int64(95+i*7%11) / 100}
	}
	return all
}

// most is the most replicas and leaderships that one node has of these partitions.
func (s *stage) most(partitions []*metadata.Partition) (held, led int) {
	holds, leads := map[model.NodeID]int{}, map[model.NodeID]int{}
	for _, was := range partitions {
		p := s.world.Image.Partition(was.ID)
		leads[p.Leader]++
		led = max(led, leads[p.Leader])
		for _, id := range p.Replicas {
			holds[id]++
			held = max(held, holds[id])
		}
	}
	return held, led
}

// Whatever their shape and size, and however the nodes come and go, busy partitions are shared evenly.
func TestBusyPartitionsAmongQuietOnesAreShared(t *testing.T) {
	for seed := range int64(120) {
		r := rand.New(rand.NewSource(seed))
		sizes := [][2]int{{3, 6}, {4, 12}, {3, 4}}[r.Intn(3)]
		partitions, replicas := []int{1, 1, 2, 3, 12}[r.Intn(5)], 1+r.Intn(3)
		bytes, quietBytes, isOneByOne := int64(1)<<(20+12*r.Intn(2)), int64(r.Intn(2))<<32, r.Intn(2) == 0
		s := created(t, sizes[0])
		s.create(60, 1, 3, quietBytes, 0)
		s.create(1, 16, 3, 0, 0)
		busy := s.create(12*(1+r.Intn(2))/partitions, partitions, replicas, bytes, 1<<20)
		expectShared := func(after string, nodes int, plan Plan) {
			held, led := s.most(busy)
			heldMax, ledMax := (len(busy)*replicas+nodes-1)/nodes, (len(busy)+nodes-1)/nodes
			if after == "an unload" { // It cannot move the replicas of other nodes.
				heldMax, ledMax = heldMax+1, ledMax+1
			}
			if held > heldMax*11/10 || led > ledMax || *plan.After.LeaderCV >= 0.25 {
				t.Errorf("seed %d, after %s: of %d partitions with %d replicas, one of %d nodes holds %d or leads %d\n%s",
					seed, after, len(busy), replicas, nodes, held, led, balanceLine("", plan.After))
			}
		}
		for len(s.world.Image.Nodes) < sizes[1] {
			s.grow(1)
			if isOneByOne {
				s.rebalanced(Options{})
			}
		}
		expectShared("the joins", sizes[1], s.rebalanced(Options{}))
		plan, _ := Unload(s.world, 2)
		s.apply(plan)
		expectShared("an unload", sizes[1]-1, plan)
	}
}

func TestLightTrafficIsSharedWithoutFurtherCopies(t *testing.T) {
	s := created(t, 3)
	s.create(60, 1, 3, 0, 0)
	busy := s.create(12, 1, 3, 1<<20, 2<<10)
	s.grow(3)
	plan := s.rebalanced(Options{})
	if held, led := s.most(busy); held > 6 || led > 2 || plan.ReplicaMoves != 108 || *plan.After.LeaderCV > 0 {
		t.Errorf("a node holds %d or leads %d\n%s", held, led, s.print(plan))
	}
}

func TestMaintenanceLeavesEachTopicSpread(t *testing.T) {
	for _, written := range []int64{0, 2 << 10, 1 << 20} {
		s := created(t, 3)
		all := s.create(4, 24, 3, 0, written)
		plan, _ := Unload(s.world, 3)
		s.apply(plan)
		s.node(3, func(n *metadata.Node) { n.State = metadata.NodeActive })
		s.rebalanced(Options{})
		for topic := range slices.Chunk(all, 24) {
			if _, led := s.most(topic); led != 8 {
				t.Errorf("at %d B/s a node leads %d of 24", written, led)
			}
		}
	}
}

func TestReadsAndRequestsAreSharedByLeadersFirst(t *testing.T) {
	for _, more := range []Traffic{{Read: 2 << 20}, {Requests: 2000}} {
		for nodes := 3; nodes <= 6; nodes++ {
			s := created(t, nodes)
			popular := slices.DeleteFunc(s.create(1, 3*nodes, 3, 1<<20, 200<<10),
				func(p *metadata.Partition) bool { return p.Leader != 1 })
			for _, p := range popular {
				s.world.Traffic[p.ID] = s.world.Traffic[p.ID].Plus(more)
			}
			plan := s.rebalanced(Options{})
			if _, led := s.most(popular); led != 1 || plan.ReplicaMoves > 0 && nodes <= 4 {
				t.Errorf("with %+v on %d nodes, one leads %d\n%s", more, nodes, led, s.print(plan))
			}
		}
	}
}

func TestAFillingDiskIsRelievedAndStaysSo(t *testing.T) {
	for _, options := range []Options{{}, {IsUnasked: true, MaxMoves: 200}} {
		s := created(t, 5)
		all := s.create(1, 20, 3, 58<<20, 750<<10)
		for id := range s.world.Image.Nodes {
			s.world.Disk[id] = Disk{Known: true, TotalBytes: 4 << 30}
		}
		s.world.Disk[1] = Disk{Known: true, TotalBytes: 1 << 30}
		s.fillDisks()
		before := s.world
		before.Disk = maps.Clone(before.Disk)
		plan := s.rebalanced(options)
		if why := Explain(before, plan)[0].Why; !strings.HasPrefix(why, "room: node 1 holds 696 MiB (68 %") {
			t.Errorf("the first move is for %q", why)
		}
		if free := s.world.Disk[1].FreeBytes; free < 512<<20 || plan.After.Nodes[0].Disk.FreeBytes != free {
			t.Errorf("%d bytes are free, and the plan said %+v", free, plan.After.Nodes[0].Disk)
		}
		for _, p := range all {
			s.world.Bytes[p.ID] += 2 << 20
		}
		s.fillDisks()
		if again := s.rebalanced(options); !again.Empty() {
			t.Errorf("a repeat plans\n%s", s.print(again))
		}
	}
}

func TestANodeWithFewFilesKeepsRoomAndStopsNoTopic(t *testing.T) {
	s := created(t, 3)
	s.create(1, 200, 3, 0, 0)
	s.node(4, func(n *metadata.Node) { n.ReplicasMax = 50 })
	for id := range model.NodeID(3) {
		s.node(id+1, func(n *metadata.Node) { n.ReplicasMax = 5000 })
	}
	s.rebalanced(Options{})
	s.create(2, 50, 3, 0, 0)
	if held := s.world.Image.NodeLoad(4).Replicas; held != 45 {
		t.Errorf("it holds %d of at most 50, expected 45", held)
	}
	s.create(1, 5, 4, 0, 0)
	s.create(1, 50, 3, 0, 0)
	s.rebalanced(Options{})
	if held := s.world.Image.NodeLoad(4).Replicas; held != 45 {
		t.Errorf("once it was full, a rebalance leaves it %d, expected 45", held)
	}
}

func TestNewPartitionsAvoidBusyAndFillingNodes(t *testing.T) {
	s := created(t, 4)
	s.world.Traffic[s.create(4, 1, 1, 0, 0)[0].ID] = Traffic{Written: 8 << 20, Read: 8 << 20}
	for id := range s.world.Image.Nodes {
		s.world.Disk[id] = Disk{Known: true, TotalBytes: 100, FreeBytes: 100}
	}
	s.world.Disk[2], s.world.Held = Disk{Known: true, TotalBytes: 100, FreeBytes: 30}, map[model.NodeID]int64{2: 70}
	s.pressures = Pressures(s.world)
	if p := s.create(1, 1, 2, 0, 0)[0]; !slices.Equal(p.Replicas, []model.NodeID{3, 4}) {
		t.Errorf("with node 1 busy and node 2 filling, it is on %v", p.Replicas)
	}
	if held, _ := s.most(s.create(90, 1, 1, 0, 0)); held > 32 {
		t.Errorf("%d of 90 new partitions are piled on one node", held)
	}
}

// Creation and rebalancing agree, so no plan copies what has just been placed.
func TestNewTopicsNeedNoCopies(t *testing.T) {
	for seed := range int64(200) {
		r := rand.New(rand.NewSource(seed))
		s := created(t, 3+r.Intn(6))
		for range 1 + r.Intn(10) {
			s.create(1, 1+r.Intn(20), 3, 0, 0)
		}
		if plan := s.rebalanced(Options{}); !plan.Empty() {
			t.Fatalf("seed %d:\n%s", seed, s.print(plan))
		}
	}
}

func TestUnmeasuredTrafficIsNotZero(t *testing.T) {
	s := created(t, 4)
	s.world.Unmeasured = map[model.Partition]bool{}
	for _, p := range s.create(24, 1, 2, 1<<20, 1<<20) {
		if p.Leader == 1 {
			delete(s.world.Traffic, p.ID)
			s.world.Unmeasured[p.ID] = true
		}
	}
	if plan := s.rebalanced(Options{}); !plan.Empty() || plan.Before.Nodes[0].IsTrafficKnown {
		t.Errorf("got\n%s", s.print(plan))
	}
	s.world.Unmeasured = nil
	if s.rebalanced(Options{}).Empty() {
		t.Error("nothing moves though those partitions are now known to be idle")
	}
}

func TestNoPlanGivesLeadersToAnUnreachableNode(t *testing.T) {
	for replicas := 1; replicas <= 3; replicas++ {
		s := created(t, 3)
		s.create(4, 6, replicas, 1<<20, 1<<20)
		s.grow(1)
		s.world.Unreachable = map[model.NodeID]bool{4: true}
		for name, plan := range s.plans(1) {
			if slices.ContainsFunc(plan.Moves, func(m *metadata.Move) bool { return m.To[0] == 4 }) {
				t.Errorf("%s with %d replicas:\n%s", name, replicas, s.print(plan))
			}
		}
	}
}

func TestTheFirstMovesRelieveMostForEachByte(t *testing.T) {
	s := created(t, 3)
	s.create(60, 1, 3, 1<<20, 0)
	s.create(12, 1, 3, 4<<30, 1<<20)
	small := s.create(12, 1, 3, 1<<20, 1<<20)
	s.grow(1)
	before := slices.Max(s.perNode(received)) + slices.Max(s.perNode(sent))
	plan := s.rebalanced(Options{MaxMoves: 6})
	for _, m := range plan.Moves {
		if m.ReplicasChange() && !slices.ContainsFunc(small, func(p *metadata.Partition) bool { return p.ID == m.Partition }) {
			t.Fatalf("a large or quiet partition is among the first\n%s", s.print(plan))
		}
	}
	if after := slices.Max(s.perNode(received)) + slices.Max(s.perNode(sent)); after > 0.95*before {
		t.Errorf("the busiest nodes go from %.0f to %.0f", before, after)
	}
}

func TestBalancingKeepsAStandbyFromItsSource(t *testing.T) {
	s := created(t, 4)
	s.topic("source", slices.Repeat([][]model.NodeID{{1, 2}, {2, 1}}, 6), nil)
	s.topic("standby", slices.Repeat([][]model.NodeID{{3, 4}, {4, 3}}, 6), func(t *metadata.Topic) {
		t.Follows = &metadata.Source{Topic: "source"}
	})
	if plan := s.rebalanced(Options{}); !plan.Empty() {
		t.Errorf("got\n%s", s.print(plan))
	}
}

// Whatever the traffic, a cluster that balances itself does not leave disks far apart that a rebalance would even out.
func TestUnaskedPlansEvenOutDisksThatAreFarApart(t *testing.T) {
	for seed := range int64(60) {
		apartAfter := func(options Options) float64 {
			r := rand.New(rand.NewSource(seed))
			nodes, written := 4+r.Intn(3), []int64{0, 2 << 10, 20 << 10, 1 << 20}[seed%4]
			s := created(t, nodes)
			for _, p := range s.create(nodes*(4+r.Intn(4)), 1, 1+r.Intn(2), 1<<30, written) {
				s.world.Traffic[p.ID] = Traffic{Written: written * int64(80+r.Intn(40)) / 100}
				if p.Leader == 1 {
					s.world.Bytes[p.ID] = 7 << 30
				}
			}
			for id := range s.world.Image.Nodes {
				s.world.Disk[id] = Disk{Known: true, TotalBytes: 100 << 30}
			}
			s.fillDisks()
			s.rebalanced(options)
			held := s.perNode(func(n NodeBalance) int64 { return n.Bytes >> 30 })
			return slices.Max(held) - slices.Min(held)
		}
		asked, unasked := apartAfter(Options{}), apartAfter(Options{IsUnasked: true})
		if unasked > 20 && asked <= tuning.DiskGapLeft*unasked {
			t.Errorf("seed %d: disks stay %v points apart, and %v after a rebalance", seed, unasked, asked)
		}
	}
}
