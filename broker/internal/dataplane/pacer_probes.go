package dataplane

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// methodProbe is the peer call that measures queues, and asks a follower how much it may be sent.
	methodProbe = "data.probe"
	// witnessCount is how many nodes are probed beside those that get background work. A delay that all have is ours.
	witnessCount = 3
	// calmProbeInterval is the time between probes while they only keep the delay without a queue up to date.
	calmProbeInterval = time.Second
	// copyingKept is how long a follower is asked for offers after it has wanted bytes outside the ISR.
	copyingKept = time.Second
	// Probes leave phaseStep later in each tick, which is the golden ratio. At a fixed time they would meet every burst
	// of a periodic producer, or none.
	phaseStep = tickInterval * 618 / 1000
)

type probeRequest struct {
	// Demand is nil unless the caller has background work for the node.
	Demand *bandwidth.Demand `json:"demand,omitempty"`
}

type probeAnswer struct {
	bandwidth.Echo
	Offer int64 `json:"offer,omitempty"`
}

// partner is another node that is probed. pacer.mu guards it.
type partner struct {
	copyingAt time.Time

	probedAt             time.Time
	isProbing, hasFailed bool
}

// partner is called under mu.
func (a *pacer) partner(id model.NodeID) *partner {
	if a.partners[id] == nil {
		a.partners[id] = new(partner)
	}
	return a.partners[id]
}

// isCopying reports that a follower wants bytes outside the ISR, also if its offer holds all of them back. Under mu.
func (a *pacer) isCopying(now time.Time) bool {
	for _, to := range a.partners {
		if now.Sub(to.copyingAt) < copyingKept {
			return true
		}
	}
	return false
}

// witnessesOf are the live nodes that follow one by id, so that each node answers equally few probes.
func witnessesOf(im *metadata.Image, self model.NodeID) []model.NodeID {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(im.Nodes)), func(id model.NodeID) bool {
		return id == self || !im.Unfenced(id)
	})
	at, _ := slices.BinarySearch(others, self)
	return slices.Concat(others[at:], others[:at])[:min(len(others), witnessCount)]
}

// probe begins the probes that are due.
func (a *pacer) probe(isUrgent bool) {
	self, _ := a.plane.control.Self()
	witnesses, now := witnessesOf(a.plane.control.Image(), self), time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.phase = (a.phase + phaseStep) % tickInterval
	phase := a.phase
	for _, id := range witnesses {
		a.partner(id)
	}
	for _, id := range slices.Sorted(maps.Keys(a.partners)) {
		to := a.partners[id]
		isCopying := now.Sub(to.copyingAt) < copyingKept
		isDue := isUrgent && !to.hasFailed || now.Sub(to.probedAt) >= calmProbeInterval
		switch {
		case to.isProbing:
		case !isCopying && !model.HasNode(witnesses, id):
			delete(a.partners, id)
		case isDue:
			var request probeRequest
			if isCopying {
				request.Demand = new(a.budget.Demand(now, id))
			}
			to.isProbing = true
			to.probedAt = now
			a.plane.start(func() {
				if sleep.For(a.plane.ctx, phase) == nil {
					a.probeOne(id, to, request)
				}
			})
		}
	}
}

// probeOne keeps the offer of a node that does not answer. One of an earlier release has never made any.
func (a *pacer) probeOne(id model.NodeID, to *partner, request probeRequest) {
	var answer probeAnswer
	sent := time.Now()
	err := a.plane.call(a.plane.ctx, id, methodProbe, request, &answer)
	a.locked(func(b *bandwidth.Budget, now time.Time) {
		to.isProbing = false
		to.hasFailed = err != nil
		if err == nil {
			b.Offered(id, answer.Offer)
			b.Probed(now, id, sent, answer.Echo)
		}
	})
}

func (a *pacer) answerProbe(_ context.Context, from peer.Identity, request probeRequest) (any, error) {
	var answer probeAnswer
	a.locked(func(b *bandwidth.Budget, now time.Time) {
		answer.Echo = b.Echo(now)
		if request.Demand != nil {
			answer.Offer = b.Offer(now, from.Node, *request.Demand)
		}
	})
	return answer, nil
}
