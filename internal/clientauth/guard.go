package clientauth

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/ister-mq/ister/internal/leaf/certs"
)

// Mechanisms are the SASL mechanisms that a Guard can require.
var Mechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}

const (
	defaultUser = "app"
	// storePassword is Java's usual default. The stores hold nothing that the PEM files beside them do not.
	storePassword = pkcs12.DefaultPassword
)

// Options say what a client must do. The zero value is plaintext without a login.
type Options struct {
	TLS bool
	// ClientCertificate requires a certificate from the client, and implies TLS.
	ClientCertificate bool
	// Mechanism is one of Mechanisms, in any case; "": no SASL.
	Mechanism string
	// User is "app" by default, and Password is generated.
	User, Password string
}

// IsSecured reports whether a client must do anything.
func (o Options) IsSecured() bool { return o.TLS || o.ClientCertificate || o.Mechanism != "" }

// Check returns the first mistake.
func (o Options) Check() error {
	expected := strings.Join(Mechanisms, ", ")
	switch {
	case o.Mechanism == "" && o.User+o.Password != "":
		return fmt.Errorf("a user or a password is given, but no mechanism: expected one of %s", expected)
	case o.Mechanism != "" && !slices.Contains(Mechanisms, strings.ToUpper(o.Mechanism)):
		return fmt.Errorf("got the mechanism %q, expected one of %s", o.Mechanism, expected)
	case strings.ContainsFunc(o.User+o.Password, unicode.IsControl):
		return errors.New("the user or the password has a control character, which a properties file cannot hold")
	}
	return nil
}

// Guard admits the clients that have its credentials. It is safe for concurrent use.
type Guard struct {
	options        Options // completed
	dir            string
	tls, clientTLS *tls.Config // nil: plaintext
	scram          *scramKeys  // nil: another mechanism
}

// New makes the credentials, and writes their files into dir, which must be absolute. Clients reach the guard as
// localhost or by one of hosts. Anybody who can enter dir can read the files, which a container's user needs.
func New(o Options, dir string, hosts ...string) (_ *Guard, err error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	o.TLS, o.Mechanism = o.TLS || o.ClientCertificate, strings.ToUpper(o.Mechanism)
	o.User, o.Password = cmp.Or(o.User, defaultUser), cmp.Or(o.Password, rand.Text())
	g := &Guard{options: o, dir: dir}
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755)); err != nil {
		return nil, fmt.Errorf("create the directory of the client settings: %w", err)
	}
	if g.scram, err = newSCRAMKeys(o.Mechanism, o.Password); err != nil {
		return nil, err
	}
	if o.TLS {
		if err := g.makeCertificates(append([]string{"localhost", "127.0.0.1", "::1"}, hosts...)); err != nil {
			return nil, fmt.Errorf("make the certificates: %w", err)
		}
	}
	return g, nil
}

// ClientTLS is the configuration of a client in this process; nil without TLS.
func (g *Guard) ClientTLS() *tls.Config { return g.clientTLS.Clone() }

// The files of TLS.
const (
	caFile          = "ca.pem"
	truststoreFile  = "truststore.p12"
	certificateFile = "client.pem"
	keyFile         = "client.key"
	keystoreFile    = "keystore.p12"
)

func (g *Guard) makeCertificates(hosts []string) error {
	ca, err := certs.NewAuthority(time.Now(), certs.ClientValid)
	if err != nil {
		return err
	}
	key, server, err := issue(ca, certs.Identity{Role: certs.RoleServer, Name: "localhost"}, hosts)
	if err != nil {
		return err
	}
	g.tls = &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{{Certificate: [][]byte{server.Raw}, PrivateKey: key}},
	}
	g.clientTLS = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
	g.clientTLS.RootCAs.AddCert(ca.Certificate)
	trusted := []*x509.Certificate{ca.Certificate}
	err = errors.Join(
		g.writer(caFile)(certs.Encode(nil, ca.Certificate)),
		g.writer(truststoreFile)(pkcs12.Modern2023.EncodeTrustStore(trusted, storePassword)))
	if err != nil || !g.options.ClientCertificate {
		return err
	}
	key, client, err := issue(ca, certs.Identity{Role: certs.RoleClient, Name: g.options.User}, nil)
	if err != nil {
		return err
	}
	g.tls.ClientAuth, g.tls.ClientCAs = tls.RequireAndVerifyClientCert, g.clientTLS.RootCAs
	g.clientTLS.Certificates = []tls.Certificate{{Certificate: [][]byte{client.Raw}, PrivateKey: key}}
	return errors.Join(
		g.writer(certificateFile)(certs.Encode(nil, client)),
		g.writer(keyFile)(certs.Encode(key)),
		g.writer(keystoreFile)(pkcs12.Modern2023.Encode(key, client, trusted, storePassword)))
}

func issue(ca *certs.Authority, id certs.Identity, hosts []string) (crypto.Signer, *x509.Certificate, error) {
	key, err := certs.NewKey()
	if err != nil {
		return nil, nil, err
	}
	request := certs.Request{Identity: id, Key: key.Public(), Hosts: hosts, Valid: certs.ClientValid}
	certificate, err := ca.Issue(request, time.Now())
	return key, certificate, err
}

func (g *Guard) path(name string) string { return filepath.Join(g.dir, name) }

// writer returns a function that takes the results of an encoder, and writes them to a file.
func (g *Guard) writer(name string) func([]byte, error) error {
	return func(content []byte, err error) error {
		if err != nil {
			return err
		}
		return errors.Join(os.WriteFile(g.path(name), content, 0o644), os.Chmod(g.path(name), 0o644))
	}
}
