package verb

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/testkit/testwait"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/setups"
)

// limitedBroker answers every request with an empty response, and closes connections beyond its limit.
func limitedBroker(t *testing.T, limit, open *atomic.Int64) *Env {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serve := func(conn net.Conn) {
		defer func() { _ = conn.Close() }()
		defer open.Add(-1)
		for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
			_, _ = io.CopyN(io.Discard, conn, int64(size))
			_, _ = conn.Write([]byte{0, 0, 0, 4, 0, 0, 0, 1})
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			if open.Load() >= limit.Load() {
				_ = conn.Close()
				continue
			}
			open.Add(1)
			go serve(conn)
		}
	}()
	brokers := []setups.Broker{{Name: "b1", Running: true, Kafka: listener.Addr().String()}}
	env := NewEnv(Config{Cluster: &storeCluster{brokers: brokers}, Recorder: history.NewRecorder()})
	t.Cleanup(func() {
		env.Close()
		_ = listener.Close()
	})
	return env
}

func TestConnectionsAreHeldUpToTheLimitUntilTheyAreFreed(t *testing.T) {
	var limit, open atomic.Int64
	eventually := testwait.Within(30*time.Second, time.Millisecond)
	limit.Store(20)
	env := limitedBroker(t, &limit, &open)
	out := mustStep(t, env, "connections.fill", map[string]any{"broker": "b1"})
	if out["full"] != true || out["held"] != int64(20) {
		t.Fatalf("%v", out)
	}
	limit.Store(25)
	eventually(t, "new places to be taken", func() bool { return open.Load() == 25 })
	mustStep(t, env, "connections.free", map[string]any{"fault": out["fault"]})
	eventually(t, "all connections to close", func() bool { return open.Load() == 0 })

	out = mustStep(t, env, "connections.fill", map[string]any{"broker": "b1", "max": int64(5)})
	if out["full"] != false || !strings.Contains(out["why"].(string), "b1 has taken 5 connections") {
		t.Errorf("below the limit: %v", out)
	}
}
