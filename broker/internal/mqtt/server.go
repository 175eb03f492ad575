package mqtt

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Config of a Server.
type Config struct {
	Gateway *gateway.Gateway
	Logger  *slog.Logger
	Rules   Rules
	// DeadLetterTopic keeps messages that are refused and whose client cannot be told. It is created when it is needed.
	// If it is "", the connection ends instead.
	DeadLetterTopic string
	// PacketBytesMax bounds a whole packet. A small memory budget lowers it.
	PacketBytesMax int
	// CreatesTopics reports whether a rule's topic is created for a client that may create it.
	CreatesTopics func() bool
	Cluster       *Cluster
	// ChangeSession returns when the change of a client's session is committed.
	ChangeSession func(context.Context, group.SessionChange) (group.SessionResult, error)
	Counters      Counters
}

// heldBytesMax is the largest message that fits a connection's share of the memory budget.
func (c *Config) heldBytesMax() int { return c.Gateway.Memory().Largest() / (copies + 1) }

// Counters count messages by what became of them.
type Counters struct{ Written, DeadLetters, Refused, Failed interface{ Inc() } }

// acceptPause is the wait after an Accept that failed, for want of descriptors for example.
const acceptPause = 50 * time.Millisecond

// Server serves one port. Life: Serve, Drain, Wait.
type Server struct {
	cfg      Config
	listener net.Listener
	stop     context.CancelCauseFunc
	workers  sync.WaitGroup
	// draining ends when Drain does. It bounds the remaining work for connections that have ended.
	draining     context.Context
	drained      context.CancelFunc
	sessionCalls chan struct{} // a semaphore of sessionCallsMax
	remains      atomic.Int64  // bytes that ended connections hold

	mu       sync.Mutex // guards what follows
	sessions map[*session]struct{}
	clients  map[clientKey][]*session // the newest last
}

// Serve begins to accept clients.
func Serve(l net.Listener, cfg Config) *Server {
	cfg.PacketBytesMax = min(cfg.PacketBytesMax, cfg.heldBytesMax())
	s := &Server{
		cfg: cfg, listener: l, sessions: map[*session]struct{}{}, clients: map[clientKey][]*session{},
		sessionCalls: make(chan struct{}, sessionCallsMax),
	}
	var ctx context.Context
	ctx, s.stop = context.WithCancelCause(context.Background())
	s.draining, s.drained = context.WithCancel(context.Background())
	cfg.Cluster.server.Store(s)
	s.workers.Go(func() { s.accept(ctx) })
	return s
}

func (s *Server) accept(ctx context.Context) {
	for {
		nc, err := s.listener.Accept()
		switch {
		case err == nil:
			s.workers.Go(func() { s.serve(ctx, nc) })
		case errors.Is(err, net.ErrClosed) || ctx.Err() != nil:
			return
		default:
			s.cfg.Gateway.LogRefusal("mqtt connection not accepted", "reason", err.Error())
			_ = sleep.For(ctx, acceptPause) // The next Accept sees a stop.
		}
	}
}

func (s *Server) serve(serving context.Context, nc net.Conn) {
	c := newSession(s, nc)
	var ctx context.Context
	ctx, c.stop = context.WithCancelCause(serving)
	s.mu.Lock()
	s.sessions[c] = struct{}{}
	s.mu.Unlock()
	c.serve(ctx, serving)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, c)
	s.clients[c.key] = slices.DeleteFunc(s.clients[c.key], func(other *session) bool { return other == c })
	if len(s.clients[c.key]) == 0 {
		delete(s.clients, c.key)
	}
}

// Drain stops reading, and lets the messages that were read be acknowledged until ctx ends. Then it closes all
// connections.
func (s *Server) Drain(ctx context.Context) {
	s.stop(failf(serverShuttingDown, "the broker is stopping: connect to another"))
	_ = s.listener.Close() // It may be closed already.
	s.mu.Lock()
	open := make([]*session, 0, len(s.sessions))
	for c := range s.sessions {
		open = append(open, c)
	}
	s.mu.Unlock()
	for _, c := range open {
		for _, end := range []chan struct{}{c.closed, c.settled} {
			select {
			case <-end:
			case <-ctx.Done():
				gateway.Abort(c.nc)
			}
		}
	}
	s.drained()
}

// Wait returns when all connections have ended, which they do once the gateway is closed.
func (s *Server) Wait() { s.workers.Wait() }
