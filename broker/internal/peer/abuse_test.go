package peer

import (
	"context"
	"encoding/json"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
)

// half opens a connection as a member and sends all of a large message but its end.
func half(t *testing.T, e *Endpoint, kind stream, message []byte, claimed int) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", e.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := writePreface(c, byte(kind), hello{From: member(1)}); err != nil {
		t.Fatal(err)
	}
	var w welcome
	if _, err := readPreface(c, &w); err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = c.Write(message)
		_, _ = c.Write(make([]byte, claimed-1))
	}()
	return c
}

// TestCallersShareBoundedMemory: 100 callers that did not finish their calls took 1.6 GB.
func TestCallersShareBoundedMemory(t *testing.T) {
	b := listen(t, member(2))
	b.memory = budget.New(8 << 20)
	b.Handle("echo", MembersOnly, func(_ context.Context, _ Identity, request json.RawMessage) (any, error) { return request, nil })
	b.HandleFetch(noNews{})
	b.Start()
	const size = 1 << 20
	for range 20 {
		half(t, b, streamControl, []byte{0, 0x10, 0, 0}, size)
		half(t, b, streamFetch, fetchHead{meta: size}.append(nil), size)
	}
	a := listen(t, member(3))
	for range 20 {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		var got string
		if err := a.Call(ctx, to(b), "echo", "hello", &got); err != nil || got != "hello" {
			t.Fatalf("an honest call: %q, %v", got, err)
		}
		cancel()
		if used := b.memory.Used(); used > b.memory.Limit() {
			t.Fatalf("%d bytes are held of %d", used, b.memory.Limit())
		}
	}
}

// TestFollowerHasFewSessions: 40 fetch sessions of one follower took 2.6 GB.
func TestFollowerHasFewSessions(t *testing.T) {
	b := listen(t, member(2))
	b.HandleFetch(noNews{})
	b.Start()
	first := half(t, b, streamFetch, nil, 1)
	// A session is counted after its welcome was sent, so the next one could overtake it.
	for isCounted := false; !isCounted; runtime.Gosched() {
		b.mu.Lock()
		isCounted = len(b.sessions) > 0
		b.mu.Unlock()
	}
	for range sessionsPerNode {
		half(t, b, streamFetch, nil, 1)
	}
	_ = first.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := first.Read(make([]byte, 1)); err == nil || isTimeout(err) {
		t.Errorf("the oldest session is still open: %v", err)
	}
}

func isTimeout(err error) bool {
	ne, ok := err.(net.Error)
	return ok && ne.Timeout()
}
