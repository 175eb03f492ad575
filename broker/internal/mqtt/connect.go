package mqtt

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// connectTimeout is how long a client has for the TLS handshake and its CONNECT.
const connectTimeout = 10 * time.Second

// accept reads the CONNECT and answers it with success. A *failure is left for the caller to tell.
func (c *session) accept(ctx context.Context) error {
	shown, err := c.readConnect(ctx)
	if err != nil {
		return err
	}
	shown.User, shown.Secret, c.password = c.user, c.password, ""
	g := c.cfg.Gateway
	if c.caller, err = g.Authenticate(ctx, shown); err != nil {
		return loginFailure(err)
	}
	if c.will != nil {
		if _, f := c.route(c.will.topic); f != nil {
			return failf(f.reason, "the will cannot be written: %s", f.message)
		}
	}
	gateway.Establish(c.nc)
	assigned := ""
	if c.clientID == "" {
		assigned = "ister-" + rand.Text()
	} else {
		c.key = keyOf(c.caller.Principal, c.clientID)
		c.server.takeOver(ctx, c)
	}
	c.writer = g.NewWriter(c.caller, c.clientID)
	if err := c.send(c.connack(c.cfg.PacketBytesMax, assigned)); err != nil {
		return fmt.Errorf("send CONNACK: %w", err)
	}
	return nil
}

// readConnect returns what the connection itself shows of its client.
func (c *session) readConnect(ctx context.Context) (gateway.Credentials, error) {
	shown := gateway.Credentials{Remote: c.nc.RemoteAddr().String(), Local: c.nc.LocalAddr().String()}
	if err := c.nc.SetDeadline(time.Now().Add(connectTimeout)); err != nil || ctx.Err() != nil {
		return shown, cmp.Or(err, ctx.Err())
	}
	if secure, isTLS := c.nc.(*tls.Conn); isTLS {
		if err := secure.HandshakeContext(ctx); err != nil {
			return shown, fmt.Errorf("TLS handshake: %w", err)
		}
		state := secure.ConnectionState()
		shown.TLS = &state
	}
	first, size, err := readHeader(c.in)
	switch {
	case err != nil:
		return shown, err
	case first != packetConnect:
		return shown, failf(protocolError, "the first byte is 0x%02x, expected an MQTT CONNECT (0x16 begins TLS)",
			first)
	case size > connectBytesMax:
		return shown, failf(packetTooLarge, "CONNECT has %d bytes, expected at most %d", size, connectBytesMax)
	}
	body, err := c.readBody(ctx, size)
	if err != nil {
		return shown, err
	}
	var f *failure
	if c.connect, f = decodeConnect(body); f != nil {
		return shown, f
	}
	if c.will == nil { // A will aliases the packet.
		c.memory.Give(size)
	}
	return shown, nil
}

func loginFailure(err error) error {
	r := refusal.As(err)
	switch {
	case r == nil:
		return err
	case r.Reason == refusal.LoginRequired:
		return &failure{notAuthorized, r.Error()}
	case r.Kind == refusal.Unauthenticated:
		return &failure{badUserOrPassword, r.Message}
	case r.Kind == refusal.Exhausted:
		return &failure{serverBusy, r.Error()}
	}
	return &failure{serverUnavailable, r.Error()}
}
