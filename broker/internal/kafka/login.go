package kafka

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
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
	// proof is what the client logged in with. presence has a copy, for other goroutines.
	proof access.Proof
	// isWithdrawn is what proof.Check said of the rules and the CAs that the connection last followed.
	isWithdrawn bool
	// expires is when the client has to log in again (KIP-368); zero: never.
	expires time.Time
	isTLS   bool

	exchange exchange // under way; nil: none
	// checkedBy has the credentials that the exchange compares the client's secret with.
	checkedBy *access.State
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
	c.prove(access.Proof{Certificate: access.CertificateOf(state.VerifiedChains)})
	id, isKnown := certs.IdentityOf(&state)
	// A certificate that was made for one cluster says nothing to another.
	if isKnown && id.Role == certs.RoleClient && (id.Cluster == "" || id.Cluster == string(c.backend.View().Image.Cluster)) {
		c.login.principal = access.User(id.Name)
	}
	return nil
}

// prove notes what the client has logged in with.
func (c *connection) prove(proof access.Proof) {
	c.login.proof = proof
	c.presence.proof.Store(&proof)
}

// follow takes over new rules, new CAs or a new login. Rights and limits depend on them.
func (c *connection) follow(im *metadata.Image) {
	rules := im.Access
	c.rules, c.security, c.guard, c.limits = rules, im.Security, nil, nil
	c.login.isWithdrawn = c.login.proof.Check(rules, im.Authorities(), time.Now()) != nil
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

// holds is the part of proof.Check that each request pays for. The rest can change only with the metadata, so follow
// has checked it.
func (l *login) holds(requestAt time.Time) bool {
	if l.isWithdrawn || l.proof.Certificate.IsExpired(requestAt) {
		return false
	}
	if l.proof.Bearer != nil && l.proof.Bearer.IsWithdrawn() {
		return false
	}
	return l.expires.IsZero() || time.Now().Before(l.expires)
}

// EndWithdrawn closes the connections whose login has expired or was withdrawn, and ends their long polls.
func (c *Clients) EndWithdrawn() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for p := range c.open {
		proof := p.proof.Load()
		// A client that changes its own password must get the answer. The next call closes its connection.
		if proof == nil || p.isChanging.Load() {
			continue
		}
		// The image is read after the proof, so it is not older than the one that the login was checked against.
		im := p.connection.backend.View().Image
		if err := proof.Check(im.Access, im.Authorities(), now); err != nil {
			p.stop(err)
		}
	}
}

// mayAsk reports whether the client may use an API before it logs in, or logs in again.
func (c *connection) mayAsk(a *api) bool {
	if !c.isStranger && c.login.holds(c.requestAt) {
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
