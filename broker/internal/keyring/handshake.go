package keyring

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/certs"
)

// Purpose is who calls at a port.
type Purpose int

// The purposes.
const (
	ForNodes Purpose = iota // other nodes, by TLS 1.3
	ForKafka
	ForAdmin // HTTP
)

var errNoCertificate = errors.New("this node has no certificate yet")

// Server are the settings of a port, for tls.Server. Each handshake uses the certificates that
// the node has at that moment. A client may show a certificate; one that cannot be verified
// ends the handshake.
func (k *Keyring) Server(purpose Purpose) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			if config := k.state.Load().configs[purpose]; config != nil {
				return config, nil
			}
			return nil, errNoCertificate
		},
	}
}

// serverConfigs are made once for each state, since a pool of CAs is not cheap.
func (s *state) serverConfigs() map[Purpose]*tls.Config {
	pool := x509.NewCertPool()
	for _, a := range s.trusted {
		pool.AddCert(a)
	}
	base := tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{s.shown},
		ClientCAs: pool, ClientAuth: tls.VerifyClientCertIfGiven,
		// Whole records from the first byte on: nobody here renders a page that is half there.
		DynamicRecordSizingDisabled: true,
	}
	kafka, admin, nodes := base.Clone(), base.Clone(), base.Clone()
	admin.NextProtos = []string{"h2", "http/1.1"}
	// What a node shows is verified after the handshake (see caller), so that it is told
	// why it is refused. Connections between nodes last, so there is no resumption.
	nodes.MinVersion, nodes.ClientAuth, nodes.SessionTicketsDisabled = tls.VersionTLS13, tls.RequestClientCert, true
	return map[Purpose]*tls.Config{ForKafka: kafka, ForAdmin: admin, ForNodes: nodes}
}

// pair is what the node shows. While it has no certificate of a CA, that is one which it
// signed itself: it must be able to listen when it asks to join.
func (s *state) pair() tls.Certificate {
	chain := s.chain
	if len(chain) == 0 {
		chain = []*x509.Certificate{s.ownWord}
	}
	pair := tls.Certificate{PrivateKey: s.key, Leaf: chain[0]}
	for _, c := range slices.Concat(chain, certs.Issuers(chain[len(chain)-1], s.issuers)) {
		pair.Certificate = append(pair.Certificate, c.Raw)
	}
	return pair
}

// Accept makes an incoming connection of another node what the mode asks for. The identity is
// nil on a connection without TLS, where nothing is known of the caller, and has no role
// when the caller has shown no certificate, as a node that asks to join. With one that cannot
// be verified there are a connection, to say so, and an error. The context bounds the handshake.
func (k *Keyring) Accept(ctx context.Context, c net.Conn) (net.Conn, *certs.Identity, error) {
	secure, err := k.wants(c)
	if err != nil {
		return nil, nil, err
	}
	if !secure {
		return c, nil, nil
	}
	secured(c)
	t := tls.Server(c, k.Server(ForNodes))
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, nil, fmt.Errorf("TLS handshake: %w", err)
	}
	state := t.ConnectionState()
	id, err := k.verify(state.PeerCertificates, x509.ExtKeyUsageClientAuth)
	if watched, ok := c.(interface{ Certified(*x509.Certificate) }); ok && len(state.PeerCertificates) > 0 {
		watched.Certified(state.PeerCertificates[0])
	}
	return t, &id, err
}

// Connect does the same for a connection that this node has opened. A stranger has no
// certificate of the cluster yet, and nothing is known of it. While TLS is optional it is used
// where the caller insists.
func (k *Keyring) Connect(ctx context.Context, c net.Conn, stranger, insist bool) (net.Conn, *certs.Identity, error) {
	s := k.state.Load()
	if s.mode == Plain || s.mode == Optional && !insist {
		return c, nil, nil
	}
	t := tls.Client(c, s.clientConfig())
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, nil, fmt.Errorf("TLS handshake: %w", err)
	}
	if stranger {
		return t, &certs.Identity{}, nil
	}
	state := t.ConnectionState()
	id, err := k.verifyNode(state.PeerCertificates)
	return t, &id, err
}

// clientConfig leaves the verification to the caller: a node is known by the identity in its
// certificate, not by the address at which it is reached.
func (s *state) clientConfig() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, DynamicRecordSizingDisabled: true}
	if len(s.chain) > 0 {
		pair := s.shown
		// Always this one: by default a client shows nothing to a node that trusts another CA.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return config
}

// Client are the settings for calls to the admin ports of other nodes; nil while the cluster speaks no TLS. A stranger has
// no certificate of the cluster yet. Where TLS is optional, a node that does not speak it yet is called without.
func (k *Keyring) Client(stranger bool) (config *tls.Config, isOptional bool) {
	s := k.state.Load()
	if s.mode == Plain {
		return nil, false
	}
	config, isOptional = s.clientConfig(), s.mode == Optional
	if stranger {
		return config, isOptional
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		_, err := k.verifyNode(state.PeerCertificates)
		return err
	}
	return config, isOptional
}

// verifyNode gives the identity of the node that answers.
func (k *Keyring) verifyNode(chain []*x509.Certificate) (certs.Identity, error) {
	id, err := k.verify(chain, x509.ExtKeyUsageServerAuth)
	if err == nil && id.Role != certs.RoleNode {
		err = errors.New("the other end has shown no certificate of a node")
	}
	return id, err
}

// verify gives the identity in a certificate once it is known to be good. None: no role.
func (k *Keyring) verify(chain []*x509.Certificate, use x509.ExtKeyUsage) (certs.Identity, error) {
	if len(chain) == 0 {
		return certs.Identity{}, nil
	}
	trusted := k.Trusted()
	if len(trusted) == 0 {
		// A node that joins knows the CA's hash, and is shown the CA.
		pin := ""
		if k.cfg.Pin != nil {
			pin = k.cfg.Pin()
		}
		at := slices.IndexFunc(chain, func(c *x509.Certificate) bool { return pin != "" && certs.Hash(c) == pin })
		if at < 0 {
			return certs.Identity{}, errors.New("the certificate is not of the CA that the join token names")
		}
		trusted = chain[at : at+1]
	}
	if err := certs.Verify(chain[0], trusted, use, k.cfg.Now()); err != nil {
		return certs.Identity{}, err
	}
	id, err := certs.ReadIdentity(chain[0])
	if err == nil && len(k.Trusted()) == 0 {
		// Only a node that joins learns its CA here. Any other would undo a change that came during the handshake.
		err = k.Trust(trusted)
	}
	if err == nil && id.Role == certs.RoleNode {
		_ = k.learnIssuers(chain) // a full disk ends no handshake, and the next one tries again
	}
	return id, err
}
