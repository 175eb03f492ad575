package dataplane

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A leader sees only its own share of a follower's link and disk. Before it takes the follower for slow, it asks what
// the follower takes from other leaders and from its own producers.

const (
	// methodInflow is the peer call for that. The answer is in bytes a second.
	methodInflow = "data.inflow"
	// inflowPause lies between two questions to one follower. Several fit into the time that a verdict takes.
	inflowPause = 250 * time.Millisecond
)

// inflow measures what a node takes from one leader or from producers, over the present second and the one before.
type inflow struct {
	mu              sync.Mutex
	began           time.Time // of the present second
	present, before int
}

func (i *inflow) add(now time.Time, bytes int) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.advance(now)
	i.present += bytes
}

func (i *inflow) bytesPerSecond(now time.Time) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.advance(now)
	return int(float64(i.before+i.present) / (1 + max(now.Sub(i.began), 0).Seconds()))
}

func (i *inflow) advance(now time.Time) {
	switch age := now.Sub(i.began); {
	case age >= 2*time.Second:
		i.began = now
		i.before, i.present = 0, 0
	case age >= time.Second:
		i.began = i.began.Add(time.Second)
		i.before, i.present = i.present, 0
	}
}

// noteProduced is told of each batch that this node has appended as the leader.
func (a *Admitter) noteProduced(now time.Time, bytes int) { a.produced.add(now, bytes) }

func (p *Plane) answerInflow(_ context.Context, from peer.Identity, _ json.RawMessage) (any, error) {
	return p.fetchers.inflowBeside(from.Node) + p.admitter.produced.bytesPerSecond(time.Now()), nil
}

// askInflow asks a follower, unless it is being asked. One that does not answer, as one of an earlier release, is
// judged by this leader's share alone.
func (a *Admitter) askInflow(follower model.NodeID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if model.HasNode(a.asked, follower) {
		return
	}
	a.asked = append(a.asked, follower)
	p := a.plane
	p.start(func() {
		var rate int
		if p.call(p.ctx, follower, methodInflow, struct{}{}, &rate) == nil {
			a.locked(func(c *admission.Controller) { c.TakesElsewhere(time.Now(), follower, rate) })
		}
		_ = sleep.For(p.ctx, inflowPause) // It ends early only when the plane stops.
		a.mu.Lock()
		defer a.mu.Unlock()
		a.asked = model.WithoutNode(a.asked, follower)
	})
}
