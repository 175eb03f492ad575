package operation

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// linkedPartition is one partition whose links do not change. Node 1 is its preferred leader.
type linkedPartition struct {
	metadata.Partition
	minISR int
	nodes  map[model.NodeID]*metadata.Node
	disks  Disks
	links  Links
}

func drawLinkedPartition(dice *rand.Rand) *linkedPartition {
	count := 2 + dice.IntN(4)
	p := &linkedPartition{
		minISR: 1 + dice.IntN(count), nodes: map[model.NodeID]*metadata.Node{}, disks: Disks{}, links: Links{},
	}
	p.Leader = model.NodeID(1 + dice.IntN(count))
	for id := model.NodeID(1); int(id) <= count; id++ {
		p.Replicas = append(p.Replicas, id)
		p.disks[id] = DiskHasRoom
		p.nodes[id] = &metadata.Node{ID: id, State: metadata.NodeActive, Epoch: 1}
		p.nodes[id].Fenced = id != p.Leader && dice.IntN(6) == 0
		if id == p.Leader || dice.IntN(4) > 0 {
			p.ISR = append(p.ISR, id)
		}
	}
	cutOneIn := 2 + dice.IntN(8)
	for _, from := range p.Replicas {
		for _, to := range model.WithoutNode(p.Replicas, from) {
			p.links[Link{From: from, To: to}] = LinkWorks
			if dice.IntN(cutOneIn) == 0 {
				p.links[Link{From: from, To: to}] = LinkIsCut
			}
		}
	}
	return p
}

// following lists a leader and the live replicas that reach it.
func (p *linkedPartition) following(leader model.NodeID) []model.NodeID {
	return xslices.Filter(p.Replicas, func(id model.NodeID) bool {
		return id == leader || !p.nodes[id].Fenced && p.links[Link{From: id, To: leader}] == LinkWorks
	})
}

// settle gives the partition the ISR that its leader comes to.
func (p *linkedPartition) settle() {
	members := slices.Concat(p.ISR, p.Eligible)
	p.ISR = p.following(p.Leader)
	p.Eligible = nil
	if len(p.ISR) < p.minISR {
		p.Eligible = xslices.Filter(members, func(id model.NodeID) bool { return !model.HasNode(p.ISR, id) })
	}
}

func (p *linkedPartition) image() *metadata.Image {
	im, state := metadata.Empty(), p.Partition
	im.Nodes = p.nodes
	im.Topics = im.Topics.With(p.ID.Topic, &metadata.Topic{
		Partitions: []*metadata.Partition{&state}, DesiredReplicas: len(p.Replicas),
		Config: map[string]string{metadata.KeyMinISR: strconv.Itoa(p.minISR)},
	})
	return im
}

// elections are those that the controller makes by itself once nothing changes any more.
func (p *linkedPartition) elections() (successions, handBacks []metadata.Election) {
	x := NewIndex(p.image())
	x.FollowLinks(p.links)
	return x.Successions(x.Blocked(p.disks), p.disks), x.PreferredLeaders(p.disks)
}

func TestLeadershipComesToRestWhereEnoughFollowersReachIt(t *testing.T) {
	replaced := 0
	for seed := range uint64(5000) {
		p := drawLinkedPartition(rand.New(rand.NewPCG(seed, 0)))
		p.settle()
		mayServe := slices.ContainsFunc(p.Replicas, func(id model.NodeID) bool {
			return p.Member(id) && !p.nodes[id].Fenced && len(p.following(id)) >= p.minISR
		})
		for round := 0; ; round++ {
			successions, handBacks := p.elections()
			all := slices.Concat(successions, handBacks)
			if len(all) == 0 {
				break
			}
			switch next := all[0].Leader; {
			case round == 2: // One succession and one hand-back are the most that can be due.
				t.Fatalf("seed %d: leadership goes round: %+v", seed, p)
			case !p.Member(next) || p.nodes[next].Fenced:
				t.Fatalf("seed %d: node %v may lack committed records, or is down: %+v", seed, next, p)
			case len(successions) > 0 && (len(p.ISR) >= p.minISR || len(p.following(next)) < p.minISR):
				t.Fatalf("seed %d: node %v succeeds a leader for nothing: %+v", seed, next, p)
			}
			replaced += len(successions)
			p.Leader = all[0].Leader
			p.settle()
		}
		if mayServe && len(p.ISR) < p.minISR {
			t.Fatalf("seed %d: the partition takes no writes, and could: %+v", seed, p)
		}
	}
	if replaced < 100 {
		t.Errorf("only %d leaders were replaced", replaced)
	}
}

// loneLeader is node 1 as the whole ISR, with node 3 eligible.
func loneLeader() *linkedPartition {
	p := &linkedPartition{minISR: 2, nodes: map[model.NodeID]*metadata.Node{}, disks: Disks{}, links: Links{}}
	p.Partition = metadata.Partition{
		Replicas: []model.NodeID{1, 2, 3}, Leader: 1, ISR: []model.NodeID{1}, Eligible: []model.NodeID{3},
	}
	for _, id := range p.Replicas {
		p.nodes[id] = &metadata.Node{ID: id, State: metadata.NodeActive, Epoch: 1}
		p.disks[id] = DiskHasRoom
	}
	return p
}

func TestOnlyAWholeEligibleReplicaSucceedsAStalledLeader(t *testing.T) {
	stalled := metadata.Impairment{Node: 1, State: metadata.CopyStalled}
	for name, is := range map[string]struct {
		change func(*linkedPartition)
		want   []model.NodeID
	}{
		"it is up":              {func(*linkedPartition) {}, []model.NodeID{3}},
		"it is fenced":          {func(p *linkedPartition) { p.nodes[3].Fenced = true }, nil},
		"its disk is full":      {func(p *linkedPartition) { p.disks[3] = DiskIsFull }, nil},
		"none is eligible":      {func(p *linkedPartition) { p.Eligible = nil }, nil},
		"the leader is working": {func(p *linkedPartition) { p.Impaired = nil }, nil},
		"its log was cut": {func(p *linkedPartition) {
			p.Impaired = append(p.Impaired, metadata.Impairment{Node: 3, State: metadata.CopyCut})
		}, nil},
	} {
		p := loneLeader()
		p.Impaired = []metadata.Impairment{stalled}
		is.change(p)
		successions, _ := p.elections()
		got := xslices.Map(successions, func(e metadata.Election) model.NodeID { return e.Leader })
		if !slices.Equal(got, is.want) {
			t.Errorf("%s: got the successors %v, want %v", name, got, is.want)
		}
	}
}

func TestStandstillBeginsAgainWithEachSignOfRecovery(t *testing.T) {
	const lease = time.Second
	var logEnd model.Offset
	for name, is := range map[string]struct {
		change func(*linkedPartition)
		lasts  bool
	}{
		"nothing changes":             {func(*linkedPartition) {}, true},
		"a follower copies":           {func(*linkedPartition) { logEnd++ }, false},
		"a follower has restarted":    {func(p *linkedPartition) { p.nodes[3].Epoch++ }, false},
		"the partition has changed":   {func(p *linkedPartition) { p.PartitionEpoch++ }, false},
		"the leader has a long lease": {func(p *linkedPartition) { p.nodes[1].Lease = 2 * lease }, false},
	} {
		p, began := loneLeader(), time.Unix(0, 0)
		s := Standstills{Lease: lease, LogEnd: func(*metadata.Partition, model.NodeID) model.Offset { return logEnd }}
		lastsAfter := func(passed time.Duration) bool {
			im := p.image()
			return len(s.Lasting(im, NewIndex(im).Blocked(p.disks), began.Add(passed))) > 0
		}
		if lastsAfter(0) || lastsAfter(standstillLeases*lease-1) {
			t.Errorf("%s: the standstill counts too early", name)
		}
		is.change(p)
		if got := lastsAfter(standstillLeases * lease); got != is.lasts {
			t.Errorf("%s: got %v, want %v", name, got, is.lasts)
		}
	}
}

func TestIndexFollowsAChangeOfMinISR(t *testing.T) {
	p := loneLeader()
	im := p.image()
	x := NewIndex(im)
	lowered, topic := *im, *im.Topics.Get(p.ID.Topic)
	topic.Config = map[string]string{metadata.KeyMinISR: "1"}
	lowered.Topics = im.Topics.With(p.ID.Topic, &topic)
	for i, next := range []*metadata.Image{&lowered, im} {
		x.Follow(next)
		if got := len(x.Blocked(p.disks)); got != i || !x.AgreesWithFullPass() {
			t.Errorf("with min ISR %d, %d partitions are blocked, want %d", i+1, got, i)
		}
	}
}
