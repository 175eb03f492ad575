package mqtt

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A version 5 client discards its unacknowledged messages if it is told that it has no session. It disconnects if it is
// told of a session that it does not know. So Session Present has to be correct at every broker and after a crash. The
// group coordinators therefore store which clients have a session.

const (
	// sessionExpiryMax bounds how long a session outlives its connection.
	sessionExpiryMax = 30 * 24 * time.Hour
	// A session is renewed while it has a connection, so that it expires even if this broker dies.
	sessionRenewal = time.Hour
	// A CONNECT waits for sessionWait in all, and one attempt for sessionAttempt.
	sessionWait    = 5 * time.Second
	sessionAttempt = 2 * time.Second
	sessionPause   = 100 * time.Millisecond
	// sessionCallsMax bounds the changes that are under way. Each has a connection to its coordinator.
	sessionCallsMax = 64
)

var errNoSession = errors.New("the cluster has no room for more sessions; " +
	"the client may discard unacknowledged messages when it connects again")

// presence is what a connection knows of its client's stored session.
type presence struct {
	connection string        // "": the stored session is left alone
	isOwned    bool          // the coordinator has taken this connection for the session's
	expiry     time.Duration // how long the session outlives the connection
}

func (c *session) changeSession(ctx context.Context, lifetime time.Duration) (group.SessionResult, error) {
	ctx, cancel := context.WithTimeout(ctx, sessionAttempt)
	defer cancel()
	select {
	case c.server.sessionCalls <- struct{}{}:
		defer func() { <-c.server.sessionCalls }()
	case <-ctx.Done():
		return group.SessionResult{}, ctx.Err()
	}
	result, err := c.cfg.ChangeSession(ctx, group.SessionChange{
		Client: group.ID(c.key), Connection: c.connection, Stamp: c.stamp, IsConnect: !c.isOwned, Lifetime: lifetime,
	})
	c.isOwned = c.isOwned || err == nil
	return result, err
}

// whileConnected is the lifetime of a session that has a connection.
func whileConnected(expiry time.Duration) time.Duration {
	if expiry == 0 {
		return 0
	}
	return expiry + 2*sessionRenewal
}

// openSession determines Session Present, and stores the session before the client can have a message in flight. A
// client that may write nothing gets no session.
func (c *session) openSession(ctx context.Context) (isPresent bool, _ *failure) {
	if c.key == "" || !c.mayWrite() {
		return false, nil
	}
	c.connection, c.expiry = rand.Text(), min(c.sessionExpiry, sessionExpiryMax)
	if c.isClean && c.expiry == 0 {
		return false, nil // keepSession ends an earlier one, for which the client need not wait.
	}
	ctx, cancel := context.WithTimeout(ctx, sessionWait)
	defer cancel()
	for {
		result, err := c.changeSession(ctx, whileConnected(c.expiry))
		switch {
		case err == nil:
			if !result.IsStored {
				if c.expiry > 0 && c.version == version5 {
					c.cfg.Gateway.LogRefusal("mqtt session not stored", c.logAttributes(errNoSession)...)
				}
				c.connection, c.expiry = "", 0
			}
			return result.WasPresent && !c.isClean, nil
		case sleep.For(ctx, sessionPause) == nil:
		case c.isClean || c.version == version311: // A client of 3.1.1 goes on whatever it is told.
			return !c.isClean, nil
		default:
			c.connection = ""
			return false, passingf(serverUnavailable, "the client's session cannot be looked up: %v", err)
		}
	}
}

// keepSession renews the session until the connection ends.
func (c *session) keepSession(ctx context.Context, lifetime time.Duration) {
	if c.connection == "" {
		return
	}
	if lifetime == 0 {
		if !c.isOwned {
			_, _ = c.changeSession(c.server.draining, 0) // An earlier session also ends with its time.
		}
		c.connection = ""
		return
	}
	for isKept := c.isOwned; ; {
		pause := sessionRenewal
		if !isKept {
			pause = sessionWait
		}
		if sleep.For(ctx, pause) != nil {
			return
		}
		_, err := c.changeSession(ctx, lifetime)
		isKept = err == nil
	}
}

// closeSession lets the expiry of the session begin. If that fails, the session lasts a little longer than was asked.
func (c *session) closeSession() {
	if c.connection != "" && c.superseded.Err() == nil {
		_, _ = c.changeSession(c.server.draining, c.expiry)
	}
}
