package operation

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/traffic"
)

const dayTick = 10 * time.Second

// day is a cluster with balancing on, in virtual time. Counts go through the real outboxes, ledger, balancer, planner
// and operations. Only the clients and the copying are made up.
type day struct {
	*world
	dice     *rand.Rand
	ticks    int
	ids      []model.Partition
	rates    map[model.Partition]placement.Traffic // without wave and noise
	noise    map[model.Partition]float64
	sizes    map[model.Partition]int64
	outboxes map[model.NodeID]*traffic.Outbox
	ledger   *traffic.Ledger
	peaks    traffic.Peaks
	balancer Balancer
	// asleep has the part of their traffic that some partitions keep while the wave is low.
	asleep map[model.Partition]float64

	replicaMoves, leaderMoves int
}

// newDay has 4 to 7 brokers with 12 leaders each. Topics have Zipf traffic, and sizes that are unrelated to it.
func newDay(t *testing.T, seed uint64) *day {
	nodes := 4 + int(seed%4)
	d := &day{
		world: newWorld(t, nodes), dice: rand.New(rand.NewPCG(seed, 1)),
		rates: map[model.Partition]placement.Traffic{}, noise: map[model.Partition]float64{},
		sizes: map[model.Partition]int64{}, outboxes: map[model.NodeID]*traffic.Outbox{},
	}
	for i := range 4 * nodes {
		var assignment [][]model.NodeID
		for range 3 {
			at := d.dice.Perm(nodes)
			assignment = append(assignment,
				[]model.NodeID{model.NodeID(at[0] + 1), model.NodeID(at[1] + 1), model.NodeID(at[2] + 1)})
		}
		d.topic(fmt.Sprintf("t%02d", i), assignment)
	}
	for rank, topic := range d.image.SortedTopics() {
		written, readers := int64(20<<20)/int64(rank+2), 1+d.dice.Int64N(3)
		for _, p := range topic.Partitions {
			d.ids = append(d.ids, p.ID)
			d.rates[p.ID] = placement.Traffic{Written: written, Read: readers * written, Requests: written >> 15}
			d.sizes[p.ID] = 1<<30 + d.dice.Int64N(4<<30)
		}
	}
	for id := range d.image.Nodes {
		d.outboxes[id] = &traffic.Outbox{}
	}
	d.must(&metadata.SetBalancing{Balancing: metadata.Balancing{Mode: metadata.BalancingOn}})
	d.changeController()
	return d
}

func (d *day) changeController() {
	d.ledger = traffic.NewLedger(d.now)
	d.balancer = Balancer{}
}

// skip goes to a later hour, and another controller.
func (d *day) skip(span time.Duration) {
	d.ticks += int(span / dayTick)
	d.now = d.now.Add(span)
	d.changeController()
}

func (d *day) pass(span time.Duration) {
	for range span / dayTick {
		if d.ticks%int(time.Minute/dayTick) == 0 {
			for _, id := range d.ids { // 30 % is the standard deviation, and each draw lasts for a minute.
				d.noise[id] = max(0, 1+0.3*d.dice.NormFloat64())
			}
		}
		d.ticks++
		d.now = d.now.Add(dayTick)
		d.report()
		if len(d.image.LiveOperations()) > 0 {
			d.step()
			d.serve()
		}
		if d.ticks%int(BalancingRound/dayTick) == 0 {
			d.round()
		}
	}
}

func (d *day) report() {
	wave := 1 + 0.6*math.Sin(2*math.Pi*float64(d.ticks)*dayTick.Hours()/24)
	counts := map[model.NodeID]traffic.Counts{}
	for _, id := range d.ids {
		leader, rate := d.image.Partition(id).Leader, d.rates[id]
		if counts[leader] == nil {
			counts[leader] = traffic.Counts{}
		}
		level := wave * d.noise[id]
		if kept, sleeps := d.asleep[id]; sleeps && wave < 1 {
			level *= kept
		}
		count := func(perSecond int64) int64 { return int64(float64(perSecond) * level * dayTick.Seconds()) }
		counts[leader][id] = placement.Traffic{
			Written: count(rate.Written), Read: count(rate.Read), Requests: count(rate.Requests),
		}
	}
	for _, n := range d.image.SortedNodes() {
		if outbox := d.outboxes[n.ID]; !n.Fenced {
			sample := outbox.Next(d.now, len(d.ids), func() traffic.Counts { return counts[n.ID] })
			d.ledger.Add(n.ID, n.Epoch, *sample, d.now)
			outbox.Acknowledge()
		}
	}
}

func (d *day) measured() placement.World {
	return placement.World{
		Image: d.image, Bytes: d.sizes, Disk: d.disks, Peaks: d.peaks.Highest(d.now),
		Traffic: d.ledger.Recent(d.image), Unmeasured: d.ledger.Unmeasured(d.image, d.now),
	}
}

func (d *day) round() {
	d.peaks.Note(d.ledger.Memorable(d.image, d.now), d.now)
	plan, _ := d.balancer.Round(d.image, d.now, func() Load {
		return Load{World: d.measured(), Lasting: d.ledger.Lasting(d.image), IsYoung: d.ledger.IsYoung(d.now)}
	})
	if plan.Empty() {
		return
	}
	d.t.Logf("%v: %d replicas and %d leaders move; the busiest sends %.2f times the mean",
		time.Duration(d.ticks)*dayTick, plan.ReplicaMoves, plan.LeaderMoves, d.peak(sent))
	d.replicaMoves += plan.ReplicaMoves
	d.leaderMoves += plan.LeaderMoves
	d.must(&metadata.StartOperation{
		Kind: plan.Kind, Actor: System, Key: RebalanceKey(BalancingMoves), Moves: plan.Moves,
		PlacementRevision: plan.PlacementRevision,
	})
}

// restart takes two minutes, until the node leads again.
func (d *day) restart(node model.NodeID) {
	d.kill(node)
	d.pass(80 * time.Second)
	d.start(node)
	d.outboxes[node] = &traffic.Outbox{}
	d.serve()
	d.pass(40 * time.Second)
	d.must(&metadata.ElectLeaders{Elections: NewIndex(d.image).PreferredLeaders(Disks{node: DiskHasRoom})})
}

// heat adds traffic to each partition that a node leads, and returns how to take it away.
func (d *day) heat(node model.NodeID, more placement.Traffic) (cool func()) {
	before := d.rates
	d.rates = map[model.Partition]placement.Traffic{}
	for id, rate := range before {
		if d.image.Partition(id).Leader == node {
			rate = rate.Plus(more)
		}
		d.rates[id] = rate
	}
	return func() { d.rates = before }
}

func sent(n placement.NodeBalance) int64     { return n.Out }
func received(n placement.NodeBalance) int64 { return n.In }

// peak is the busiest broker's true traffic over the mean.
func (d *day) peak(of func(placement.NodeBalance) int64) float64 {
	nodes := placement.MeasureWorld(placement.World{Image: d.image, Traffic: d.rates}).Nodes
	var most, total int64
	for _, n := range nodes {
		most = max(most, of(n))
		total += of(n)
	}
	return float64(most) * float64(len(nodes)) / float64(total)
}

// onSettledDays runs a test on several clusters, each after its first hour.
func onSettledDays(t *testing.T, test func(*testing.T, *day)) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d := newDay(t, seed)
			d.pass(time.Hour)
			d.replicaMoves, d.leaderMoves = 0, 0
			test(t, d)
		})
	}
}

func TestDayOfNoiseBurstsAndRestartsMovesNoReplica(t *testing.T) {
	onSettledDays(t, func(t *testing.T, d *day) {
		for hour := range 23 {
			node := model.NodeID(1 + hour%len(d.image.Nodes))
			if hour%3 == 0 {
				d.changeController()
			}
			d.restart(node)
			untilBurst := time.Duration(d.dice.IntN(120)) * dayTick
			d.pass(untilBurst)
			cool := d.heat(node, placement.Traffic{Read: 100 << 20}) // A consumer replays a backlog.
			d.pass(time.Minute)
			cool()
			d.pass(57*time.Minute - untilBurst)
		}
		// One exchange of leaders may come late. A plan for a burst or a restart would move many more.
		if d.replicaMoves > 0 || d.leaderMoves > 2 {
			t.Errorf("%d replicas and %d leaders have moved after the first hour", d.replicaMoves, d.leaderMoves)
		}
	})
}

// The busiest broker bounds what a cluster carries. So growth is linear if it stays as close to the mean as it was.
func TestDayGrowsByAJoinAtItsLowestLoad(t *testing.T) {
	for name, night := range map[string]struct {
		every int
		kept  float64
	}{"all slow down": {1, 1}, "all pause": {1, 0}, "half pause": {2, 0}, "half trickle": {2, 0.05}} {
		t.Run(name, func(t *testing.T) {
			var sum, clusters float64
			onSettledDays(t, func(t *testing.T, d *day) {
				d.must(&metadata.SetBalancing{Balancing: metadata.Balancing{Mode: metadata.BalancingOff}})
				d.asleep = map[model.Partition]float64{}
				for i, id := range d.ids {
					if i/3%night.every == 0 {
						d.asleep[id] = night.kept
					}
				}
				before := max(d.peak(sent), d.peak(received))
				d.skip(4*time.Hour + 30*time.Minute)
				d.pass(time.Hour) // the peak
				d.skip(11*time.Hour + 20*time.Minute)
				d.pass(10 * time.Minute)
				for range 3 {
					id := model.NodeID(len(d.image.Nodes) + 1)
					d.must(&metadata.AddNode{Node: newNode(id)})
					d.start(id)
					d.must(&metadata.SetNodeState{ID: id, State: metadata.NodeActive})
				}
				growth := func(w placement.World) float64 {
					defer func(im *metadata.Image) { d.image = im }(d.image)
					for _, m := range startable(w, placement.Options{}).Moves {
						moved := *d.image.Partition(m.Partition)
						moved.Replicas, moved.Leader = m.To, m.To[0]
						records := []metadata.Record{&metadata.PartitionChanged{Partition: &moved}}
						d.image, _ = d.image.Apply(metadata.Batch{Base: d.image.Revision, Records: records})
					}
					return before / max(d.peak(sent), d.peak(received))
				}
				w := d.measured()
				got := growth(w)
				w.Peaks = nil
				t.Logf("%.0f %% of linear growth, and %.0f %% without the peaks", 100*got, 100*growth(w))
				sum += got
				clusters++
				if got < 0.85 {
					t.Error("expected 85 % of each cluster")
				}
			})
			if sum < 0.9*clusters {
				t.Errorf("the mean is %.0f %%, expected 90 %%", 100*sum/clusters)
			}
		})
	}
}

func TestLastingHotSpotIsGoneInTenMinutes(t *testing.T) {
	for name, more := range map[string]placement.Traffic{"reads": {Read: 20 << 20}, "writes": {Written: 10 << 20}} {
		t.Run(name, func(t *testing.T) {
			onSettledDays(t, func(t *testing.T, d *day) {
				d.heat(1, more)
				hot := d.peak(sent)
				d.pass(10 * time.Minute)
				out, in := d.peak(sent), d.peak(received)
				t.Logf("the busiest broker sent %.2f times the mean; now %.2f, and receives %.2f", hot, out, in)
				if hot < 1.7 || max(out, in) > 1.3 {
					t.Error("expected at least 1.7 before, and at most 1.3 after")
				}
			})
		})
	}
}

func TestBalancerPlansNothingOnUnmeasuredLoad(t *testing.T) {
	d := newDay(t, 0)
	for _, isMeasured := range []bool{false, true} {
		plan, _ := d.balancer.Round(d.image, d.now, func() Load {
			load := Load{World: d.plan()}
			if !isMeasured {
				load.World.Unmeasured = map[model.Partition]bool{d.ids[0]: true}
			}
			return load
		})
		if plan.Empty() == isMeasured {
			t.Errorf("measured: %v; the plan has %d moves", isMeasured, len(plan.Moves))
		}
	}
}

func TestBalancerFinishesAPlanThatWasCut(t *testing.T) {
	const share = BalancingMoves/2 + 3 // What is left after one plan would not begin another.
	w := newWorld(t, 3)
	w.topic("t", slices.Repeat([][]model.NodeID{{1, 2, 3}}, 3*share))
	w.must(&metadata.SetBalancing{Balancing: metadata.Balancing{Mode: metadata.BalancingOn}})
	rates := map[model.Partition]placement.Traffic{}
	for _, p := range w.image.SortedPartitions() {
		rates[p.ID] = placement.Traffic{Written: 1 << 20}
	}
	var b Balancer
	for range quickRounds + restRounds + 1 {
		plan, _ := b.Round(w.image, w.now, func() Load {
			return Load{World: placement.World{Image: w.image, Traffic: rates}, Lasting: rates}
		})
		if plan.Empty() {
			continue
		}
		if _, err := w.begin(plan); err != nil {
			t.Fatal(err)
		}
		w.run()
	}
	if leaders := w.image.NodeLoad(1).Leaders; leaders != share || b.movesLeft != 0 {
		t.Errorf("node 1 leads %d, expected %d, and %d moves are left", leaders, share, b.movesLeft)
	}
}

// With its reserve, a small disk can refuse writes before it is three quarters full.
func TestBalancerMakesRoomSoon(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", slices.Repeat([][]model.NodeID{{1}, {2}, {3}}, 7))
	large := placement.Disk{Known: true, TotalBytes: 40 << 30, FreeBytes: 33 << 30}
	small := placement.Disk{Known: true, TotalBytes: 10 << 30, FreeBytes: 3 << 30}
	world := placement.World{
		Image: w.image, Disk: map[model.NodeID]placement.Disk{1: small, 2: large, 3: large},
		Bytes: map[model.Partition]int64{}, Traffic: map[model.Partition]placement.Traffic{},
	}
	for _, p := range w.image.SortedPartitions() {
		world.Bytes[p.ID], world.Traffic[p.ID] = 1<<30, placement.Traffic{Written: 1 << 20}
	}
	load := Load{World: world, Lasting: world.Traffic}
	if rounds := load.roundsBefore(load.plan()); rounds != quickRounds {
		t.Errorf("it waits for %d rounds, expected %d", rounds, quickRounds)
	}
}
