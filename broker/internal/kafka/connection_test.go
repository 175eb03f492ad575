package kafka

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
)

// The connection's earlier requests hold its memory until a slow follower has them. To close it would make the
// producer send them all again.
func TestClientIsNotClosedForTheNodesOwnWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := budget.New(8 << 20)
		cfg := Config{Memory: memory, Logger: slog.New(slog.DiscardHandler)}
		client, server := net.Pipe()
		defer func() { _ = client.Close() }()
		c := newConnection(&listener{cfg: cfg.withDefaults()}, server)
		earlier := memory.Largest()
		c.memory.Force(earlier)
		time.AfterFunc(5*time.Second, func() { c.memory.Give(earlier) })
		go func() { _, _ = client.Write(frame(produceRequest("t", batch(strings.Repeat("x", 500_000))), 9, 1)) }()
		if _, err := c.readRequest(t.Context()); err != nil || memory.Closed() != 0 {
			t.Errorf("%d connections were closed: %v", memory.Closed(), err)
		}
	})
}
