package mqtt

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
)

// settleWait bounds the wait for the last messages and the will of an older connection. It is less than takeoverWait,
// so that a node which is only slow to commit still answers.
const settleWait = 700 * time.Millisecond

// clientKey identifies a client id together with its principal, so that no principal can disconnect another principal's
// devices.
type clientKey string

func keyOf(p access.Principal, clientID string) clientKey {
	sum := sha256.Sum256([]byte(p.String() + "\x00" + clientID))
	return clientKey(hex.EncodeToString(sum[:16]))
}

// claim says that a client has a new connection.
type claim struct {
	Client clientKey `json:"client"`
	Stamp  int64     `json:"stamp"` // of Cluster.tick
}

// handover is the QoS 2 messages that the older connections of some clients have left unreleased.
type handover map[clientKey]digests

var errTakenOver = failf(sessionTakenOver, "another connection has the same client id")

// register makes c a connection of its client id, and returns the client's older connections.
func (s *Server) register(c *session) (older []*session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	older, c.stamp = slices.Clone(s.clients[c.key]), s.cfg.Cluster.tick()
	s.clients[c.key] = append(s.clients[c.key], c)
	return older
}

// takeOver ends the older connections of a client, on whichever node. Their wills are written first. Otherwise a late
// will would declare the device dead after it has returned.
func (s *Server) takeOver(ctx context.Context, c *session) digests {
	older := s.register(c)
	unreleased, isOutdated := s.cfg.Cluster.claim(ctx, claim{c.key, c.stamp})
	// Another node has a connection with a later stamp. Unless the client has really moved on, this node's clock was
	// behind. The answers have advanced the clock, so claim again.
	if isOutdated && c.superseded.Err() == nil && !c.isGone() {
		s.mu.Lock()
		c.stamp = s.cfg.Cluster.tick()
		s.mu.Unlock()
		if left, _ := s.cfg.Cluster.claim(ctx, claim{c.key, c.stamp}); left != nil {
			unreleased = left
		}
	}
	// The records of an older connection on this node are in the same queues, ahead of the new records. Only its will
	// could come too late.
	if own := evict(ctx, older, (*session).abortWill)[c.key]; own != nil {
		return own
	}
	return unreleased
}

// evictFor ends the connections of clients that have connected to another node. isLate says that the clients may
// already have written there, so their older connections must write nothing more. kept lists the clients that have a
// connection newer than their claim: the network may have delayed the claim, and the client may have returned here
// since.
func (s *Server) evictFor(ctx context.Context, claims []claim, isLate bool) (_ handover, kept []clientKey) {
	var older []*session
	s.mu.Lock()
	for _, one := range claims {
		for _, c := range s.clients[one.Client] {
			if c.stamp < one.Stamp || c.stamp == one.Stamp && !isLate {
				older = append(older, c)
			} else {
				kept = append(kept, c.key)
			}
		}
	}
	s.mu.Unlock()
	if isLate {
		for _, c := range older {
			c.abort()
		}
	}
	return evict(ctx, older, (*session).abort), kept
}

// evict ends connections, and calls abort for each connection that does not finish its writes in time.
func evict(ctx context.Context, older []*session, abort func(*session)) handover {
	if len(older) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, settleWait)
	defer cancel()
	for _, c := range older {
		c.supersede()
		c.stop(errTakenOver)
	}
	left := handover{}
	for _, c := range older {
		select {
		case <-c.settled:
		case <-ctx.Done():
			abort(c)
		}
		if unreleased := c.unreleased.written(); len(unreleased) > 0 {
			left[c.key] = unreleased
		}
	}
	return left
}
