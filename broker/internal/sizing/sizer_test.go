package sizing

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func (c *cluster) expect(brokers int, reason Reason, words ...string) {
	c.t.Helper()
	isMissing := func(word string) bool { return !strings.Contains(c.wish.Detail(), word) }
	if c.wish.Brokers != brokers || c.wish.Reason != reason || slices.ContainsFunc(words, isMissing) {
		c.t.Fatalf("got %d for %s (%s), expected %d for %s %q",
			c.wish.Brokers, c.wish.Reason, c.wish.Detail(), brokers, reason, words)
	}
}

// settledAt is a cluster that has carried a demand for longer than a hold time of two minutes.
func settledAt(t *testing.T, brokers int, demand float64, racks ...string) *cluster {
	c := newCluster(t, brokers, 9, racks...)
	c.policy.Hold = 2 * time.Minute
	c.offer(demand)
	c.pass(3 * time.Minute)
	return c
}

func TestAnIdleClusterWantsItsReplicationFactorAndPlansNothing(t *testing.T) {
	c := newCluster(t, 3, 2)
	c.pass(time.Hour)
	c.expect(3, ReplicationFactor, "/default/t0", "3 replicas")
	if c.gathers > 1 {
		t.Errorf("it has looked at all partitions %d times", c.gathers)
	}
	c = newCluster(t, 1, 1)
	c.tick(Interval)
	c.expect(3, ReplicationFactor)
	c = newCluster(t, 5, 0)
	c.pass(time.Hour)
	c.expect(3, Quorum)
}

func TestTheLeastNumberFollowsTheTopics(t *testing.T) {
	c := newCluster(t, 5, 2)
	c.policy.Hold = time.Minute
	wide := model.TopicName{Namespace: "default", Topic: "wide"}
	c.must(&metadata.CreateTopic{Name: wide, Replicas: 5})
	c.pass(2 * time.Minute)
	c.expect(5, ReplicationFactor, "/default/wide")
	c.must(&metadata.DeleteTopic{Name: wide})
	c.pass(2 * Interval)
	c.expect(3, ReplicationFactor, "/default/t0")
}

func TestAStepIsAnsweredAtOnceAndByAllThatIsMissing(t *testing.T) {
	for _, hold := range []time.Duration{15 * time.Second, DefaultHold} {
		for before, want := range map[float64]int{1.05: 4, 1.15: 4, 1.55: 6, 1.7: 6} {
			c := newCluster(t, 3, 9)
			c.policy.Hold, c.partitionBytes = hold, 60e6
			c.offer(before)
			c.pass(time.Hour)
			c.expect(3, ReplicationFactor)
			c.offer(2 * before)
			c.pass(15 * time.Second)
			first := c.wish.Brokers
			c.isFollowed = true
			var highest int
			for range 600 {
				c.tick(Interval)
				highest = max(highest, c.wish.Brokers)
			}
			if highest != want || first != want || c.busiest > DefaultTarget {
				t.Errorf("hold %v, from %v: %d after 15 s, then %d at %.2f; expected %d", hold, before, first, highest, c.busiest, want)
			}
		}
	}
}

// Brokers report the mean of some seconds, so a step reaches the controller as a steep ramp.
func TestAStepRaisesTheNumberOnceAndItsLeadTimeKnowsTheOverload(t *testing.T) {
	for seconds := 1.0; seconds <= 6; seconds++ {
		c := newCluster(t, 3, 9)
		c.policy.Hold, c.partitionBytes = 10*time.Second, 30e6
		c.offer(1.55)
		c.pass(time.Hour)
		numbers := []int{c.wish.Brokers}
		for s := 1.0; s <= 15; s++ {
			c.offer(1.55 * (1 + min(s/seconds, 1)))
			c.tick(Interval)
			numbers = append(numbers, c.wish.Brokers)
		}
		if numbers = slices.Compact(numbers); !slices.Equal(numbers, []int{3, 6}) {
			t.Errorf("a step within %v s: got the numbers %v, expected 3 and 6", seconds, numbers)
		}
		// Three saturated brokers copy half of 216 replicas, at a quarter of what their clients have.
		want := startGuess.Seconds() + 108*30e6/(3*link/4)
		if got := c.wish.Lead.Seconds(); math.Abs(got-want) > 0.1*want {
			t.Errorf("a step within %v s: got a lead time of %.0f s, expected %.0f", seconds, got, want)
		}
	}
}

func TestAWishIsMetByJustItsBrokers(t *testing.T) {
	c := settledAt(t, 3, 3.3)
	for id := model.NodeID(4); id <= 7; id++ {
		c.edit(id, func(n *metadata.Node) { n.State = metadata.NodeJoining })
		if isMet := c.wish.IsMetBy(c.image); isMet != (id == 6) {
			t.Errorf("%d brokers meet a wish for %d: %t", id, c.wish.Brokers, isMet)
		}
	}
}

func TestBrokersHaveTheirShareBeforeARampNeedsThem(t *testing.T) {
	c := settledAt(t, 3, 0.9)
	c.isFollowed = true
	seconds := 5 * c.wish.Lead.Seconds()
	var busiest float64
	for s := 0.0; s < seconds; s++ {
		c.offer(0.9 * (1 + 3*s/seconds))
		c.tick(Interval)
		busiest = max(busiest, c.busiest)
	}
	if busiest > 0.72 || c.wish.Brokers < 7 || c.wish.Brokers > 8 {
		t.Errorf("the busiest broker reached %.2f, and %d are wanted", busiest, c.wish.Brokers)
	}
}

func TestTheLeadTimeGrowsWithTheData(t *testing.T) {
	c := settledAt(t, 3, 1.5)
	// A fourth broker copies 54 of 216 replicas, at the 60 % of its link that it spares on average.
	want := startGuess + 90*time.Second
	if (c.wish.Lead - want).Abs() > want/20 {
		t.Errorf("the lead time is %v, expected %v", c.wish.Lead, want)
	}
	doubled := settledAt(t, 3, 3.3) // Three more copy 108, at the 25 % that saturated brokers spare.
	if want := startGuess + 144*time.Second; (doubled.wish.Lead - want).Abs() > want/20 {
		t.Errorf("the lead time of %d brokers is %v, expected %v", doubled.wish.Brokers, doubled.wish.Lead, want)
	}
	c.isFollowed, c.startTime = true, 2*time.Minute
	c.offer(2)
	c.pass(10 * time.Minute)
	if took := c.memory.startTime(); (took - c.startTime).Abs() > 2*Interval {
		t.Errorf("a start is taken to last %v", took)
	}
}

func TestARiseThatNobodyFollowsTeachesNoStartTime(t *testing.T) {
	c := settledAt(t, 3, 2.2)
	c.offer(0.5)
	c.pass(4 * time.Minute)
	c.edit(1, func(*metadata.Node) {})
	c.tick(Interval)
	c.expect(3, ReplicationFactor)
	if took := c.memory.startTime(); took != startGuess {
		t.Errorf("a start is taken to last %v", took)
	}
}

func TestYesterdaysRiseIsExpectedByAnotherController(t *testing.T) {
	c := newCluster(t, 3, 9)
	c.partitionBytes = 500e6
	pass := func(demand float64, span time.Duration) {
		c.offer(demand)
		for range span / weekTick {
			c.tick(weekTick)
		}
	}
	pass(1, 9*time.Hour)
	pass(2.2, time.Hour)
	pass(1, 22*time.Hour)
	var heir Memory
	heir.Merge(c.memory.Since(time.Time{}), c.now)
	c.memory = heir
	c.elect()
	pass(1, 30*time.Minute)
	c.expect(3, ReplicationFactor)
	pass(1, 30*time.Minute-c.wish.Lead+slotLength)
	c.expect(4, LoadAhead, "about to rise")
}

func TestBrokersLeaveLateAndARiseKeepsThem(t *testing.T) {
	c := settledAt(t, 6, 3.3)
	c.expect(6, Load, "55 %")
	c.offer(1.9)
	c.pass(c.policy.Hold)
	c.expect(6, Hold, "after 2m of")
	c.pass(time.Minute)
	c.expect(4, Load)
	if got := c.wish.Remove(); !slices.Equal(got, []model.NodeID{6, 5}) {
		t.Fatalf("%v are to leave", got)
	}
	c.isFollowed = true
	c.pass(10 * time.Second)
	if c.wish.Present() != 4 || len(c.image.Nodes) != 6 {
		t.Fatalf("%d of %d stay", c.wish.Present(), len(c.image.Nodes))
	}
	c.offer(3.3)
	c.pass(15 * time.Second)
	if c.wish.Brokers != 6 || len(c.with(metadata.GoalLeave))+len(c.starting) > 0 {
		t.Errorf("%d are wanted, %v leave, and %d start", c.wish.Brokers, c.with(metadata.GoalLeave), len(c.starting))
	}
}

func TestABrokerThatSomebodyAddsStaysForTheHoldTime(t *testing.T) {
	c := settledAt(t, 3, 0.5)
	c.edit(4, func(n *metadata.Node) { n.State = metadata.NodeActive })
	c.pass(c.policy.Hold - Interval)
	c.expect(4, Hold)
	c.pass(5 * Interval)
	c.expect(3, ReplicationFactor)
	c.edit(5, func(n *metadata.Node) { n.State, n.Replaces = metadata.NodeActive, 4 })
	c.tick(Interval)
	if c.wish.Present() != 4 || c.wish.Brokers > 4 {
		t.Errorf("during a replacement, %d of %d are wanted", c.wish.Brokers, c.wish.Present())
	}
}

func TestNoBrokerIsOfferedForRemovalDuringItsJoinOrAFault(t *testing.T) {
	c := settledAt(t, 3, 0.5)
	c.edit(4, func(n *metadata.Node) { n.State, n.Goal = metadata.NodeActive, metadata.GoalShare })
	c.pass(10 * time.Minute)
	c.expect(4, Hold)
	c.edit(4, func(n *metadata.Node) { n.Goal = metadata.GoalLeave })
	c.tick(Interval)
	c.expect(3, ReplicationFactor)
	c.edit(4, func(n *metadata.Node) { n.Goal = metadata.GoalShare })
	c.pass(10 * time.Minute)
	c.endShares()
	c.pass(time.Minute)
	c.expect(3, ReplicationFactor)
	c.setDown(1, true) // Nobody has removed the fourth yet.
	c.tick(Interval)
	c.expect(4, Fault)
	c.setDown(1, false)
	c.tick(Interval)
	c.expect(3, ReplicationFactor)
}

func TestBrokersThatTheLoadLacksHaveThatReason(t *testing.T) {
	c := settledAt(t, 3, 1.5)
	for id := range c.image.Nodes {
		c.linkError[id] = -0.99 // A wrong capacity asks for more than the bound on growth.
	}
	c.brokers = nil
	c.pass(time.Minute)
	c.expect(3*growthMax, Load)

	c = settledAt(t, 3, 1.5)
	c.offer(3.3)
	for range time.Minute / Interval {
		c.tick(Interval)
		if c.wish.Reason == PartitionHot {
			t.Fatal("an even step has the reason", c.wish.Detail())
		}
	}
	c.offer(2)
	c.pass(time.Minute)
	c.expect(6, Load)
	c.offer(1)
	c.pass(45 * time.Second)
	c.expect(6, Hold)
}

func TestANoisyLookAddsNoBrokerButAChangeDoes(t *testing.T) {
	for times, want := range map[float64]int{1.3: 3, 2: 4} {
		c := settledAt(t, 3, 1.65)
		c.pass(time.Hour)
		c.sizer.forecasts = nil
		for i, id := range c.ids {
			if c.image.Partition(id).Leader == 1 {
				c.offered[i] *= times
			}
		}
		var sum float64
		for _, rate := range c.offered {
			sum += rate
		}
		for i := range c.offered {
			c.offered[i] *= 1.65 * link / 3 / sum
		}
		c.brokers = nil
		c.pass(time.Minute)
		if c.wish.Brokers != want {
			t.Errorf("one leader has %v times the traffic: got %d brokers, expected %d", times, c.wish.Brokers, want)
		}
		c.pass(2 * time.Hour)
		if c.wish.Brokers != 4 {
			t.Errorf("%v times the traffic has lasted: got %d brokers, expected 4", times, c.wish.Brokers)
		}
	}
}

func TestAHotPartitionAddsNoBroker(t *testing.T) {
	for _, hot := range []float64{0.22, 0.26, 2} {
		c := settledAt(t, 3, 0.2)
		c.offered[10] = hot * link
		c.brokers = nil
		c.pass(10 * time.Minute)
		c.expect(3, PartitionHot, "/default/t1-2")
	}
}

func TestBrokersAreAskedForOnlyWhileTheyDivideTheLoad(t *testing.T) {
	c := newCluster(t, 4, 1)
	c.isFollowed = true
	c.offer(8 * 0.7)
	c.pass(2 * time.Hour)
	c.expect(8, PartitionHot) // one for each partition
}

func TestRacksStayEven(t *testing.T) {
	c := settledAt(t, 4, 1.5, "a", "b", "c")
	c.expect(3, ReplicationFactor)
	if got := c.wish.Remove(); !slices.Equal(got, []model.NodeID{4}) {
		t.Errorf("%v are to leave", got)
	}
	c.offer(2)
	c.pass(time.Minute)
	c.expect(6, Load)
	if got := c.wish.AddRacks(); !slices.Equal(got, []string{"b", "c"}) {
		t.Errorf("brokers are to join %v", got)
	}
}

func TestDisksAskForBrokersAndKeepThem(t *testing.T) {
	c := newCluster(t, 3, 9)
	c.policy.Hold, c.isFollowed = time.Minute, true
	c.diskBytes = 100 * c.partitionBytes
	c.pass(5 * time.Minute)
	c.expect(3, ReplicationFactor)
	c.partitionBytes += c.partitionBytes / 10
	c.brokers = nil
	c.pass(time.Hour)
	c.expect(4, Disks, "59 % full")
}

func TestOneSlowDiskAddsNoBrokerAndKeepsAll(t *testing.T) {
	c := newCluster(t, 6, 9)
	c.diskCost, c.slowDisk[2] = 0.5, 30
	c.offer(1)
	c.pass(2 * time.Hour)
	c.expect(6, Fault, "broker 2")
	c.slowDisk[2] = 7 // It is at 58 %, and would be saturated with its part of three.
	c.brokers = nil
	c.pass(2 * time.Hour)
	if c.wish.Brokers != 5 {
		t.Errorf("%d are wanted: %s", c.wish.Brokers, c.wish.Detail())
	}
}

func TestDisksThatAllAreBusyAskForBrokers(t *testing.T) {
	c := newCluster(t, 3, 9)
	c.diskCost = 7
	c.offer(0.3)
	c.pass(time.Minute)
	c.expect(4, Load, "(disk)")
}

func TestBrokersThatShareTheirStorageAreAskedForOnce(t *testing.T) {
	c := newCluster(t, 3, 9)
	c.partitionBytes, c.isFollowed = 10e6, true
	c.offer(0.3)
	for range 3600 {
		c.diskCost = 3 * float64(len(c.image.Nodes)) // Each disk is busy for 90 % of the time, however many there are.
		c.brokers = nil
		c.tick(Interval)
	}
	if c.wish.Brokers != 5 {
		t.Errorf("%d are wanted: %s", c.wish.Brokers, c.wish.Detail())
	}
}

func TestASpikeOfDiskTimeAddsNoBroker(t *testing.T) {
	c := newCluster(t, 3, 9)
	c.policy.Hold, c.partitionBytes = 15*time.Second, 1e6
	c.offer(1.5)
	for second := range 600 {
		c.diskCost = 0.2
		if second%30 >= 22 {
			c.diskCost = 1.9
		}
		c.brokers = nil
		c.tick(Interval)
		if c.wish.Brokers != 3 {
			t.Fatalf("after %d s, %d are wanted: %s", second, c.wish.Brokers, c.wish.Detail())
		}
	}
}

// Once relieved, producers send what they have queued, and fill any number of brokers for a while.
func TestABacklogAfterAnOverloadAddsNoMoreBrokers(t *testing.T) {
	c := newCluster(t, 3, 9)
	c.partitionBytes, c.isFollowed = 10e6, true
	c.offer(1.4)
	c.pass(time.Minute)
	c.offer(10)
	for len(c.image.Nodes) == 3 || c.wish.members.isChanging {
		c.tick(Interval)
	}
	relieved := c.wish.Brokers
	c.pass(c.wish.Lead / 2)
	c.expect(relieved, Load)
	c.pass(2 * c.wish.Lead) // It was no backlog.
	if c.wish.Brokers <= relieved {
		t.Errorf("%d are wanted still: %s", c.wish.Brokers, c.wish.Detail())
	}
}

// Each case disturbs a cluster at a drawn moment of a drawn fall of its load, when the number is about to follow.
func TestNoDisturbanceLowersTheNumber(t *testing.T) {
	disturbances := map[string]func(*cluster, model.NodeID){
		"a broker is down":     func(c *cluster, id model.NodeID) { c.setDown(id, true) },
		"a broker is cordoned": func(c *cluster, id model.NodeID) { c.edit(id, cordon) },
		"a disk is slow":       func(c *cluster, id model.NodeID) { c.slowDisk[id] = 1000 },
		"the load is unknown":  func(c *cluster, _ model.NodeID) { c.isBlind = true },
		"elections go on":      func(*cluster, model.NodeID) {},
	}
	for name, disturb := range disturbances {
		for seed := range uint64(10) {
			dice := rand.New(rand.NewPCG(seed, 0))
			c := newCluster(t, 3+dice.IntN(5), 4)
			c.policy.Hold, c.diskCost = time.Minute, 0.2
			c.offer(2 + 2*dice.Float64()) // It may want more than it has.
			c.pass(2 * time.Minute)
			c.offer(0.1 + dice.Float64())
			c.pass(time.Duration(dice.IntN(60)) * time.Second)
			disturb(c, model.NodeID(1+dice.IntN(3)))
			c.brokers = nil
			before := c.wish.Brokers
			for range 10 {
				if name == "elections go on" || dice.IntN(4) == 0 {
					c.elect()
				}
				for range 50 {
					c.tick(Interval)
					if c.wish.Brokers < before {
						t.Fatalf("%s, seed %d: %d fell to %d: %s", name, seed, before, c.wish.Brokers, c.wish.Detail())
					}
				}
			}
		}
	}
}

func cordon(n *metadata.Node) { n.State = metadata.NodeCordoned }

func TestARiseNeedsNoSoundCluster(t *testing.T) {
	c := settledAt(t, 4, 1.2)
	c.setDown(2, true)
	c.offer(3.6)
	c.pass(time.Minute)
	if c.wish.Brokers <= 4 || c.wish.Reason != Load {
		t.Errorf("%d are wanted for %s: %s", c.wish.Brokers, c.wish.Reason, c.wish.Detail())
	}
}

func TestMemoryIgnoresAClockThatIsFarAhead(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	var m Memory
	m.Merge(News{Slots: []Slot{{slotAt(now) + slotsKept, Demand{9}}, {-1, Demand{9}}, {slotAt(now), Demand{1}}}}, now)
	if got := m.Since(time.Time{}).Slots; !slices.Equal(got, []Slot{{slotAt(now), Demand{1}}}) {
		t.Errorf("it has %v", got)
	}
}
