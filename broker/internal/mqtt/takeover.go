package mqtt

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
)

// takeoverWait bounds the wait for older connections to settle, here and on other nodes. After it a client is served
// all the same: a node that does not answer must not keep devices from the others.
const takeoverWait = time.Second

// ClientKey stands for a client id of one principal, so that nobody disconnects the devices of another.
type ClientKey string

func keyOf(p access.Principal, clientID string) ClientKey {
	sum := sha256.Sum256([]byte(p.String() + "\x00" + clientID))
	return ClientKey(hex.EncodeToString(sum[:16]))
}

// takeover is one round of calls to the other nodes. Clients that connect meanwhile share the next.
type takeover struct {
	clients []ClientKey
	done    chan struct{}
}

// takeOver makes c the connection of its client id. The older one, on whichever node, ends first and writes its will,
// which would otherwise declare a device dead after its return.
func (s *Server) takeOver(ctx context.Context, c *session) {
	s.mu.Lock()
	if s.next == nil {
		s.next = &takeover{done: make(chan struct{})}
	}
	round := s.next
	round.clients = append(round.clients, c.key)
	if !s.isTakingOver {
		s.isTakingOver = true
		s.workers.Go(s.callOthers)
	}
	s.mu.Unlock()
	select {
	case <-round.done:
	case <-ctx.Done():
		return
	}
	s.mu.Lock()
	old := s.clients[c.key]
	s.clients[c.key] = c
	s.mu.Unlock()
	if old != nil {
		evict(ctx, old)
	}
}

func (s *Server) callOthers() {
	for {
		s.mu.Lock()
		round := s.next
		s.next, s.isTakingOver = nil, round != nil
		s.mu.Unlock()
		if round == nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), takeoverWait)
		s.cfg.TakeOver(ctx, round.clients)
		cancel()
		close(round.done)
	}
}

// Evict ends the connections of clients that have connected to another node, and waits for their last messages.
func (s *Server) Evict(ctx context.Context, clients []ClientKey) {
	var old []*session
	s.mu.Lock()
	for _, key := range clients {
		if c := s.clients[key]; c != nil {
			old = append(old, c)
		}
	}
	s.mu.Unlock()
	evict(ctx, old...)
}

func evict(ctx context.Context, old ...*session) {
	ctx, cancel := context.WithTimeout(ctx, takeoverWait)
	defer cancel()
	for _, c := range old {
		c.stop(failf(sessionTakenOver, "another connection has the same client id"))
	}
	for _, c := range old {
		select {
		case <-c.settled:
		case <-ctx.Done():
		}
	}
}
