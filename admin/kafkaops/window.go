package kafkaops

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/planner"
)

const (
	// electionsPerCopy is how many changes of leader count as one copy towards Options.Batch.
	electionsPerCopy = 10
	// electionsMax bounds the changes of leader in the window, and with BatchMax the size of a journal entry.
	electionsMax = 200
	// moveOverhead is about how long a move is in the window without copying: it is throttled, started and seen to end.
	moveOverhead = time.Second
)

// window chooses the moves that run next. Each broker sends at most perBroker partitions at a time and receives at most
// as many, and a move that ends is replaced at once. The operation lasts as long as its busiest broker, so the moves of
// that broker come first.
type window struct {
	perBroker int
	// room is what Options.Batch still allows, in changes of leader. electing counts those in the window.
	room, electing int
	elections      []Move
	routes         []*route
	links          map[linkID]*link
	admitted       map[partitionID]transfer
}

// link is one direction of one broker's traffic. Kafka throttles each by itself.
type link struct {
	// copies counts the moves in the window that use the link, and bytes all that has yet to pass it.
	copies int
	bytes  int64
}

type linkID struct {
	broker    int32
	isSending bool
}

// route has the waiting copies from one leader to one set of brokers, the largest first.
type route struct {
	// links has the leader's link once for each target, since each fetches the partition by itself.
	links   []*link
	waiting []transfer
}

// transfer is a move with its cost. A change of leader has no route.
type transfer struct {
	Move
	bytes int64
	route *route
}

// newWindow queues moves. Sizes and leaders are taken from partitions, which are sorted.
func newWindow(partitions []planner.Partition, moves []Move, o Options) *window {
	o = o.withDefaults()
	w := &window{
		perBroker: o.Window, room: o.Batch * electionsPerCopy,
		links: map[linkID]*link{}, admitted: map[partitionID]transfer{},
	}
	routes := map[string]*route{}
	for _, m := range moves {
		targets := slices.Sorted(slices.Values(adding(m)))
		if len(targets) == 0 {
			w.elections = append(w.elections, m)
			continue
		}
		source, bytes := m.From[0], int64(0)
		if p := find(partitions, m.PartitionID); p != nil {
			source, bytes = p.Leader, p.Bytes
		}
		name := fmt.Sprint(source, targets)
		if routes[name] == nil {
			routes[name] = w.addRoute(source, targets)
		}
		r := routes[name]
		r.waiting = append(r.waiting, transfer{Move: m, bytes: bytes, route: r})
		for _, l := range r.links {
			l.bytes += bytes
		}
	}
	for _, r := range w.routes {
		slices.SortStableFunc(r.waiting, func(a, b transfer) int { return cmp.Compare(b.bytes, a.bytes) })
	}
	return w
}

func (w *window) addRoute(source int32, targets []int32) *route {
	r := &route{}
	for _, target := range targets {
		for _, id := range []linkID{{source, true}, {target, false}} {
			if w.links[id] == nil {
				w.links[id] = &link{}
			}
			r.links = append(r.links, w.links[id])
		}
	}
	w.routes = append(w.routes, r)
	return r
}

// admit takes all moves off the queue that fit into the window now. Each stays in it until release.
func (w *window) admit() (moves []Move) {
	for w.room >= electionsPerCopy {
		r := w.busiestOpenRoute()
		if r == nil {
			break
		}
		t := r.waiting[0]
		r.waiting = r.waiting[1:]
		for _, l := range r.links {
			l.copies++
		}
		w.room -= electionsPerCopy
		w.admitted[t.PartitionID] = t
		moves = append(moves, t.Move)
	}
	for len(w.elections) > 0 && w.room > 0 && w.electing < electionsMax {
		m := w.elections[0]
		w.elections = w.elections[1:]
		w.room--
		w.electing++
		w.admitted[m.PartitionID] = transfer{Move: m}
		moves = append(moves, m)
	}
	return moves
}

// busiestOpenRoute is the route with the most bytes ahead on one of its links, among those whose links all have room.
func (w *window) busiestOpenRoute() (best *route) {
	var bestMost, bestNext int64
	for _, r := range w.routes {
		isFull := func(l *link) bool { return l.copies >= w.perBroker }
		if len(r.waiting) == 0 || slices.ContainsFunc(r.links, isFull) {
			continue
		}
		var most int64
		for _, l := range r.links {
			most = max(most, l.bytes)
		}
		// Among the routes of one link the largest copy goes first, so that none is left to run alone at the end.
		next := r.waiting[0].bytes
		if best == nil || most > bestMost || most == bestMost && next > bestNext {
			best, bestMost, bestNext = r, most, next
		}
	}
	return best
}

// release frees the place of a move that is over. One that the window has not admitted has none.
func (w *window) release(id partitionID) {
	t, isAdmitted := w.admitted[id]
	if !isAdmitted {
		return
	}
	delete(w.admitted, id)
	if t.route == nil {
		w.room++
		w.electing--
		return
	}
	w.room += electionsPerCopy
	for _, l := range t.route.links {
		l.copies--
		l.bytes -= t.bytes
	}
}

func (w *window) hasWaiting() bool {
	return len(w.elections) > 0 || slices.ContainsFunc(w.routes, func(r *route) bool { return len(r.waiting) > 0 })
}

// waitingBytes is what the moves that are not admitted yet have to copy.
func (w *window) waitingBytes() (bytes int64) {
	for _, r := range w.routes {
		for _, t := range r.waiting {
			bytes += t.bytes * int64(len(r.links)/2)
		}
	}
	return bytes
}

// modelledMove is a move in the window of an estimate.
type modelledMove struct {
	transfer
	// idle is the seconds until it begins to copy. left is in bytes, and rate in bytes per second.
	idle, left, rate float64
}

// seconds is the time until it begins to copy, or else until it has ended.
func (m *modelledMove) seconds() float64 {
	if m.idle > 0 || m.left <= 0 {
		return m.idle
	}
	return m.left / m.rate
}

// estimate is how long the moves take if the throttle is all that limits them, and nobody writes to their partitions.
func estimate(partitions []planner.Partition, moves []Move, o Options) time.Duration {
	o = o.withDefaults()
	w := newWindow(partitions, moves, o)
	var running []*modelledMove
	var total float64
	for {
		for _, m := range w.admit() {
			t := w.admitted[m.PartitionID]
			running = append(running, &modelledMove{transfer: t, idle: moveOverhead.Seconds(), left: float64(t.bytes)})
		}
		if len(running) == 0 {
			const centuries = 200 * 365 * 24 * 3600 // A Duration holds little more.
			return time.Duration(min(total, centuries) * float64(time.Second))
		}
		shareLinks(running, float64(o.Throttle))
		step := math.Inf(1)
		for _, m := range running {
			step = min(step, m.seconds())
		}
		total += step
		running = slices.DeleteFunc(running, func(m *modelledMove) bool {
			switch {
			case m.idle > 0:
				m.idle -= step
			case m.seconds() <= step:
				m.left = 0
			default:
				m.left -= m.rate * step
			}
			isOver := m.idle <= 0 && m.left <= 0
			if isOver {
				w.release(m.PartitionID)
			}
			return isOver
		})
	}
}

// shareLinks gives the copies their max-min fair rates: all speed up alike, and each stops when a link of its is full.
func shareLinks(running []*modelledMove, throttle float64) {
	type share struct {
		free  float64
		users []*modelledMove
		// rising counts the users whose rate is not fixed yet.
		rising int
	}
	byLink := map[*link]*share{}
	var shares []*share
	for _, m := range running {
		m.rate = 0
		if m.idle > 0 || m.left <= 0 {
			continue
		}
		for _, l := range m.route.links {
			if byLink[l] == nil {
				byLink[l] = &share{free: throttle}
				shares = append(shares, byLink[l])
			}
			byLink[l].users = append(byLink[l].users, m)
			byLink[l].rising++
		}
	}
	each := func(s *share) float64 { return s.free / float64(s.rising) }
	for len(shares) > 0 {
		fullest := slices.MinFunc(shares, func(a, b *share) int { return cmp.Compare(each(a), each(b)) })
		rate := each(fullest)
		for _, m := range fullest.users {
			if m.rate > 0 {
				continue
			}
			m.rate = rate
			for _, l := range m.route.links {
				byLink[l].free -= rate
				byLink[l].rising--
			}
		}
		shares = slices.DeleteFunc(shares, func(s *share) bool { return s.rising == 0 })
	}
}
