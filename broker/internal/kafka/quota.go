package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
)

const (
	// quotaBurst is how much a client that was quiet may use at once, in time at its limit.
	quotaBurst = time.Second
	// throttleMax bounds one pause. What is left of a debt is paid by the next.
	throttleMax = 30 * time.Second
	// metersMax is how many meters there are before those that are not in use are forgotten.
	metersMax = 10_000
)

// Quotas count what clients use of their limits at this node. All listeners of a node share one.
type Quotas struct {
	mu     sync.Mutex // guards the map
	meters map[meterOf]*meter
}

// NewQuotas counts from now on.
func NewQuotas() *Quotas { return &Quotas{meters: map[meterOf]*meter{}} }

// meterOf is what a meter counts, and of whom. Clients that share a limit have the same entity.
type meterOf struct {
	entity access.Entity
	key    string
}

// meter is one limit of one entity.
type meter struct {
	mu   sync.Mutex // guards what follows
	rate float64    // units a second
	// paid is when the use so far is paid for: in the future for one that is above its limit.
	paid time.Time
}

// find returns the meter of a client, or nil where there is no limit.
func (q *Quotas) find(rules *access.State, user, client, key string) *meter {
	rate, entity, isLimited := rules.Quota(user, client, key)
	if !isLimited {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	at := meterOf{entity, key}
	m := q.meters[at]
	if m == nil {
		if len(q.meters) >= metersMax {
			q.forget(time.Now())
		}
		m = &meter{}
		q.meters[at] = m
	}
	m.mu.Lock()
	m.rate = rate
	m.mu.Unlock()
	return m
}

// forget drops the meters of those who owe nothing. Under mu.
func (q *Quotas) forget(now time.Time) {
	for at, m := range q.meters {
		m.mu.Lock()
		if m.paid.Before(now) {
			delete(q.meters, at)
		}
		m.mu.Unlock()
	}
}

// use notes what a client has used, and returns how long it has to pause.
func (m *meter) use(units float64, now time.Time) time.Duration {
	if m == nil || units <= 0 {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if earliest := now.Add(-quotaBurst); m.paid.Before(earliest) {
		m.paid = earliest
	}
	m.paid = m.paid.Add(time.Duration(min(units/m.rate, float64(time.Hour/time.Second)) * float64(time.Second)))
	return min(max(0, m.paid.Sub(now)), throttleMax)
}

// limits are those of one client of a connection. The reader replaces them, and never changes them.
type limits struct {
	client                   string
	produced, fetched, spent *meter // nil: no limit
}

// limitsOf returns the limits for a request, or nil. Rules without any quota cost one comparison.
func (c *connection) limitsOf(k *call) *limits {
	if len(c.rules.Quotas) == 0 {
		return nil
	}
	id := cursor{b: k.buf.b[headerMin:]}
	client, _ := id.optionalString(false)
	if c.limits == nil || c.limits.client != client {
		client = string([]byte(client)) // the buffer is used again
		find := func(key string) *meter { return c.cfg.Quotas.find(c.rules, c.login.principal.Name, client, key) }
		c.limits = &limits{
			client:   client,
			produced: find(access.ProducerByteRate), fetched: find(access.ConsumerByteRate), spent: find(access.RequestPercentage),
		}
	}
	return c.limits
}

// meterRequest notes what a request has used by the time that it is answered or handed on.
func (c *connection) meterRequest(k *call) {
	if k.limits == nil || k.isMetered {
		return
	}
	k.isMetered = true
	now := time.Now()
	if k.produce != nil {
		c.throttle(k, k.limits.produced.use(float64(len(k.buf.b)), now))
	}
	c.throttle(k, k.limits.spent.use(now.Sub(k.began).Seconds()*100, now)) // the limit is in percent of a processor
}

// throttle tells the client with its answer to pause, and reads no further request of it meanwhile (KIP-219).
func (c *connection) throttle(k *call, pause time.Duration) {
	if pause < time.Millisecond {
		return
	}
	k.throttleMillis = max(k.throttleMillis, int32(pause.Milliseconds()))
	c.mutedUntil.Store(max(c.mutedUntil.Load(), time.Now().Add(pause).UnixNano()))
}

// sitOut waits until the client's pause is over.
func (c *connection) sitOut(ctx context.Context) error {
	until := c.mutedUntil.Load()
	if until == 0 {
		return nil
	}
	select {
	case <-time.After(time.Until(time.Unix(0, until))):
		c.mutedUntil.CompareAndSwap(until, 0)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// tellPause puts the pause into a response that has a field for it.
func tellPause(resp kmsg.Response, millis int32) {
	if r, has := resp.(kmsg.SetThrottleResponse); has && millis > 0 {
		r.SetThrottle(millis)
	}
}
