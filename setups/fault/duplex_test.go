package fault

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/setups"
)

type closable struct{ discarding }

func (closable) CloseWrite() error { return nil }

// transfer pumps so many bytes over a connection, after it has been idle for a while.
func transfer(t *testing.T, d *duplex, w way, idle time.Duration, bytes int) {
	sender, source := net.Pipe()
	go func() {
		time.Sleep(idle)                         // virtual
		_, _ = sender.Write(make([]byte, bytes)) // The pump reports a failure.
		_ = sender.Close()
	}()
	whole := func() (bool, setups.Link, <-chan struct{}) { return false, setups.Link{}, nil }
	pass := d.passage(func() way { return w }, func() bool { return true })
	if err := pump(t.Context(), closable{}, source, whole, pass, new(atomic.Int64)); err != nil {
		t.Error(err)
	}
}

// Each connection carries what a link does in ten seconds.
func TestDuplexLinkBoundsEachDirection(t *testing.T) {
	for name, c := range map[string]struct {
		ways []way
		want time.Duration
	}{
		"one sender":   {[]way{{from: "a", to: "b"}, {from: "a", to: "c"}, {from: "a"}}, 30 * time.Second},
		"one receiver": {[]way{{from: "b", to: "a"}, {to: "a"}}, 20 * time.Second},
		"both ways":    {[]way{{from: "a", to: "b"}, {from: "b", to: "a"}}, 10 * time.Second},
		"clients":      {[]way{{to: "a"}, {to: "b"}, {from: "a"}, {from: "b"}}, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDuplex(100_000)
			began := time.Now()
			var transfers sync.WaitGroup
			for _, w := range c.ways {
				transfers.Go(func() { transfer(t, d, w, 0, 1_000_000) })
			}
			transfers.Wait()
			if took := time.Since(began); took != c.want {
				t.Errorf("%s: took %s, expected %s", name, took, c.want)
			}
		})
	}
}

// A broker takes the least delay of its probes for that of its link. One new connection must not hide the queue.
func TestSmallPieceWaitsBehindABulkTransfer(t *testing.T) {
	for _, age := range []time.Duration{0, time.Second, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			d := newDuplex(1_000_000)
			var bulk sync.WaitGroup
			bulk.Go(func() { transfer(t, d, way{from: "a", to: "b"}, 0, 10_000_000) })
			synctest.Wait()
			began := time.Now()
			transfer(t, d, way{from: "a", to: "c"}, age, 100)
			if waited := time.Since(began) - age; waited < linkBuffer || waited > 2*linkBuffer {
				t.Errorf("at an age of %s it waited for %s, expected a little over %s", age, waited, linkBuffer)
			}
			bulk.Wait()
		})
	}
}

func TestHandshakeDoesNotWaitForTheLookupOfItsCaller(t *testing.T) {
	lookUp := func() way {
		t.Error("it waited")
		return way{}
	}
	pass := newDuplex(1).passage(lookUp, func() bool { return false })
	if at := pass(handshakeBytes); !at.IsZero() {
		t.Errorf("it arrives at %v, expected at once", at)
	}
}
