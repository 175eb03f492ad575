package placement

import (
	"math/rand"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/room"
)

// sharedDisks gives every node a disk of this size, which other programs fill until so much is left above the reserve.
func (s *stage) sharedDisks(total, left int64) {
	for _, n := range MeasureWorld(s.world).Nodes {
		s.world.Disk[n.Node] = sharedDisk(total, left, n.Bytes)
	}
}

func sharedDisk(total, left, held int64) Disk {
	free := left + room.DefaultReserveBytes
	return Disk{
		Known: true, TotalBytes: total, FreeBytes: free, ReserveBytes: room.DefaultReserveBytes,
		OtherBytes: total - free - held,
	}
}

func TestOtherProgramsChangeNoPlanForMegabytes(t *testing.T) {
	for seed := range int64(100) {
		r := rand.New(rand.NewSource(seed))
		s := created(t, 3+r.Intn(3))
		s.create(4+r.Intn(9), 1+r.Intn(3), 3, r.Int63n(4<<20), 0)
		s.grow(1)
		total := int64(4) << (30 + r.Intn(12))
		s.sharedDisks(total, total-1<<30)
		onEmpty := s.plans(seed)
		s.sharedDisks(total, 512<<20+r.Int63n(total/20))
		for name, plan := range s.plans(seed) {
			want := onEmpty[name]
			if !reflect.DeepEqual(plan.Moves, want.Moves) || !reflect.DeepEqual(plan.Findings, want.Findings) {
				t.Fatalf("seed %d: %s has %d moves for %d: %v", seed, name, len(plan.Moves), len(want.Moves), plan.Findings)
			}
		}
	}
}

func TestAJoinGetsItsShareOrSaysWhy(t *testing.T) {
	said := map[string]int{}
	for seed := range int64(300) {
		r := rand.New(rand.NewSource(seed))
		s := created(t, 3)
		s.create(1, 24, 3, 1<<(20+r.Intn(12)), 0)
		s.grow(1)
		s.sharedDisks(1<<40, 1<<39)
		cause := []string{"disk", "open", "rack"}[r.Intn(3)]
		switch cause {
		case "disk":
			left := r.Int63n(1 << (20 + r.Intn(18)))
			s.world.Disk[4] = sharedDisk(left+1<<(29+r.Intn(12)), left, 0)
		case "open":
			s.node(4, func(n *metadata.Node) { n.ReplicasMax = 1 + r.Intn(30) })
		case "rack":
			for id := range model.NodeID(4) {
				s.node(id+1, func(n *metadata.Node) { n.Rack = "abca"[id : id+1] })
			}
		}
		plan, err := Rebalance(s.world, Options{Filled: 4})
		if err != nil {
			t.Fatal(err)
		}
		saysWhy := slices.ContainsFunc(plan.Findings, func(f Finding) bool {
			return f.Of() == refusal.OfNode(4) && f.Severity == SeverityWarning && strings.Contains(f.Message, cause)
		})
		if saysWhy {
			said[cause]++
		}
		after := plan.After.Nodes[3]
		if after.Replicas < 16 && !saysWhy || after.Replicas > 0 && after.Disk.Reaches(room.Tight) {
			t.Errorf("seed %d, %s: the node ends as %+v, with %v", seed, cause, after, plan.Findings)
		}
	}
	if len(said) != 3 {
		t.Errorf("only these causes were met: %v", said)
	}
}

func TestNewPartitionsAvoidAFullDisk(t *testing.T) {
	for seed := range int64(200) {
		r := rand.New(rand.NewSource(seed))
		nodes, racks := 2+r.Intn(5), 1+r.Intn(3)
		s := created(t, nodes)
		for i := range nodes {
			s.node(model.NodeID(i+1), func(n *metadata.Node) { n.Rack = string("abc"[i%racks]) })
		}
		s.sharedDisks(300<<30, 2<<30)
		outOfInodes := s.world.Disk[1]
		outOfInodes.RefusesWrites = true
		full := model.NodeID(1 + r.Intn(nodes))
		s.world.Disk[full] = []Disk{
			sharedDisk(400<<20, -1, 0), sharedDisk(2<<40, 1<<20, 0), sharedDisk(100<<30, 1<<30, 98<<30), outOfInodes,
		}[r.Intn(4)]
		s.pressures = Pressures(s.world)
		replicas := 1 + r.Intn(min(3, nodes))
		for _, p := range s.create(2, 1+r.Intn(8), replicas, 0, 0) {
			if p.Leader == full || replicas < nodes && model.HasNode(p.Replicas, full) {
				t.Fatalf("seed %d: node %d of %d is full, and a partition is on %v", seed, full, nodes, p.Replicas)
			}
		}
	}
}
