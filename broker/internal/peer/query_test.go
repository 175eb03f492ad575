package peer

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// halfOpenConn looks idle and sound, and fails when it is used once its peer has restarted.
type halfOpenConn struct {
	net.Conn
	restarts *atomic.Int32
	dialedAt int32
}

func (c halfOpenConn) Write(b []byte) (int, error) {
	if c.restarts.Load() != c.dialedAt {
		return 0, errors.New("connection reset by peer")
	}
	return c.Conn.Write(b)
}

func TestQueryReachesANodeThatLostItsPowerEarlier(t *testing.T) {
	const idle = 3
	var restarts, calls atomic.Int32
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a := New(Config{Listener: listener, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return halfOpenConn{c, &restarts, restarts.Load()}, nil
	}})
	t.Cleanup(func() { _ = a.Close() })
	a.SetIdentity(member(1))
	b, together := listen(t, member(2)), make(chan struct{})
	b.Handle("meet", MembersOnly, func(ctx context.Context, _ Identity, _ json.RawMessage) (any, error) {
		if calls.Add(1) == idle {
			close(together)
		}
		select {
		case <-together:
		case <-ctx.Done():
		}
		return nil, nil
	})
	b.Start()
	var callers sync.WaitGroup
	for range idle {
		callers.Go(func() {
			if err := a.Call(t.Context(), to(b), "meet", nil, nil); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()

	restarts.Add(1)
	if err := a.Call(t.Context(), to(b), "meet", nil, nil); err == nil || Unsent(err) {
		t.Errorf("a call that may have been carried out was repeated, or counts as unsent: %v", err)
	}
	if err := a.Query(t.Context(), to(b), "meet", nil, nil); err != nil {
		t.Errorf("the node runs, and a query fails: %v", err)
	}
}
