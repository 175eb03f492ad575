package controlplane

import (
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/sizing"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// The controller decides how many brokers it wants. An election must not lower that number, so every heartbeat response
// carries it. The day's memory travels with the peaks.

// sizingRest is how many times longer than a decision took the controller waits for the next. A decision that plans
// for a large cluster takes seconds.
const sizingRest = 10

// sizingMemory is this process's copy.
type sizingMemory struct {
	mu     sync.Mutex
	memory sizing.Memory
}

func (m *sizingMemory) get() sizing.Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.memory
}

func (m *sizingMemory) merge(news sizing.News, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.memory.Merge(news, now)
}

func (m *sizingMemory) since(from time.Time) sizing.News {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.memory.Since(from)
}

// BrokersWanted is the latest decision. Only the controller has one.
func (p *Plane) BrokersWanted() (sizing.Wish, bool) {
	if term := p.term.Load(); term != nil {
		if wish := term.wish.Load(); wish != nil {
			return *wish, true
		}
	}
	return sizing.Wish{}, false
}

// size runs for a term.
func (term *controllerTerm) size(ctx context.Context) {
	p := term.plane
	sizer := sizing.NewSizer(p.cfg.Sizing, int(p.brokersNeeded.Load()))
	for {
		began := time.Now()
		reading := term.sizingReading()
		memory := p.demands.get() // a copy, so that voters do not wait for a plan
		wish := sizer.Decide(reading, &memory)
		p.demands.merge(memory.Since(reading.Now), reading.Now)
		term.brokersNeeded.Store(int32(sizer.Needed()))
		if before := term.wish.Swap(&wish); before != nil && before.Brokers != wish.Brokers {
			p.log.Info("wanted number of brokers changed",
				"brokers", wish.Brokers, "reason", string(wish.Reason)+": "+wish.Detail())
		}
		if sleep.For(ctx, max(sizing.Interval, sizingRest*time.Since(began))) != nil {
			return
		}
	}
}

func (term *controllerTerm) sizingReading() sizing.Reading {
	w := term.worldWithoutSizes()
	reading := sizing.Reading{Now: term.plane.now(), Image: w.Image, Voters: len(term.plane.Voters()), Gather: term.load}
	term.mu.Lock()
	defer term.mu.Unlock()
	for _, n := range w.Image.SortedNodes() {
		if n.Fenced {
			continue
		}
		broker := sizing.Broker{ID: n.ID, Disk: w.Disk[n.ID]}
		if c := term.contacts[n.ID]; c != nil && c.report.Known {
			broker.Figure = c.report.Figure
			broker.Links = c.report.Load
			broker.Work = c.report.Work
			broker.IsThrottling = isThrottling(c)
			broker.HeldBytes = c.heldBytes
		}
		reading.Brokers = append(reading.Brokers, broker)
	}
	return reading
}
