package clientload

import (
	"slices"
	"time"
)

// schedule keeps the measurements of neighbours apart. Two at once would share a link, and each find half of its room.
type schedule struct {
	// takenUntil is the end of the turn, this broker's or a peer's, for which the links are kept free.
	takenUntil time.Time
	// pausedUntil is when this broker may ask its peers again.
	pausedUntil time.Time
	// hasAsked says that a peer has answered since the start, and isAlone that none answered the latest request.
	hasAsked, isAlone bool
}

// Request is what a broker asks of a few peers.
type Request struct {
	// WantsTurn asks the peer to take part in a measurement. Otherwise only its capacities are wanted.
	WantsTurn bool `json:"wants_turn,omitempty"`
	// IsUrgent says that the broker has no capacity that it can trust, so that a busy peer is better than none.
	IsUrgent bool `json:"urgent,omitempty"`

	direction Direction
}

// Response is a peer's answer to a Request.
type Response struct {
	// Capacity is 0 where the peer does not know its own. It passes no assumption on, which would never age.
	Capacity  [directions]int64 `json:"capacity"`
	GivesTurn bool              `json:"gives_turn,omitempty"`
}

// NextRequest reports whether the peers are to be asked now. The caller passes their responses to Answered.
func (g *Gauge) NextRequest(now time.Time) (Request, bool) {
	if g.isDeclared || len(g.readings) == 0 || now.Before(g.pausedUntil) {
		return Request{}, false
	}
	order := []Direction{In, Out}
	if len(g.links[In].samples) > 0 && g.links[Out].renewedAt().Before(g.links[In].renewedAt()) {
		slices.Reverse(order)
	}
	for _, d := range order {
		l := &g.links[d]
		isUrgent := now.Sub(l.renewedAt()) > postponedMax || l.isContradicted()
		mayBegin := !now.Before(g.takenUntil) && !g.isOverloaded() && (isUrgent || !g.latest().HasBackground)
		if l.isDue(now) && mayBegin {
			g.takenUntil = now.Add(turnLength)
			return Request{WantsTurn: true, IsUrgent: isUrgent, direction: d}, true
		}
	}
	lacksCapacity := func(d Direction) bool { return g.Capacity(d) == 0 && g.links[d].mean.All >= trickleMax }
	return Request{}, !g.hasAsked || slices.ContainsFunc(order, lacksCapacity)
}

// isOverloaded reports that the load is high whatever a measurement would find, and that clients would pay for one.
func (g *Gauge) isOverloaded() bool { return g.latest().ThrottledBy != "" || g.Uses()[CPU] >= busyFrom }

// Respond answers a peer.
func (g *Gauge) Respond(now time.Time, request Request) (response Response) {
	if len(g.readings) == 0 {
		return response
	}
	for d := range directions {
		if g.isDeclared || len(g.links[d].samples) > 0 {
			response.Capacity[d] = g.Capacity(d)
		}
	}
	hasRoom := g.latest().ThrottledBy == "" && !g.latest().HasBackground
	if request.WantsTurn && !now.Before(g.takenUntil) && (hasRoom || request.IsUrgent) {
		g.takenUntil = now.Add(turnLength)
		response.GivesTurn = true
	}
	return response
}

// Answered takes the responses of the peers that have answered. If any has given a turn, it returns the measurement to
// make with those peers, which the caller passes to Measured. Otherwise it returns nil.
func (g *Gauge) Answered(now time.Time, request Request, responses []Response) *Measurement {
	g.isAlone = len(responses) == 0
	g.hasAsked = g.hasAsked || !g.isAlone
	if g.isAlone {
		g.pausedUntil = now.Add(retryPause)
	}
	for d := range directions {
		g.links[d].assume(now, d, responses)
	}
	if !request.WantsTurn {
		return nil
	}
	peers := 0
	for _, r := range responses {
		if r.GivesTurn {
			peers++
		}
	}
	if peers == 0 {
		g.takenUntil = now
		return nil
	}
	l := &g.links[request.direction]
	l.pay(now)
	return newMeasurement(request.direction, l.clients(), peers)
}

// assume takes the median of the peers' capacities. It keeps the time of the first assumption, from which background
// work may put the broker's own measurement off.
func (l *link) assume(now time.Time, d Direction, responses []Response) {
	var known []int64
	for _, r := range responses {
		if r.Capacity[d] > 0 {
			known = append(known, r.Capacity[d])
		}
	}
	if len(known) == 0 {
		return
	}
	slices.Sort(known)
	l.assumed.capacity = float64(known[len(known)/2])
	if l.assumed.at.IsZero() {
		l.assumed.at = now
	}
}

// Measured ends a turn. carried is the bytes a second beside the padding that the direction has had meanwhile.
func (g *Gauge) Measured(now time.Time, m *Measurement, carried float64) {
	g.pausedUntil = now.Add(turnPause)
	l := &g.links[m.Direction]
	// A large batch counts when it is written or complete, and most of it may have been on the link at another time.
	carried = min(carried, max(l.mean.All, l.latest.All))
	capacity, isValid := m.capacity(carried)
	if isValid {
		l.add(now, capacity)
	}
	g.isAlone = !isValid
}
