package load

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// avoidFor is how long a broker is left alone after a timeout. It has to cover one refresh of the metadata, and it
// delays the return to a broker that is still the leader.
const avoidFor = time.Second

var errSilent = errors.New("the broker has just let a request time out")

// silenceWatch makes a client treat a broker that has let a request time out as one that is down. franz-go asks the
// brokers and its seeds for metadata in turn, so it may ask a frozen leader for its successor several times, and waits
// for a timeout each time. It passes over a broker that it cannot dial at once.
type silenceWatch struct {
	next dialFunc

	mu           sync.Mutex
	addresses    map[net.Conn]string  // of the open connections; guarded by mu
	avoidedUntil map[string]time.Time // by address; guarded by mu
}

// avoidSilentBrokers are options for one client. dial includes TLS, since franz-go takes only one of the two.
func avoidSilentBrokers(dial dialFunc) []kgo.Opt {
	w := &silenceWatch{next: dial, addresses: map[net.Conn]string{}, avoidedUntil: map[string]time.Time{}}
	return []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(w.dial), kgo.WithHooks(w)}
}

func (w *silenceWatch) dial(ctx context.Context, network, address string) (net.Conn, error) {
	w.mu.Lock()
	isAvoided := time.Now().Before(w.avoidedUntil[address])
	w.mu.Unlock()
	if isAvoided {
		return nil, &net.OpError{Op: "dial", Net: network, Err: errSilent}
	}
	conn, err := w.next(ctx, network, address)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addresses[conn] = address
	return conn, nil
}

// OnBrokerE2E implements kgo.HookBrokerE2E. It runs before the client acts on the error.
func (w *silenceWatch) OnBrokerE2E(broker kgo.BrokerMetadata, _ int16, exchange kgo.BrokerE2E) {
	if !errors.Is(exchange.Err(), os.ErrDeadlineExceeded) {
		return
	}
	silent := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.avoidedUntil[silent] = time.Now().Add(avoidFor)
	// Metadata requests have a connection of their own, which would still look sound.
	for conn, address := range w.addresses {
		if address == silent {
			go func() { _ = conn.Close() }() // TLS writes a last message, which may block.
		}
	}
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (w *silenceWatch) OnBrokerDisconnect(_ kgo.BrokerMetadata, conn net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.addresses, conn)
}
