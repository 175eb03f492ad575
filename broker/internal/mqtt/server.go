package mqtt

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/internal/sleep"
)

// Config of a Server.
type Config struct {
	Gateway *gateway.Gateway
	Logger  *slog.Logger
	Rules   Rules
	// DeadLetterTopic keeps messages that their topic refuses and whose client cannot be told. It is created when it is
	// needed. "": the connection ends instead.
	DeadLetterTopic string
	// PacketBytesMax bounds a whole packet. A small memory budget lowers it.
	PacketBytesMax int
	// CreatesTopics reports whether a rule's topic is created for a client that may create it.
	CreatesTopics func() bool
	// TakeOver calls Server.Evict on the other nodes, and returns when they have answered or ctx ends.
	TakeOver func(ctx context.Context, clients []ClientKey)
	Counters Counters
}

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

	mu       sync.Mutex // guards what follows
	sessions map[*session]struct{}
	clients  map[ClientKey]*session
	// next collects the clients to take over while a round is under way; nil: none waits.
	next         *takeover
	isTakingOver bool
}

// Serve begins to accept clients.
func Serve(l net.Listener, cfg Config) *Server {
	cfg.PacketBytesMax = min(cfg.PacketBytesMax, cfg.Gateway.Memory().Largest()/(copies+1))
	s := &Server{cfg: cfg, listener: l, sessions: map[*session]struct{}{}, clients: map[ClientKey]*session{}}
	var ctx context.Context
	ctx, s.stop = context.WithCancelCause(context.Background())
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

func (s *Server) serve(ctx context.Context, nc net.Conn) {
	c := newSession(s, nc)
	ctx, c.stop = context.WithCancelCause(ctx)
	s.mu.Lock()
	s.sessions[c] = struct{}{}
	s.mu.Unlock()
	c.serve(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, c)
	if s.clients[c.key] == c {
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
		select {
		case <-c.closed:
		case <-ctx.Done():
			gateway.Abort(c.nc)
		}
	}
}

// Wait returns when all connections have ended, which they do once the gateway is closed.
func (s *Server) Wait() { s.workers.Wait() }
