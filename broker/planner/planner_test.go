package planner

import (
	"fmt"
	"slices"
	"testing"
)

// The least that evens out bytes is what the brokers below their share lack.
//
// No plan leaves a broker with too much traffic. A few heavy partitions can keep it from its other aims, so four plans
// of five have to meet each of those. The first clusters are known to allow all aims, and must go on meeting them.
func TestLargeClustersGetEvenTrafficForFewBytes(t *testing.T) {
	const clusters, knownClusters = 12, 2
	var seed uint64
	tries, misses := map[string]int{}, map[string]int{}
	aim := func(what string, isMet bool) {
		tries[what]++
		if !isMet {
			misses[what]++
		}
		if !isMet && seed < knownClusters {
			t.Errorf("%s: a plan for seed %d misses that", what, seed)
		}
	}
	expectEven := func(w *world, traffic []float64) {
		least := mean(traffic)
		for _, p := range w.Partitions {
			least = max(least, float64(p.Traffic))
		}
		if busiest := slices.Max(traffic); busiest > 1.25*least {
			w.t.Errorf("the busiest broker has %.2f times the least possible traffic", busiest/least)
		}
		aim("each broker has at least 0.8 of the mean traffic", slices.Min(traffic) >= 0.8*mean(traffic))
		aim("each broker has at most 1.25 of the mean traffic", slices.Max(traffic) <= 1.25*mean(traffic))
	}
	for seed = range uint64(clusters) {
		for name, change := range map[string]func(*world){
			"add 3":        func(w *world) { w.addBrokers(3, 3, 16000*gib) },
			"add 6":        func(w *world) { w.addBrokers(6, 3, 16000*gib) },
			"add 3 larger": func(w *world) { w.addBrokers(3, 3, 48000*gib) },
			"add 3 larger, idle": func(w *world) {
				w.addBrokers(3, 3, 48000*gib)
				for i := range w.Partitions {
					w.Partitions[i].Traffic = 0
				}
			},
			"remove 1": func(w *world) { w.Brokers[29].Leaving = true },
		} {
			t.Run(fmt.Sprint(name, ", seed ", seed), func(t *testing.T) {
				w := newWorld(t, seed, 30, 3)
				w.addTopics(200, 3)
				w.setDisks(func(Broker) int64 { return 16000 * gib })
				change(w)
				before, disks := w.bytes(), 0.0
				if w.Brokers[29].Leaving {
					w.run(w.Unload(29))
					expectEven(w, w.traffic()[:29])
					if w.bytes()[29] > 0 || float64(w.copied) > before[29] {
						t.Errorf("it copied %d bytes for %.0f, and left %.0f", w.copied, before[29], w.bytes()[29])
					}
					return
				}
				w.run(w.Rebalance(0))
				for _, b := range w.Brokers {
					disks += float64(b.DiskBytes)
				}
				least, filled := 0.0, w.bytes()
				for i, b := range w.Brokers {
					least += max(0, mean(before)*float64(len(before))*float64(b.DiskBytes)/disks-before[i])
					filled[i] /= float64(b.DiskBytes)
				}
				expectEven(w, w.traffic())
				w.expectWithin("writes to replicas", w.perBroker(func(p Partition, _ int32) int64 { return p.Traffic }), 0.8, 1.25)
				if name == "add 3 larger" { // Three times the bytes would bring three times the writes, which rank higher.
					filled = filled[:30]
				}
				areDisksEven := slices.Min(filled) >= 0.85*mean(filled) && slices.Max(filled) <= 1.15*mean(filled)
				aim("each disk's use is within 15 % of the mean", areDisksEven)
				aim("it copies at most 1.5 times the least bytes", float64(w.copied) <= 1.5*least)
				w.expectRest(0)
				_, copiedAgain := w.repeat(0.3)
				aim("a repeat with 30 % of noise copies nothing", copiedAgain == 0)
			})
		}
	}
	for what, count := range tries {
		t.Logf("%s: missed by %d of %d plans", what, misses[what], count)
		if 5*misses[what] > count {
			t.Errorf("%s: more than a fifth of the plans miss that", what)
		}
	}
}

// The rule: whatever the cluster, a plan keeps its bounds, and a repeat is empty. A plan may end just short of what
// begins another, so noise in the traffic makes a few clusters copy again: fewer than one in a hundred.
func TestAnyClusterComesToRest(t *testing.T) {
	clusters, restless := 0, 0
	for seed := range uint64(3000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed, 0, 0)
			racks, old := w.random.IntN(4), 3+w.random.IntN(5)
			w.addBrokers(old, racks, 0)
			size, traffic := []float64{0, 1 << 20, 1 << 32}[seed%3], []float64{0, 1 << 20}[seed/3%2]
			for range 1 + w.random.IntN(12) {
				weight := w.random.ExpFloat64() * w.random.ExpFloat64()
				w.addTopic(old, 1+w.random.IntN(12), 1+w.random.IntN(3), size*w.random.ExpFloat64(), traffic*weight)
			}
			w.addBrokers(w.random.IntN(3), racks*w.random.IntN(2), 0)
			w.setDisks(func(b Broker) int64 { return 4000 * gib << (int64(b.ID) % 2 * int64(seed/6%2)) })
			w.run(w.Rebalance(0))
			w.expectRest(0)
			clusters++
			if _, copied := w.repeat(0.1); copied > 0 {
				restless++
			}
		})
	}
	t.Logf("%d of %d clusters copy again for a noise of 10 %%", restless, clusters)
	if 100*restless >= clusters {
		t.Error("expected fewer than 1 %")
	}
}

func TestALargeDiskThatIsNotToldKeepsItsReplicas(t *testing.T) {
	w := newWorld(t, 1, 4, 0)
	for range 10 {
		w.addTopic(4, 12, 1, float64(gib), 0)
	}
	w.setDisks(func(b Broker) int64 { return 100 * gib * int64(1+3*(b.ID/3)) })
	w.run(w.Rebalance(0))
	w.Brokers[3].DiskBytes, w.Brokers[3].DiskBytesAvail = 0, 0
	if plan, err := w.Rebalance(0); err != nil || len(plan.Moves) > 0 {
		t.Errorf("got %v, %v", plan.Moves, err)
	}
}

func TestEveryReplicaFitsOneLogDirectory(t *testing.T) {
	for seed := range uint64(100) {
		w := newWorld(t, seed, 5, 0)
		for range 6 {
			w.addTopic(3, 1+w.random.IntN(6), 2, float64(gib)*10*w.random.ExpFloat64(), 0)
		}
		w.Rooms = map[int32][]int64{}
		for _, b := range w.Brokers {
			w.Rooms[b.ID] = []int64{w.random.Int64N(40 * gib), w.random.Int64N(40 * gib), 0}
		}
		if seed%2 == 0 {
			w.run(w.Rebalance(0))
		} else {
			w.run(w.UnloadAll([]int32{0, 1}))
		}
		if w.copied == 0 {
			t.Errorf("seed %d: nothing was copied", seed)
		}
	}
}

func TestABrokerWithoutARackIsNoRack(t *testing.T) {
	w := newWorld(t, 1, 3, 3)
	w.addTopic(3, 6, 3, 0, 0)
	w.addBrokers(1, 0, 0)
	w.run(w.Rebalance(0))
	plan := w.run(w.Unload(2))
	if !slices.ContainsFunc(plan.Findings, func(f Finding) bool { return f.Code == "NO_PLACEMENT" }) {
		t.Errorf("got %+v", plan.Findings)
	}
}

func TestAHotTopicSpreadsThoughTheCountsAreEven(t *testing.T) {
	w := newWorld(t, 1, 6, 0)
	w.addTopic(3, 12, 2, 1<<20, 1<<20)
	w.addTopic(3, 12, 2, 1<<20, 0)
	for i, p := range w.Partitions[12:] {
		replicas := []int32{p.Replicas[0] + 3, p.Replicas[1] + 3}
		w.Partitions[12+i].Leader, w.Partitions[12+i].Replicas, w.Partitions[12+i].ISR = replicas[0], replicas, replicas
	}
	w.run(w.Rebalance(0))
	w.expectWithin("traffic", w.traffic(), 0.8, 1.25)
	w.expectWithin("replicas of the hot topic", w.perBroker(func(p Partition, _ int32) int64 { return min(p.Traffic, 1) }), 0.99, 1.01)
}

func TestTrafficMovesDataWhereNoOtherBrokerCouldLead(t *testing.T) {
	w := newWorld(t, 1, 4, 0)
	for i := range int32(16) {
		w.addTopic(1, 1, 1, 1<<20, float64(1-i%4/2)*(1<<20))
		w.Partitions[i].Leader, w.Partitions[i].Replicas, w.Partitions[i].ISR = i%4, []int32{i % 4}, []int32{i % 4}
	}
	w.run(w.Rebalance(0))
	w.expectWithin("traffic", w.traffic(), 0.8, 1.25)
	w.expectRest(0.1)
}

func TestAPlanStaysInItsScope(t *testing.T) {
	for seed := range uint64(20) {
		w := newWorld(t, seed, 4, 0)
		w.addTopics(10, 2)
		w.addBrokers(2, 0, 0)
		w.Fixed, w.Receivers = map[PartitionID]bool{}, []int32{5}
		for _, p := range w.Partitions {
			w.Fixed[p.PartitionID] = p.Index%2 == 1
		}
		bound := int(seed % 4 * 3)
		plan := w.run(w.Rebalance(bound))
		isFixed := func(m Move) bool { return w.Fixed[m.PartitionID] }
		if len(plan.Moves) == 0 || bound > 0 && len(plan.Moves) > bound || slices.ContainsFunc(plan.Moves, isFixed) {
			t.Errorf("seed %d, at most %d moves: got %v", seed, bound, plan.Moves)
		}
	}
}
