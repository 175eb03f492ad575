package bandwidth

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// The model is a cluster in virtual time. Each link and each disk is one queue. Followers fetch in rounds, as in
// the data plane, and producers never slow down, so all harm shows as latency.

type event struct {
	at time.Duration
	do func()
}

// events are sorted, the latest first.
type events []event

func (e *events) push(added event) {
	at, _ := slices.BinarySearchFunc(*e, added.at, func(x event, at time.Duration) int { return cmp.Compare(at, x.at) })
	*e = slices.Insert(*e, at, added)
}

func (e *events) pop() event {
	next := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return next
}

// resource is a link in one direction, or a disk.
type resource struct {
	rate      float64
	busyUntil time.Duration
	bytes     float64
	// buffer bounds the queue that a probe meets, if it is not 0. The rest waits in the senders' sockets.
	buffer time.Duration
	// The rate was earlier until changedAt.
	earlier   float64
	changedAt time.Duration
}

func (r *resource) setRate(now time.Duration, rate float64) {
	r.earlier = r.rate
	r.changedAt = now
	r.rate = rate
}

func (r *resource) meanRate(from, until time.Duration) float64 {
	part := float64(max(0, r.changedAt-from)) / float64(until-from)
	return part*r.earlier + (1-part)*r.rate
}

func (r *resource) take(now time.Duration, bytes int) (from, until time.Duration) {
	from = max(now, r.busyUntil)
	if bytes == 0 && r.buffer > 0 {
		from = min(from, now+r.buffer)
		return from, from
	}
	r.busyUntil = from + seconds(float64(bytes)/r.rate)
	r.bytes += float64(bytes)
	return from, r.busyUntil
}

type broker struct {
	id             model.NodeID
	out, in, disk  resource
	budget         *Budget
	skew           time.Duration // of its clock
	commits, syncs []time.Duration
	isProbing      map[*broker]bool
	copies         []*backlog
	// uncommitted is the bytes of its producers that are under way. refusedAt is when some last found no room.
	uncommitted int
	refusedAt   time.Duration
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
	jitter      time.Duration // each message takes up to so much longer
	window      int           // admission bounds each leader's uncommitted bytes by it, if it is not 0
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

func (w *world) at(when time.Duration, do func()) { w.events.push(event{when, do}) }

func (w *world) run(span time.Duration) {
	for end := w.now + span; w.now < end; {
		e := w.events.pop()
		w.now = e.at
		e.do()
	}
}

func (w *world) send(from, to *broker, bytes int, arrived func()) {
	began, left := from.out.take(w.now, bytes)
	delay := w.delay + time.Duration(w.random.Float64()*float64(w.jitter))
	w.at(began+delay, func() {
		_, received := to.in.take(w.now, bytes)
		w.at(max(received, left+delay), arrived)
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
		id: model.NodeID(1 + len(w.brokers)), skew: seconds(w.random.NormFloat64()), isProbing: map[*broker]bool{},
		out: resource{rate: link}, in: resource{rate: link}, disk: resource{rate: disk},
	}
	b.budget = NewBudget(w.clock(b), 0)
	w.brokers = append(w.brokers, b)
	w.at(w.now+seconds(w.random.Float64()/10), func() { w.tick(b, 0) })
	return b
}

func (w *world) tick(b *broker, number int) {
	w.at(w.now+TickInterval, func() { w.tick(b, number+1) })
	isSaturated := b.refusedAt > 0 && w.now-b.refusedAt < time.Second
	isSaturated = isSaturated && number%80 < 50 // Admission reports it with gaps.
	b.budget.Tick(w.clock(b), Facts{Commit: mean(b.commits), Sync: mean(b.syncs), IsSaturated: isSaturated})
	b.commits, b.syncs = b.commits[:0], b.syncs[:0]
	for _, c := range b.copies {
		if c.lacking > 0 {
			w.probe(b, c.to, true)
		}
	}
	if b.budget.NeedsProbes() || number%10 == 0 {
		for i := range min(3, len(w.brokers)-1) {
			w.probe(b, w.brokers[(int(b.id)+i)%len(w.brokers)], false)
		}
	}
}

func (w *world) probe(from, to *broker, asksForOffer bool) {
	if from.isProbing[to] {
		return
	}
	from.isProbing[to] = true
	sent := w.clock(from)
	var demand Demand
	if asksForOffer {
		demand = from.budget.Demand(sent, to.id)
	}
	w.send(from, to, 0, func() {
		echo, offer := to.budget.Echo(w.clock(to)), int64(0)
		if asksForOffer {
			offer = to.budget.Offer(w.clock(to), from.id, demand)
		}
		w.send(to, from, 0, func() {
			from.isProbing[to] = false
			from.budget.Probed(w.clock(from), to.id, sent, echo)
			if asksForOffer {
				from.budget.Offered(to.id, offer)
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
	if w.window > 0 && leader.uncommitted >= w.window {
		leader.refusedAt = w.now
		return
	}
	leader.uncommitted += w.batch
	began := w.now
	w.send(&w.clients, leader, w.batch, func() {
		appended, lacking := w.now, 1+len(followers)
		has := func() {
			lacking--
			if lacking > 0 {
				return
			}
			leader.uncommitted -= w.batch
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

// backlog is what a replica, a consumer or the remote store catches up with, while producers add live bytes a second.
type backlog struct {
	from, to      *broker
	flow          Flow
	batch         int // 0: it sends any amount, and waits for no response
	lacking, live float64

	chase   Chase
	began   time.Duration
	copied  float64
	gotAt   time.Duration
	longest time.Duration // between two responses
}

func (w *world) startCopy(from, to *broker, bytes, live float64) *backlog {
	c := &backlog{from: from, to: to, batch: w.batch, lacking: bytes, live: live}
	if to != &w.clients {
		c.flow.Class = Move
	}
	return w.start(c)
}

func (w *world) start(c *backlog) *backlog {
	c.began = w.now
	c.gotAt = w.now
	if c.to != &w.clients {
		c.flow.To = c.to.id
		c.from.copies = append(c.from.copies, c)
	}
	w.at(w.now, func() { w.copyOn(c) })
	return c
}

// copyOn follows the data plane: a replica gets its live writes beside the offer, so it asks for no turn for them.
func (w *world) copyOn(c *backlog) {
	const responseMax, liveMin = 8 << 20, 64 << 10
	if c.lacking <= 0 {
		return
	}
	budget, now, isReplica := c.from.budget, w.clock(c.from), c.to != &w.clients
	c.lacking += float64(c.chase.Advance(int64(c.live * (w.now - c.began).Seconds())))
	fresh := c.chase.Fresh()
	bytes, wait := responseMax, time.Duration(0)
	switch {
	case w.isUnpaced:
	case !isReplica:
		bytes, wait = budget.Turn(now, &c.flow, fresh)
	default:
		bytes, wait = budget.Turn(now, &c.flow, 0)
	}
	hasTurn := bytes > 0
	if isReplica && (hasTurn || fresh >= liveMin) {
		bytes += fresh
	}
	if bytes == 0 {
		w.at(w.now+wait, func() { w.copyOn(c) })
		return
	}
	bytes = min(bytes, responseMax)
	if c.batch > 0 {
		bytes = max(1, bytes/c.batch) * c.batch
	}
	live := bytes
	if hasTurn {
		live = min(bytes, fresh)
		budget.Took(now, &c.flow, bytes-live, c.batch)
	}
	c.chase.Spend(live)
	w.deliver(c, bytes, live)
}

func (w *world) deliver(c *backlog, bytes, live int) {
	got := func() {
		c.lacking -= float64(bytes)
		c.copied += float64(bytes)
		c.longest = max(c.longest, w.now-c.gotAt)
		c.gotAt = w.now
	}
	again := func() {
		got()
		w.send(c.to, c.from, 0, func() { w.copyOn(c) })
	}
	switch {
	case c.flow.Class == Tiering: // The socket takes a piece at once, unless its buffer is full.
		const socketBytes = 4 << 20
		c.from.budget.Sent(Upload, live)
		_, left := c.from.out.take(w.now, bytes)
		got()
		w.at(max(w.now+delayMin, left-seconds(socketBytes/c.from.out.rate)), func() { w.copyOn(c) })
	case c.to == &w.clients:
		c.from.budget.Sent(Exempt, live)
		w.send(c.from, c.to, bytes, again)
	default:
		c.from.budget.SentTo(c.to.id, live)
		w.send(c.from, c.to, bytes, func() {
			c.to.budget.Received(w.clock(c.to), Background, bytes)
			w.store(c.to, bytes, again)
		})
	}
}
