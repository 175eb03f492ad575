package bandwidth

import (
	"math"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Demand is what a leader tells a follower to which it sends background work. It travels with a probe. Brokers of
// different releases exchange it, so the zero value of each field must be safe.
type Demand struct {
	// Exempt is the bytes that it has sent beside the offer, since its previous demand.
	Exempt int `json:"exempt,omitempty"`
	// IsHeld says that the offer has held something back since then.
	IsHeld bool `json:"held,omitempty"`
	// Batch is the size of the latest batch that it has sent.
	Batch int `json:"batch,omitempty"`
	// HasWriters says that the leader has producers. They will wait for the follower as soon as it is in an ISR.
	HasWriters bool `json:"writers,omitempty"`
	// IsRelief says that the leader was saturated before its moves began.
	IsRelief bool `json:"relief,omitempty"`
}

// sender is a leader that sends background work to this broker.
type sender struct {
	demand  Demand
	askedAt time.Time
}

// Offer is the bytes a second of background work that another broker may send here, or 0 for any. Senders get equal
// shares. If one leaves its share unused, the limit grows until the others have taken it.
func (b *Budget) Offer(now time.Time, from model.NodeID, demand Demand) int64 {
	d := &b.received
	b.senders[from] = sender{demand, now}
	// Only the sender knows which bytes were exempt. They have been counted as background work here.
	d.open.bytes[Background] -= float64(demand.Exempt)
	d.open.bytes[Exempt] += float64(demand.Exempt)
	// Relief does not wait for the sake of producers that will come later.
	isFelt := b.HasWriters(now) || demand.HasWriters && !demand.IsRelief
	if !isFelt || math.IsInf(d.allowance(), 1) {
		return 0
	}
	if demand.IsHeld {
		d.heldAt = now
	}
	return int64(d.allowance()) / int64(len(b.senders))
}

// offer is a leader's token bucket for what one follower has offered.
type offer struct {
	rate, tokens float64 // a rate of 0 is no bound
	demand       Demand  // for the next probe
	// askedAt is when the tokens were last added, and usedAt about when anything was.
	askedAt, usedAt time.Time
}

func (b *Budget) offerOf(node model.NodeID) *offer {
	if b.offers[node] == nil {
		b.offers[node] = new(offer)
	}
	b.offers[node].usedAt = b.tickedAt
	return b.offers[node]
}

// take bounds the turn that the scheduler has granted to a flow.
func (o *offer) take(now time.Time, f *Flow, granted int) (bytes int, wait time.Duration) {
	elapsed := now.Sub(o.askedAt).Seconds()
	o.askedAt = now
	if o.rate == 0 {
		o.tokens = 0
		return granted, 0
	}
	o.tokens = min(o.tokens+o.rate*elapsed, max(o.tokens, f.savings(o.rate)+float64(f.batch)))
	if o.tokens < 0 {
		o.demand.IsHeld = true
		return 0, recheck(-o.tokens / o.rate)
	}
	return min(granted, max(int(o.tokens), TurnMin)), 0
}

func (o *offer) spend(bytes, batch int) {
	o.tokens -= float64(bytes)
	o.demand.Batch = batch
	if o.rate > 0 && o.tokens < float64(bytes) { // It could not have sent as much again.
		o.demand.IsHeld = true
	}
}

// SentTo counts exempt bytes that have left for a follower.
func (b *Budget) SentTo(node model.NodeID, bytes int) {
	b.Sent(Exempt, bytes)
	b.offerOf(node).demand.Exempt += bytes
}

// Demand returns what the next probe tells a follower, and begins the next demand.
func (b *Budget) Demand(now time.Time, node model.NodeID) Demand {
	o := b.offerOf(node)
	demand := o.demand
	demand.HasWriters = b.HasWriters(now)
	demand.IsRelief = b.sent.work.isRelief
	o.demand = Demand{Batch: demand.Batch}
	return demand
}

// Offered notes a follower's response to a demand.
func (b *Budget) Offered(node model.NodeID, rate int64) { b.offerOf(node).rate = float64(max(rate, 0)) }
