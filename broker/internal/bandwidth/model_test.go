package bandwidth

import (
	"container/heap"
	"math/rand/v2"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// The model is a cluster in virtual time. Each link and each disk is one queue. Followers fetch in rounds, as in
// the data plane, and producers never slow down, so all harm shows as latency.

const tickInterval = 100 * time.Millisecond

type event struct {
	at time.Duration
	do func()
}

type events []event

func (e events) Len() int           { return len(e) }
func (e events) Less(i, j int) bool { return e[i].at < e[j].at }
func (e events) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)        { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

// resource is a link in one direction, or a disk.
type resource struct {
	rate      float64
	busyUntil time.Duration
	bytes     float64
}

func (r *resource) take(now time.Duration, bytes int) (from, until time.Duration) {
	from = max(now, r.busyUntil)
	r.busyUntil = from + seconds(float64(bytes)/r.rate)
	r.bytes += float64(bytes)
	return from, r.busyUntil
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

type broker struct {
	id             model.NodeID
	out, in, disk  resource
	budget         *Budget
	skew           time.Duration // of its clock
	commits, syncs []time.Duration
	isProbing      map[*broker]bool
	copies         []*backlog
}

type ack struct {
	at, took time.Duration
	bytes    int
}

type world struct {
	random      *rand.Rand
	now         time.Duration
	events      events
	delay, sync time.Duration
	batch       int
	brokers     []*broker
	clients     broker
	acks        []ack
	isUnpaced   bool // background work ignores the budget
}

func newWorld(random *rand.Rand) *world {
	const unbounded = 1e15
	return &world{random: random, clients: broker{out: resource{rate: unbounded}, in: resource{rate: unbounded}}}
}

func (w *world) clock(b *broker) time.Time { return time.Unix(1e9, 0).Add(w.now + b.skew) }

func (w *world) at(when time.Duration, do func()) { heap.Push(&w.events, event{when, do}) }

func (w *world) run(span time.Duration) {
	for end := w.now + span; w.now < end; {
		e := heap.Pop(&w.events).(event)
		w.now = e.at
		e.do()
	}
}

func (w *world) send(from, to *broker, bytes int, arrived func()) {
	began, left := from.out.take(w.now, bytes)
	w.at(began+w.delay, func() {
		_, received := to.in.take(w.now, bytes)
		w.at(max(received, left+w.delay), arrived)
	})
}

func (w *world) store(b *broker, bytes int, stored func()) {
	_, written := b.disk.take(w.now, bytes)
	w.at(written+w.sync, stored)
}

func mean(waits []time.Duration) (sum time.Duration) {
	for _, wait := range waits {
		sum += wait
	}
	return sum / time.Duration(max(1, len(waits)))
}

func (w *world) addBroker(link, disk float64) *broker {
	b := &broker{
		id: model.NodeID(len(w.brokers)), skew: seconds(w.random.NormFloat64()), isProbing: map[*broker]bool{},
		out: resource{rate: link}, in: resource{rate: link}, disk: resource{rate: disk},
	}
	b.budget = NewBudget(w.clock(b), 0)
	w.brokers = append(w.brokers, b)
	w.at(w.now+seconds(w.random.Float64()/10), func() { w.tick(b, 0) })
	return b
}

func (w *world) tick(b *broker, number int) {
	w.at(w.now+tickInterval, func() { w.tick(b, number+1) })
	b.budget.Tick(w.clock(b), Facts{Commit: mean(b.commits), Sync: mean(b.syncs)})
	b.commits, b.syncs = b.commits[:0], b.syncs[:0]
	for _, c := range b.copies {
		if c.lacking > 0 {
			w.probe(b, c.to, c)
		}
	}
	if b.budget.NeedsProbes() || number%10 == 0 {
		for i := range min(3, len(w.brokers)-1) {
			w.probe(b, w.brokers[(int(b.id)+1+i)%len(w.brokers)], nil)
		}
	}
}

// probe also asks for an offer, unless c is nil.
func (w *world) probe(from, to *broker, c *backlog) {
	if from.isProbing[to] {
		return
	}
	from.isProbing[to] = true
	sent := w.clock(from)
	w.send(from, to, 0, func() {
		echo, offer := to.budget.Echo(w.clock(to)), int64(0)
		if c != nil {
			offer = to.budget.Offer(w.clock(to), from.id, c.demand)
			c.demand = Demand{}
		}
		w.send(to, from, 0, func() {
			from.isProbing[to] = false
			from.budget.Probed(w.clock(from), to.id, sent, echo)
			if c != nil {
				c.offer = float64(offer)
			}
		})
	})
}

// follower is in sync. Its waiting functions are those of the batches that it has not been sent.
type follower struct {
	leader, node *broker
	waiting      []func()
	isFetching   bool
}

func (w *world) replicate(f *follower) {
	if f.isFetching || len(f.waiting) == 0 {
		return
	}
	batches, bytes := f.waiting, len(f.waiting)*w.batch
	f.waiting, f.isFetching = nil, true
	confirm := func() {
		for _, has := range batches {
			has()
		}
		f.isFetching = false
		w.replicate(f)
	}
	f.leader.budget.Sent(Client, bytes)
	w.send(f.leader, f.node, bytes, func() {
		arrived := w.now
		w.store(f.node, bytes, func() {
			f.node.budget.Received(w.clock(f.node), Client, bytes)
			f.node.syncs = append(f.node.syncs, w.now-arrived)
			w.send(f.node, f.leader, 0, confirm)
		})
	})
}

// produce writes at a rate for ever, with one consumer at the end.
func (w *world) produce(leader *broker, rate float64, followers ...*follower) {
	w.at(w.now+seconds((0.5+w.random.Float64())*float64(w.batch)/rate), func() { w.produce(leader, rate, followers...) })
	began := w.now
	w.send(&w.clients, leader, w.batch, func() {
		appended, lacking := w.now, 1+len(followers)
		has := func() {
			lacking--
			if lacking > 0 {
				return
			}
			leader.commits = append(leader.commits, w.now-appended)
			w.send(leader, &w.clients, 0, func() { w.acks = append(w.acks, ack{w.now, w.now - began, w.batch}) })
			leader.budget.Sent(Client, w.batch)
			leader.out.take(w.now, w.batch)
		}
		leader.budget.Received(w.clock(leader), Client, w.batch)
		w.store(leader, w.batch, has)
		for _, f := range followers {
			f.waiting = append(f.waiting, has)
			w.replicate(f)
		}
	})
}

// backlog is what a replica or a consumer catches up with, while producers add live bytes a second.
type backlog struct {
	from, to      *broker
	batch         int
	lacking, live float64
	copied        float64
	flow          Flow
	sentAt        time.Duration

	demand        Demand
	offer, tokens float64
	askedAt       time.Duration
}

func (w *world) startCopy(from, to *broker, bytes, live float64) *backlog {
	c := &backlog{from: from, to: to, batch: w.batch, lacking: bytes, live: live, sentAt: w.now}
	if to != &w.clients {
		from.copies = append(from.copies, c)
	}
	w.copyOn(c)
	return c
}

func (w *world) turn(c *backlog) (bytes int, wait time.Duration) {
	const responseMax = 8 << 20
	if w.isUnpaced {
		return responseMax, 0
	}
	bytes, wait = c.from.budget.Turn(w.clock(c.from), &c.flow)
	bytes = min(bytes, responseMax)
	c.tokens = min(c.tokens+c.offer*(w.now-c.askedAt).Seconds(), c.offer/4)
	c.askedAt = w.now
	if c.offer == 0 {
		c.tokens = 0
	}
	if c.offer == 0 || int(c.tokens) >= bytes || bytes == 0 {
		return bytes, wait
	}
	c.demand.IsHeld = true
	if c.tokens <= 0 {
		return 0, min(seconds(-c.tokens/c.offer)+time.Millisecond, tickInterval)
	}
	return max(int(c.tokens), TurnMin), 0
}

func (w *world) copyOn(c *backlog) {
	if c.lacking <= 0 {
		return
	}
	old, wait := w.turn(c)
	if old == 0 {
		w.at(w.now+wait, func() { w.copyOn(c) })
		return
	}
	old = max(1, old/c.batch) * c.batch
	live := int(c.live * (w.now - c.sentAt).Seconds())
	c.sentAt = w.now
	c.tokens -= float64(old)
	c.demand.Exempt += live
	c.from.budget.Took(w.clock(c.from), &c.flow, old)
	c.from.budget.Sent(Exempt, live)
	again := func() {
		c.lacking -= float64(old)
		c.copied += float64(old + live)
		w.send(c.to, c.from, 0, func() { w.copyOn(c) })
	}
	w.send(c.from, c.to, old+live, func() {
		if c.to == &w.clients {
			again()
			return
		}
		c.to.budget.Received(w.clock(c.to), Background, old+live)
		w.store(c.to, old+live, again)
	})
}
