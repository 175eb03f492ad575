package node

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/certs"
)

// Each port refuses a request whose access.Proof is withdrawn. This file ends the connections that send no request:
// those that are idle, or in a long poll.

// followWithdrawals ends connections as soon as the metadata withdraws what they rest on. It is called with each image.
func (n *Node) followWithdrawals(old, im *metadata.Image) {
	if old != nil && (old.Access != im.Access || old.Security != im.Security) {
		n.endWithdrawn()
	}
}

// endWithdrawn is also called every second, for what expires and for the keys of OIDC issuers.
func (n *Node) endWithdrawn() {
	n.kafkaClients.EndWithdrawn()
	n.gateway.EndWithdrawn()
	authorities, now := n.authorities(), time.Now()
	for _, l := range n.limited {
		// An HTTP connection with a request under way gets its answer first. That may be the one of `rotate-ca`.
		l.closeIf(func(c *limitedConn) bool {
			shown := c.certificate.Load()
			return shown != nil && !c.busy.Load() && shown.Check(authorities, now) != nil
		})
	}
}

// authorities are the trusted CAs in DER. They are nil while the node replays old metadata, which may lack a new CA.
func (n *Node) authorities() [][]byte {
	if im := n.control.Image(); n.isPresent(im) {
		return im.Authorities()
	}
	return nil
}

// noteCertificate remembers the client certificate of an HTTP connection whose handshake is done.
func (c *limitedConn) noteCertificate(secure *tls.Conn) {
	if c.certificate.Load() == nil {
		c.certificate.Store(new(access.CertificateOf(secure.ConnectionState().VerifiedChains)))
	}
}

// lastWithCertificate ends an HTTP connection with its next answer once its certificate is withdrawn, so that a client
// which has a new one connects again.
func (n *Node) lastWithCertificate(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil && access.CertificateOf(r.TLS.VerifiedChains).Check(n.authorities(), time.Now()) != nil {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// Certified is called with the certificate of a node that has connected.
func (c *limitedConn) Certified(leaf *x509.Certificate) { c.nodeCertificate.Store(leaf) }

// authorityEnd is where a node is on its way to end the connections that other nodes opened under a replaced CA.
type authorityEnd struct {
	trusted []*x509.Certificate // at the last look
	due     time.Time           // zero: there is nothing to end
}

// closeReplacedNodes ends those connections, since whoever has the old CA's key can pose as a node. Honest nodes have
// new certificates by then, and connect again. Nodes take turns, for the reasons that plainGrace and plainApart give.
func (n *Node) closeReplacedNodes(end *authorityEnd, now time.Time) {
	trusted := n.keyring.Trusted()
	isDropped := func(ca *x509.Certificate) bool { return !slices.ContainsFunc(trusted, ca.Equal) }
	if slices.ContainsFunc(end.trusted, isDropped) {
		self, _ := n.control.Self()
		end.due = now.Add(plainGrace + time.Duration(self%plainSlots)*plainApart)
	}
	end.trusted = trusted
	if end.due.IsZero() || now.Before(end.due) {
		return
	}
	end.due = time.Time{}
	for _, l := range n.limited {
		l.closeIf(func(c *limitedConn) bool {
			leaf := c.nodeCertificate.Load()
			return leaf != nil && certs.Verify(leaf, trusted, x509.ExtKeyUsageClientAuth, now) != nil
		})
	}
}

// closeIf ends the connections for which ends reports true. It is called without the listener's mutex.
func (l *limitedListener) closeIf(ends func(*limitedConn) bool) {
	l.mu.Lock()
	open := slices.Collect(maps.Keys(l.open))
	l.mu.Unlock()
	for _, c := range open {
		if ends(c) {
			_ = c.Close() // It may be closed already.
		}
	}
}
