package dataplane

import (
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// methodCapacity is the peer call that asks for a node's capacities, and for a turn to measure with it.
	methodCapacity = "data.capacity"
	// capacityTimeout bounds that call, and the opening of the streams. A peer keeps a turn for little longer.
	capacityTimeout = time.Second
	// turnInterval is the time between two looks for a turn. Nodes that have started together look at the same time,
	// and would refuse each other for ever, so each adds turnStep for each step of its id, up to turnInterval.
	turnInterval, turnStep = 500 * time.Millisecond, 130 * time.Millisecond
)

func (g *loadGauge) answerCapacity(_ context.Context, _ peer.Identity, request clientload.Request) (any, error) {
	var response clientload.Response
	g.locked(func(gauge *clientload.Gauge, now time.Time) { response = gauge.Respond(now, request) })
	return response, nil
}

// measureLoop keeps the capacities of the links up to date.
func (g *loadGauge) measureLoop() {
	p := g.plane
	for {
		self, _ := p.control.Self()
		if sleep.For(p.ctx, turnInterval+time.Duration(self)*turnStep%turnInterval) != nil {
			return
		}
		var request clientload.Request
		var isDue bool
		g.locked(func(gauge *clientload.Gauge, now time.Time) { request, isDue = gauge.NextRequest(now) })
		if !isDue {
			continue
		}
		responses, partners := g.ask(witnessesOf(p.control.Image(), self), request)
		var m *clientload.Measurement
		g.locked(func(gauge *clientload.Gauge, now time.Time) { m = gauge.Answered(now, request, responses) })
		if m != nil {
			carried := g.measure(m, partners)
			g.locked(func(gauge *clientload.Gauge, now time.Time) { gauge.Measured(now, m, carried) })
		}
	}
}

// ask returns the responses that came, and the nodes that gave a turn. A node of an earlier release gives no response.
func (g *loadGauge) ask(nodes []model.NodeID, request clientload.Request) ([]clientload.Response, []model.NodeID) {
	ctx, cancel := context.WithTimeout(g.plane.ctx, capacityTimeout)
	defer cancel()
	all, errs := make([]clientload.Response, len(nodes)), make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, id := range nodes {
		calls.Go(func() { errs[i] = g.plane.call(ctx, id, methodCapacity, request, &all[i]) })
	}
	calls.Wait()
	var responses []clientload.Response
	var partners []model.NodeID
	for i, response := range all {
		if errs[i] != nil {
			continue
		}
		responses = append(responses, response)
		if response.GivesTurn {
			partners = append(partners, nodes[i])
		}
	}
	return responses, partners
}

// openStreams has a stream for each partner, which is nil if it could not be opened.
func (g *loadGauge) openStreams(m *clientload.Measurement, partners []model.NodeID) []*peer.Padding {
	p := g.plane
	ctx, cancel := context.WithTimeout(p.ctx, capacityTimeout)
	defer cancel()
	requestBytes, responseBytes := m.ChunkBytes, 1
	if m.Direction == clientload.In {
		requestBytes, responseBytes = 1, m.ChunkBytes
	}
	streams := make([]*peer.Padding, len(partners))
	var dials sync.WaitGroup
	for i, id := range partners {
		if n := p.control.Image().Nodes[id]; n != nil {
			to := peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}
			dials.Go(func() { streams[i], _ = p.peers.OpenPadding(ctx, to, requestBytes, responseBytes) })
		}
	}
	dials.Wait()
	return streams
}

// measure carries a measurement out, and returns the bytes a second that the link has had beside it. A stream that
// fails only stops acknowledging.
func (g *loadGauge) measure(m *clientload.Measurement, partners []model.NodeID) (carried float64) {
	streams := g.openStreams(m, partners)
	ctx, cancel := context.WithTimeout(g.plane.ctx, clientload.MeasurementTimeMax)
	var workers sync.WaitGroup
	defer workers.Wait()
	defer cancel()

	// The channels have room for all chunks, so that a stream whose socket is full holds up no other.
	acks := make(chan int, m.ChunksMax)
	chunks := make([]chan struct{}, len(streams))
	send := func(lane int) {
		for m.Send(time.Now(), lane) {
			chunks[lane] <- struct{}{}
		}
	}
	began, before := g.totals()
	for lane, stream := range streams {
		if stream == nil {
			continue
		}
		defer stream.Close() // This ends its workers, and so has to run before the wait for them.
		chunks[lane] = make(chan struct{}, m.ChunksMax)
		workers.Go(func() { sendChunks(ctx, stream, chunks[lane]) })
		workers.Go(func() { awaitChunks(ctx, stream, lane, acks) })
		send(lane)
	}
	for ctx.Err() == nil && !m.IsOver(time.Now()) {
		select {
		case lane := <-acks:
			m.Acknowledged(time.Now(), lane)
			send(lane)
		case <-ctx.Done():
		}
	}
	ended, after := g.totals()
	return (after[m.Direction].All - before[m.Direction].All) / max(ended.Sub(began), time.Millisecond).Seconds()
}

func sendChunks(ctx context.Context, stream *peer.Padding, chunks <-chan struct{}) {
	for {
		select {
		case <-chunks:
			if stream.Send() != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func awaitChunks(ctx context.Context, stream *peer.Padding, lane int, acks chan<- int) {
	for stream.Await() == nil {
		select {
		case acks <- lane:
		case <-ctx.Done():
			return
		}
	}
}
