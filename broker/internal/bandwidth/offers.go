package bandwidth

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// senderKept is how long a broker counts as a sender after it has asked for an offer.
const senderKept = 500 * time.Millisecond

// Demand is what a leader tells a broker to which it sends background work.
type Demand struct {
	// Exempt is the bytes that it has sent beside the offer, since its previous demand.
	Exempt int `json:"exempt,omitempty"`
	// IsHeld says that the offer has held something back since then.
	IsHeld bool `json:"held,omitempty"`
}

// Offer is the bytes a second of background work that another broker may send here, or 0 for any. Senders get equal
// shares. If one leaves its share unused, the limit grows until the others have taken it.
func (b *Budget) Offer(now time.Time, from model.NodeID, demand Demand) int64 {
	d := &b.received
	b.senders[from] = now
	// Only the sender knows which bytes were exempt. They have been counted as background work here.
	d.open.bytes[Background] -= float64(demand.Exempt)
	d.open.bytes[Exempt] += float64(demand.Exempt)
	if !b.HasWriters(now) || d.limit == 0 {
		return 0
	}
	if demand.IsHeld {
		d.heldAt = now
	}
	return int64(d.allowance()) / int64(len(b.senders))
}
