package clientload

import (
	"slices"
	"time"
)

// Measurement fills one direction of a link with chunks of padding, which peers acknowledge. The capacity is the rate
// of the padding and of all other bytes together. It uses several peers at once, so that their links are not the limit.
//
// As in LEDBAT, the chunks in flight follow their queueing delay. So the padding takes what clients leave, and delays
// them by a short queue.
type Measurement struct {
	Direction Direction
	// ChunkBytes is the size of each chunk, and ChunksMax the most that Send allows.
	ChunkBytes, ChunksMax int

	clients float64       // bytes a second
	queue   time.Duration // the target
	lanes   []lane        // one for each peer
	began   time.Time     // when the first chunk was sent
	sent    int
	acks    []ack // in order of arrival
}

type lane struct {
	window   int
	inFlight []time.Time   // when each chunk was sent, oldest first
	least    time.Duration // the quickest round trip; negative before the first
}

type ack struct{ sentAt, at time.Time }

func newMeasurement(d Direction, clients float64, peers int) *Measurement {
	chunk := min(max(int(clients*chunkTime.Seconds()), chunkMin), chunkMax)
	batchTime := time.Duration(batchBytes / clients * float64(time.Second))
	return &Measurement{
		Direction:  d,
		ChunkBytes: chunk,
		ChunksMax:  int(min(clients*paddingTime.Seconds(), paddingMax)) / chunk,
		clients:    clients,
		queue:      min(max(batchTime, queueMin), queueMax),
		lanes:      slices.Repeat([]lane{{window: windowFirst, least: -1}}, peers),
	}
}

// Send reports whether another chunk may go to a peer now, and if so counts it as sent.
func (m *Measurement) Send(now time.Time, peer int) bool {
	l := &m.lanes[peer]
	if m.sent == m.ChunksMax || len(l.inFlight) >= min(l.window, m.windowMax()) {
		return false
	}
	if m.sent == 0 {
		m.began = now
	}
	m.sent++
	l.inFlight = append(l.inFlight, now)
	return true
}

func (m *Measurement) windowMax() int { return max(m.ChunksMax/windowPart/len(m.lanes), windowMin) }

// Acknowledged notes the response to the oldest chunk in flight to a peer. A response to none is ignored.
func (m *Measurement) Acknowledged(now time.Time, peer int) {
	l := &m.lanes[peer]
	if len(l.inFlight) == 0 {
		return
	}
	sentAt := l.inFlight[0]
	l.inFlight = l.inFlight[1:]
	m.acks = append(m.acks, ack{sentAt: sentAt, at: now})
	took := now.Sub(sentAt)
	if l.least < 0 || took < l.least {
		l.least = took
	}
	switch queued := took - l.least; {
	case queued < min(max(m.queue, l.least/2), queueMax): // A long path has more jitter.
		l.window = min(l.window+1, m.windowMax())
	case queued > queueLong:
		l.window = max(l.window-1, windowMin)
	}
}

// IsOver reports that the result is complete. The caller also ends the measurement after MeasurementTimeMax.
func (m *Measurement) IsOver(now time.Time) bool {
	acked := len(m.acks)
	if acked < max(m.ChunksMax/earlyPart, windowFirst) {
		return false
	}
	isWide := float64(acked*m.ChunkBytes) >= wideFrom*m.clients*now.Sub(m.began).Seconds()
	return isWide || m.sent == m.ChunksMax && acked >= m.ChunksMax/2
}

// capacity is invalid if the peers have acknowledged next to nothing. others is the rate beside the padding.
func (m *Measurement) capacity(others float64) (bytesPerSecond float64, isValid bool) {
	if len(m.acks) < windowFirst {
		return 0, false
	}
	last := m.acks[len(m.acks)-1]
	middle := m.began.Add(last.at.Sub(m.began) / 2)
	after, _ := slices.BinarySearchFunc(m.acks, middle, func(a ack, t time.Time) int { return a.at.Compare(t) })
	from := max(after-1, 0)
	first := m.acks[from]
	span := max(last.at.Sub(first.at), spanMin)
	padding := float64((len(m.acks) - 1 - from) * m.ChunkBytes)
	// Between two chunks, a queue carries the other bytes that arrived between them. While the queue grows, those are
	// the bytes of less time than lies between the two acknowledgements.
	between := min(max(last.sentAt.Sub(first.sentAt), 0), span)
	return max((padding+others*between.Seconds())/span.Seconds(), others), true
}
