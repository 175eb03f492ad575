package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// lifelineAgeMax ends a lifeline well before the other end would close it as idle.
const lifelineAgeMax = idleTimeout / 2

// Lifeline is a connection on which nothing is sent. The kernel closes it in order when the process at its other end
// exits. A firewall can make it time out or reset it, but cannot close it in order.
type Lifeline struct{ conn *trackedConn }

// OpenLifeline connects to a node. The caller has to call Wait.
func (e *Endpoint) OpenLifeline(ctx context.Context, to Target) (Lifeline, error) {
	c, by, _, err := e.connect(ctx, streamControl, Target{Address: to.Address}, e.roundTrips(1, to.Address))
	if err != nil {
		return Lifeline{}, err
	}
	if by.Incarnation != to.Incarnation {
		_ = c.Close()
		return Lifeline{}, fmt.Errorf("%s has incarnation %q, expected %q", to.Address, by.Incarnation, to.Incarnation)
	}
	return Lifeline{c}, nil
}

// Wait holds the lifeline for a few minutes at most, and reports whether the other end has closed it in order.
func (l Lifeline) Wait(ctx context.Context) (wasClosed bool) {
	defer func() { _ = l.conn.Close() }()
	_ = l.conn.SetDeadline(time.Now().Add(lifelineAgeMax))
	defer context.AfterFunc(ctx, func() { _ = l.conn.SetDeadline(time.Unix(1, 0)) })()
	_, err := l.conn.Read(make([]byte, 1))
	return errors.Is(err, io.EOF)
}
