package clientload

import (
	"math/rand/v2"
	"slices"
	"time"
)

var epoch = time.Unix(1_000_000, 0)

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// world is one broker on a simulated clock. Clients and padding share the queue of one direction of its link. Its
// peers have wide links, and always give a turn.
type world struct {
	random    *rand.Rand
	gauge     *Gauge
	direction Direction
	peers     int

	rate      float64       // of the link, in bytes a second
	burst     time.Duration // how much idle time the link's shaper saves up
	roundTrip time.Duration
	jitter    time.Duration
	clients   float64 // bytes a second
	batch     float64 // bytes

	now, freeAt, batchAt, readAt time.Time
	reading                      Reading
	padding                      float64       // bytes since the start
	longestQueue                 time.Duration // that padding has met
}

func newWorld(random *rand.Rand) *world {
	return &world{random: random, gauge: NewGauge(false), peers: 2, now: epoch, batchAt: epoch, readAt: epoch}
}

// transmit returns when so many bytes have passed the link.
func (w *world) transmit(bytes float64) time.Time {
	if earliest := w.now.Add(-w.burst); w.freeAt.Before(earliest) {
		w.freeAt = earliest
	}
	w.freeAt = w.freeAt.Add(seconds(bytes / w.rate))
	return slices.MaxFunc([]time.Time{w.now, w.freeAt}, time.Time.Compare)
}

// advance lets the clients send and takes the readings, up to a time.
func (w *world) advance(to time.Time) {
	for !w.batchAt.After(to) || !w.readAt.After(to) {
		if w.readAt.Before(w.batchAt) {
			w.reading.At = w.readAt
			w.gauge.Note(w.reading)
			w.readAt = w.readAt.Add(ReadingInterval)
			continue
		}
		w.now = w.batchAt
		if w.clients == 0 {
			w.batchAt = w.now.Add(ReadingInterval)
			continue
		}
		w.transmit(w.batch)
		w.reading.Bytes[w.direction].Clients += w.batch
		w.reading.Bytes[w.direction].All += w.batch
		w.batchAt = w.now.Add(seconds(w.batch / w.clients * (0.5 + w.random.Float64())))
	}
	w.now = to
}

func (w *world) run(length time.Duration) {
	for end := w.now.Add(length); w.now.Before(end); {
		w.advance(w.now.Add(700 * time.Millisecond))
		request, isDue := w.gauge.NextRequest(w.now)
		if !isDue {
			continue
		}
		responses := slices.Repeat([]Response{{GivesTurn: request.WantsTurn}}, w.peers)
		if m := w.gauge.Answered(w.now, request, responses); m != nil {
			w.measure(m)
		}
	}
}

func (w *world) measure(m *Measurement) {
	type arrival struct {
		at   time.Time
		peer int
	}
	var arrivals []arrival // in order
	send := func(peer int) {
		for m.Send(w.now, peer) {
			passed := w.transmit(float64(m.ChunkBytes))
			w.padding += float64(m.ChunkBytes)
			w.longestQueue = max(w.longestQueue, passed.Sub(w.now))
			at := passed.Add(w.roundTrip + seconds(w.random.Float64()*w.jitter.Seconds()))
			if len(arrivals) > 0 && at.Before(arrivals[len(arrivals)-1].at) {
				at = arrivals[len(arrivals)-1].at
			}
			arrivals = append(arrivals, arrival{at, peer})
		}
	}
	began, before := w.now, w.reading.Bytes[w.direction].All
	for peer := range w.peers {
		send(peer)
	}
	for !m.IsOver(w.now) && arrivals[0].at.Sub(began) < MeasurementTimeMax {
		next := arrivals[0]
		arrivals = arrivals[1:]
		w.advance(next.at)
		m.Acknowledged(w.now, next.peer)
		send(next.peer)
	}
	carried := (w.reading.Bytes[w.direction].All - before) / max(w.now.Sub(began), spanMin).Seconds()
	w.gauge.Measured(w.now, m, carried)
}
