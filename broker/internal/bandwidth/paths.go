package bandwidth

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// delays are those of one probe. out and back include the offset between the two clocks, which a difference cancels.
type delays struct{ out, back, round time.Duration }

func (d delays) least(other delays) delays {
	return delays{min(d.out, other.out), min(d.back, other.back), min(d.round, other.round)}
}

// path is what the probes to one other broker have shown.
type path struct {
	latest, least, leastBefore delays
	echo                       Echo
	probedAt, epochAt          time.Time
}

// Echo is the response to a probe.
type Echo struct {
	UnixNanos int64 `json:"unix_nanos"`
	// Sent and Received are bytes a second. Each is 0 unless that direction has a queue.
	Sent     int64 `json:"sent,omitempty"`
	Received int64 `json:"received,omitempty"`
	// IsSaturated says that the broker holds its producers back.
	IsSaturated bool `json:"saturated,omitempty"`
}

// Echo answers a probe.
func (b *Budget) Echo(now time.Time) Echo {
	queued := func(d *direction) int64 {
		if d.queue.pressure <= calmBelow {
			return 0
		}
		return int64(d.carried())
	}
	return Echo{UnixNanos: now.UnixNano(), Sent: queued(&b.sent), Received: queued(&b.received), IsSaturated: b.isSaturated}
}

// hasSaturatedPeer goes by the latest probes. Producers wait for their slowest broker, so in a saturated cluster the
// others may never get enough to throttle.
func (b *Budget) hasSaturatedPeer(now time.Time) bool {
	for _, p := range b.paths {
		if p.echo.IsSaturated && now.Sub(p.probedAt) < lasting {
			return true
		}
	}
	return false
}

// Probed notes the echo of a probe that left at sent.
func (b *Budget) Probed(now time.Time, node model.NodeID, sent time.Time, echo Echo) {
	theirs := time.Unix(0, echo.UnixNanos)
	d := delays{out: theirs.Sub(sent), back: now.Sub(theirs), round: now.Sub(sent)}
	p := b.paths[node]
	if p == nil {
		p = &path{least: d}
		b.paths[node] = p
	}
	if now.Sub(p.epochAt) >= pathEpoch {
		p.leastBefore = p.least
		p.least = d
		p.epochAt = now
	}
	p.least = p.least.least(d)
	p.latest = d
	p.echo = echo
	p.probedAt = now
	b.hasNewProbes = true
}

// queues are bounded by the round trip, so that a step of either clock invents none. A probe waits at both ends of its
// path. If the other end has a queue too, and carries clearly more, the delay is taken for its.
func (b *Budget) queues(p *path) delays {
	base := p.least.least(p.leastBefore)
	round := p.latest.round - base.round
	found := delays{min(p.latest.out-base.out, round), min(p.latest.back-base.back, round), round}
	if float64(p.echo.Received) > fullerTimes*b.sent.carried() {
		found.out = 0
	}
	if float64(p.echo.Sent) > fullerTimes*b.received.carried() {
		found.back = 0
	}
	return found
}

// ownQueues are the delays that all paths have, and that therefore arise on this broker's own link.
func (b *Budget) ownQueues(now time.Time) (own delays, areFresh bool) {
	for _, p := range b.paths {
		switch {
		case now.Sub(p.probedAt) > recent:
		case !areFresh:
			own = b.queues(p)
			areFresh = true
		default:
			own = own.least(b.queues(p))
		}
	}
	return own, areFresh
}
