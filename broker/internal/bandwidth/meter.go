package bandwidth

import (
	"slices"
	"time"
)

// Rank says whether bytes may be held back, and whether they are the load of clients.
type Rank int

// The ranks.
const (
	// Client bytes are those of producers, of in-sync replicas and of readers near the end.
	Client Rank = iota
	// Upload bytes are what producers have added, on their way to the remote store. They are the clients' load too, but
	// no client waits for them.
	Upload
	// Exempt bytes are no lasting load, but must not wait: the live writes of whoever catches up, a replica that
	// min ISR needs, and copies under an operator's own throttle.
	Exempt
	// Background bytes get what the others leave.
	Background
	ranks
)

// meter measures the bytes a second of each rank.
type meter struct {
	open   meterTick
	closed [recent / TickInterval]meterTick
	next   int
	rates  [ranks]float64
	total  Total // of the closed ticks
}

type meterTick struct {
	bytes [ranks]float64
	took  time.Duration
}

func (m *meter) tick(took time.Duration) {
	m.total = m.sum()
	m.open.took = took
	m.closed[m.next] = m.open
	m.next = (m.next + 1) % len(m.closed)
	m.open = meterTick{}
	for rank := range ranks {
		var bytes, seconds float64
		for _, t := range m.closed {
			bytes += t.bytes[rank]
			seconds += t.took.Seconds()
		}
		m.rates[rank] = bytes / seconds
	}
}

func (m *meter) hasClientsInEachTick() bool {
	return !slices.ContainsFunc(m.closed[:], func(t meterTick) bool { return t.bytes[Client] == 0 })
}

// load is what clients cause.
func (m *meter) load() float64 { return m.rates[Client] + m.rates[Upload] }

func (m *meter) carried() float64 { return m.load() + m.rates[Exempt] + m.rates[Background] }

// hasBackground reports work beside that of clients. Less than a turn in a second, such as the uploads of quiet
// partitions, causes no delay and may never end.
func (m *meter) hasBackground() bool { return m.rates[Exempt]+m.rates[Background] > TurnMin }

// Total is the bytes of one direction since the start.
type Total struct {
	// Clients are the part of All that is the load of clients.
	Clients, All float64
}

func (m *meter) sum() Total {
	t := m.total
	t.Clients += m.open.bytes[Client] + m.open.bytes[Upload]
	for _, bytes := range m.open.bytes {
		t.All += bytes
	}
	return t
}

// Totals include the bytes since the latest tick.
func (b *Budget) Totals() (sent, received Total) { return b.sent.sum(), b.received.sum() }
