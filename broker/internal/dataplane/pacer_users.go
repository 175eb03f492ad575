package dataplane

import (
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
)

// usagePeriod is the time over which users are measured.
const usagePeriod = time.Second

// usage is who has used the node's bandwidth beside its producers.
type usage struct {
	copiesSent, copiesReceived int // for replicas outside the ISR
	// readers has the consumers by principal and client id.
	readers map[admission.Usage]int
	// isReaderHeld says that one of them has waited for a turn.
	isReaderHeld bool
}

// users measures the usage.
type users struct {
	mu     sync.Mutex
	began  time.Time
	open   usage // in bytes
	closed usage // in bytes a second; its map is never changed
}

func (u *users) noteCopies(sent, received int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.open.copiesSent += sent
	u.open.copiesReceived += received
}

func (u *users) noteRead(who *admission.Client, bytes int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.open.readers == nil {
		u.open.readers = map[admission.Usage]int{}
	}
	u.open.readers[admission.Usage{Principal: who.Principal, ID: who.ID}] += bytes
}

func (u *users) noteHeldReader() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.open.isReaderHeld = true
}

func (u *users) tick(now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	took := now.Sub(u.began)
	if took < usagePeriod {
		return
	}
	rate := func(bytes int) int { return int(float64(bytes) / took.Seconds()) }
	for who, bytes := range u.open.readers {
		u.open.readers[who] = rate(bytes)
	}
	u.closed = usage{rate(u.open.copiesSent), rate(u.open.copiesReceived), u.open.readers, u.open.isReaderHeld}
	u.open = usage{}
	u.began = now
}

// usage is that of the latest period, in bytes a second.
func (a *pacer) usage() usage {
	a.users.mu.Lock()
	defer a.users.mu.Unlock()
	return a.users.closed
}
