package kafka

import (
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// Relay serves requests that a node makes for the clients of its other protocols (package gateway). That node has
// applied ACLs and quotas, so none apply here: only members of the cluster may reach a Relay.
type Relay struct{ l *listener }

// NewRelay makes a relay. It has no goroutine of its own.
func NewRelay(backend Backend, cfg Config) *Relay {
	cfg.OthersLogIn, cfg.AutoCreateTopics, cfg.Quotas, cfg.Clients = false, false, nil, nil
	return &Relay{&listener{
		backend: &withoutRules{Backend: backend, none: access.New()}, cfg: cfg.withDefaults(), began: time.Now(),
		large: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}}
}

// RequestBytesMax is the largest request that the relay takes.
func (r *Relay) RequestBytesMax() int { return r.l.cfg.RequestBytesMax }

// Serve answers one connection until it or ctx ends, and closes it.
func (r *Relay) Serve(ctx context.Context, nc net.Conn) {
	if err := newConnection(r.l, nc).serve(ctx); err != nil && ctx.Err() == nil {
		r.l.cfg.Logger.Debug("relay connection closed", "peer", nc.RemoteAddr().String(), "reason", err.Error())
	}
}

// withoutRules shows the metadata without ACLs, users and quotas.
type withoutRules struct {
	Backend
	none *access.State
	last atomic.Pointer[openImage] // Answers are cached by the image's pointer, so each image is copied once.
}

type openImage struct {
	of   *metadata.Image
	open metadata.Image
}

func (b *withoutRules) View() dataapi.View {
	v := b.Backend.View()
	last := b.last.Load()
	if last == nil || last.of != v.Image {
		last = &openImage{of: v.Image, open: *v.Image}
		last.open.Access = b.none
		b.last.Store(last)
	}
	v.Image = &last.open
	return v
}

// Consumed is Produced for bytes that a client read, and its consumer_byte_rate. With 0 bytes it only asks.
func (q *Quotas) Consumed(rules *access.State, user, client string, bytes int) time.Duration {
	m, now := q.find(rules, user, client, access.ConsumerByteRate), time.Now()
	if m != nil && bytes == 0 {
		return min(m.debt(now), throttleMax)
	}
	return m.use(float64(bytes), now)
}

// Produced counts bytes that a client wrote by another protocol against its producer_byte_rate, and returns how long
// it has to pause.
func (q *Quotas) Produced(rules *access.State, user, client string, bytes int) time.Duration {
	return q.find(rules, user, client, access.ProducerByteRate).use(float64(bytes), time.Now())
}
