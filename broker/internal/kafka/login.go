package kafka

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/oidc"
	"github.com/ister-mq/ister/internal/leaf/certs"
)

// A client may log in on every connection: with a certificate, by SASL, or both, where SASL counts. It has to once
// authorization is on, unless a rule allows User:ANONYMOUS something: then the rules alone decide, so that clients can be moved
// to logins one by one. Until it has logged in, a client that has to may use the three APIs of a login, in small requests, and
// for a short time (CVE-2022-34917).

const (
	// loginTimeout is how long a client that has to log in may take for it, and for the TLS handshake before.
	loginTimeout = 10 * time.Second
	// loginBytesMax is the largest request before the login.
	loginBytesMax = 64 << 10
)

// login is who the client of a connection is. Its reader owns it.
type login struct {
	principal access.Principal // access.Anonymous before
	// name is what the client logged in with: a user, or a token of one; "" with a certificate. Once that is gone, so is the login.
	name string
	// created is when the user was made. It tells the user from a later one of the same name.
	created time.Time
	// bearer is the token of an OIDC issuer that the client logged in with, if it did. No user need exist for it, so name is "".
	bearer oidc.Identity
	// expires is when the client has to log in again (KIP-368); zero: never.
	expires time.Time
	isTLS   bool

	exchange exchange // under way; nil: none
	// isRaw: the client has begun as older ones do, with a handshake of version 0. What follows are not requests but the
	// messages of the mechanism.
	isRaw bool
}

// meet does the TLS handshake, where the client speaks TLS, and notes whose certificate it shows.
func (c *connection) meet(ctx context.Context) error {
	c.login.principal = access.Anonymous
	if err := c.meterConnection(ctx); err != nil { // The quota is there to spare the handshake too.
		return err
	}
	secure, isTLS := c.nc.(*tls.Conn)
	if !isTLS {
		return nil
	}
	c.login.isTLS = true
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	if err := secure.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	state := secure.ConnectionState()
	id, isKnown := certs.IdentityOf(&state)
	// A certificate that was made for one cluster says nothing to another.
	if isKnown && id.Role == certs.RoleClient && (id.Cluster == "" || id.Cluster == string(c.backend.View().Image.Cluster)) {
		c.login.principal = access.User(id.Name)
	}
	return nil
}

// follow takes over new rules or a new login. Rights and limits depend on both.
func (c *connection) follow(rules *access.State) {
	c.rules, c.guard, c.limits = rules, nil, nil
	owner, _, known := rules.Owner(c.login.name)
	if c.login.name != "" && (!known || !rules.Users[owner].CreatedAt.Equal(c.login.created)) {
		c.login.principal, c.login.name = access.Anonymous, ""
	}
	if rules.Enabled {
		c.guard = &guard{
			state: rules, principal: c.login.principal, host: hostOf(c.nc.RemoteAddr().String()), creates: c.cfg.AutoCreateTopics,
			self: c.backend.View().Self, denied: c.cfg.Denied,
		}
	}
	c.isStranger = c.login.principal == access.Anonymous && c.needsLogin(rules)
}

// needsLogin reports whether this client is served only after a login.
func (c *connection) needsLogin(rules *access.State) bool {
	if rules.Enabled {
		return !c.listener.admitsStrangers(rules)
	}
	return c.cfg.OthersLogIn && access.IsOtherMachine(c.nc.RemoteAddr().String(), c.nc.LocalAddr().String())
}

// admitsStrangers reports whether a rule allows something to clients that have not logged in. Rules for all users do not count.
func (l *listener) admitsStrangers(rules *access.State) bool {
	known := l.strangers.Load()
	if known == nil || known.rules != rules {
		who := access.Everything
		who.Principal, who.Effect = &access.Anonymous, access.Allow
		known = &strangers{rules: rules, areAdmitted: len(rules.Rules(who)) > 0}
		l.strangers.Store(known)
	}
	return known.areAdmitted
}

// strangers is the answer for one state of the rules.
type strangers struct {
	rules       *access.State
	areAdmitted bool
}

// mayAsk reports whether the client may use an API before it logs in, or logs in again.
func (c *connection) mayAsk(a *api) bool {
	if !c.isStranger && (c.login.expires.IsZero() || time.Now().Before(c.login.expires) && !c.login.bearer.IsWithdrawn()) {
		return true
	}
	if c.isStranger && time.Since(c.since) >= loginTimeout {
		return false
	}
	return a.key == kmsg.ApiVersions || a.key == kmsg.SASLHandshake || a.key == kmsg.SASLAuthenticate
}

// patience is how long the node waits for the client, which is less before a login.
func (c *connection) patience(timeout time.Duration) time.Duration {
	if c.isStranger {
		return min(timeout, max(time.Millisecond, time.Until(c.since.Add(loginTimeout))))
	}
	return timeout
}

// requestBytesMax bounds the next request.
func (c *connection) requestBytesMax() int {
	if c.isStranger {
		return min(loginBytesMax, c.cfg.RequestBytesMax)
	}
	return c.cfg.RequestBytesMax
}

// underlying is the connection below TLS.
func underlying(nc net.Conn) net.Conn {
	if secure, isTLS := nc.(*tls.Conn); isTLS {
		return secure.NetConn()
	}
	return nc
}
