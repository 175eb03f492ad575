package planner

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

const gib = int64(1) << 30

// world is a cluster that carries plans out.
type world struct {
	Cluster
	t      *testing.T
	random *rand.Rand
	copied int64
}

func newWorld(t *testing.T, seed uint64, brokers, racks int) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 7))}
	w.addBrokers(brokers, racks, 0)
	return w
}

func (w *world) addBrokers(count, racks int, disk int64) {
	for range count {
		b := Broker{ID: int32(len(w.Brokers)), DiskBytes: disk, DiskBytesAvail: disk}
		if racks > 0 {
			b.Rack = fmt.Sprint("rack-", len(w.Brokers)%racks)
		}
		w.Brokers = append(w.Brokers, b)
	}
}

// addTopic stripes the replicas from a random start over the first so many brokers, whose racks alternate.
func (w *world) addTopic(brokers, partitions, replicas int, bytes, traffic float64) {
	name, start := fmt.Sprintf("t%05d", len(w.Partitions)), w.random.IntN(brokers)
	for index := range partitions {
		skew := 0.8 + 0.4*w.random.Float64()
		p := Partition{PartitionID: PartitionID{name, int32(index)}, Bytes: int64(bytes * skew), Traffic: int64(traffic * skew)}
		for k := range replicas {
			p.Replicas = append(p.Replicas, int32((start+index*replicas+(k+index)%replicas)%brokers))
		}
		p.Leader, p.ISR = p.Replicas[0], p.Replicas
		w.Partitions = append(w.Partitions, p)
	}
}

// addTopics draws sizes with a long tail, and retentions of one day to a month.
func (w *world) addTopics(count, replicas int) {
	for range count {
		bytes := min(150, math.Exp(w.random.NormFloat64()*2.2)/2) * float64(gib)
		days := []float64{1, 3, 7, 7, 30}[w.random.IntN(5)]
		w.addTopic(len(w.Brokers), []int{1, 3, 6, 12, 24, 48}[w.random.IntN(6)], replicas, bytes, bytes/days/86400)
	}
}

func (w *world) setDisks(size func(Broker) int64) {
	held := w.bytes()
	for i, b := range w.Brokers {
		w.Brokers[i].DiskBytes, w.Brokers[i].DiskBytesAvail = size(b), size(b)-int64(held[b.ID])
	}
}

// perBroker sums something over the replicas of each broker.
func (w *world) perBroker(of func(p Partition, broker int32) int64) []float64 {
	sums := make([]float64, len(w.Brokers))
	for _, p := range w.Partitions {
		for _, id := range p.Replicas {
			sums[id] += float64(of(p, id))
		}
	}
	return sums
}

func (w *world) bytes() []float64 {
	return w.perBroker(func(p Partition, _ int32) int64 { return p.Bytes })
}

func (w *world) traffic() []float64 {
	return w.perBroker(func(p Partition, id int32) int64 {
		if p.Leader != id {
			return 0
		}
		return p.Traffic
	})
}

func mean(values []float64) (sum float64) {
	for _, v := range values {
		sum += v / float64(len(values))
	}
	return sum
}

func (w *world) expectWithin(what string, values []float64, low, high float64) {
	w.t.Helper()
	least, most := slices.Min(values)/mean(values), slices.Max(values)/mean(values)
	if least < low || most > high {
		w.t.Errorf("%s: got %.2f to %.2f of the mean, expected %.2f to %.2f", what, least, most, low, high)
	}
}

func (w *world) namedRacks(replicas []int32) int {
	racks := map[string]bool{"": true}
	for _, id := range replicas {
		racks[w.Brokers[id].Rack] = true
	}
	return len(racks) - 1
}

// run carries a plan out, and checks what every plan keeps.
func (w *world) run(plan Plan, err error) Plan {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
	at := map[PartitionID]int{}
	for i, p := range w.Partitions {
		at[p.PartitionID] = i
	}
	isDead := func(id int32) bool { return w.Brokers[id].Down }
	for _, m := range plan.Moves {
		p := &w.Partitions[at[m.PartitionID]]
		distinct := slices.Compact(slices.Sorted(slices.Values(m.To)))
		if !slices.Equal(m.From, p.Replicas) || len(distinct) != len(m.From) || len(m.To) != len(m.From) {
			w.t.Fatalf("%v does not fit the replicas %v", m, p.Replicas)
		}
		if w.namedRacks(m.To) < w.namedRacks(m.From) && !slices.ContainsFunc(m.From, isDead) {
			w.t.Errorf("%s goes from %v to %v, which are fewer racks: %+v", m, m.From, m.To, w.Brokers)
		}
		for _, id := range m.To {
			if slices.Contains(m.From, id) {
				continue
			}
			b := w.Brokers[id]
			if b.Down || b.Cordoned || b.Leaving || len(w.Receivers) > 0 && !slices.Contains(w.Receivers, id) {
				w.t.Errorf("%s goes to %+v", m, b)
			}
			w.copied += p.Bytes
			w.store(id, p.Bytes)
		}
		p.Replicas, p.ISR, p.Leader = m.To, m.To, m.To[0]
	}
	w.setDisks(func(b Broker) int64 { return b.DiskBytes })
	return plan
}

// store puts a replica into the first log directory that has room, which is the worst way to pack them.
func (w *world) store(broker int32, bytes int64) {
	w.t.Helper()
	rooms, isKnown := w.Rooms[broker]
	if at := slices.IndexFunc(rooms, func(room int64) bool { return room >= bytes }); at >= 0 {
		rooms[at] -= bytes
	} else if isKnown {
		w.t.Errorf("%d bytes fit no directory of broker %d: %v", bytes, broker, rooms)
	}
}

// expectRest checks that a repeat copies nothing, also when each partition's traffic is off by up to the given part.
func (w *world) expectRest(noise float64) {
	w.t.Helper()
	if plan, copied := w.repeat(noise); copied > 0 || noise == 0 && len(plan.Moves) > 0 {
		w.t.Errorf("with a noise of %v, a repeat has %d moves and copies %d bytes", noise, len(plan.Moves), copied)
	}
}

// repeat rebalances a copy of the cluster, whose traffic has that noise.
func (w *world) repeat(noise float64) (plan Plan, copied int64) {
	w.t.Helper()
	again := &world{Cluster: w.Cluster, t: w.t}
	again.Partitions, again.Brokers, again.Rooms = slices.Clone(w.Partitions), slices.Clone(w.Brokers), nil
	for i, p := range again.Partitions {
		again.Partitions[i].Traffic = int64(float64(p.Traffic) * (1 + noise*(2*w.random.Float64()-1)))
	}
	plan = again.run(again.Rebalance(0))
	return plan, again.copied
}
