package clientauth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"software.sslmate.com/src/go-pkcs12"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// attempt sends one Metadata request through a guard, and returns the guard's first refusal and the client's error.
func attempt(t *testing.T, g *Guard, broker string, options []kgo.Opt) (Refusal, error) {
	t.Helper()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	refusals := make(chan Refusal, 100)
	var serving sync.WaitGroup
	serving.Go(func() {
		Serve(ctx, listener, func(raw net.Conn) {
			defer func() { _ = raw.Close() }()
			if admitted, err := g.Admit(ctx, raw, func(r Refusal) { refusals <- r; cancel() }); err == nil {
				Relay(ctx, admitted, broker)
			}
		})
	})
	client := must(kgo.NewClient(append(options, kgo.SeedBrokers(listener.Addr().String()))...))
	_, err := client.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
	client.Close()
	cancel()
	serving.Wait()
	close(refusals)
	return <-refusals, err
}

// clientOf makes the options of a client that does what o says, with the guard's PKCS12 stores.
func clientOf(o Options, g *Guard) (options []kgo.Opt) {
	if o.TLS || o.ClientCertificate {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		if store, err := os.ReadFile(g.path(truststoreFile)); err == nil {
			config.RootCAs.AddCert(must(pkcs12.DecodeTrustStore(store, storePassword))[0])
		}
		if store, err := os.ReadFile(g.path(keystoreFile)); err == nil && o.ClientCertificate {
			key, certificate, _, _ := pkcs12.DecodeChain(store, storePassword)
			config.Certificates = []tls.Certificate{{Certificate: [][]byte{certificate.Raw}, PrivateKey: key}}
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	switch auth := (scram.Auth{User: o.User, Pass: o.Password}); o.Mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: o.User, Pass: o.Password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(auth.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(auth.AsSha512Mechanism()))
	}
	return options
}

func newBroker(t *testing.T) string {
	cluster := must(kfake.NewCluster(kfake.NumBrokers(1)))
	t.Cleanup(cluster.Close)
	return cluster.ListenAddrs()[0]
}

// Every kind of client meets every kind of guard.
func TestAClientIsServedOrToldItsFirstMistake(t *testing.T) {
	t.Parallel()
	var kinds []Options
	for _, o := range []Options{{}, {TLS: true}, {TLS: true, ClientCertificate: true}} {
		kinds = append(kinds, o)
		for _, o.Mechanism = range Mechanisms {
			o.User, o.Password = "a=b,c", `pa"ss`
			kinds = append(kinds, o)
		}
	}
	broker := newBroker(t)
	for _, server := range kinds {
		g := must(New(server, t.TempDir()))
		for _, client := range kinds {
			var want string
			switch {
			case client.TLS && !server.TLS:
				want = "speaks TLS"
			case !client.TLS && server.TLS:
				want = "speaks plaintext"
			case !client.ClientCertificate && server.ClientCertificate:
				want = "shows no client certificate"
			case client.Mechanism == server.Mechanism:
			case client.Mechanism == "":
				want = "does not log in"
			case server.Mechanism == "":
				want = "begins a SASL login"
			default:
				want = fmt.Sprintf("logs in by %q", client.Mechanism)
			}
			got, err := attempt(t, g, broker, clientOf(client, g))
			if !strings.HasPrefix(got.Why, want) || got.IsCertain != (want != "") || (err != nil) != (want != "") {
				t.Errorf("client %+v at %+v: got %+v and %v, expected %q", client, server, got, err, want)
			}
		}
	}
}

func TestWrongCredentialsAreNamed(t *testing.T) {
	t.Parallel()
	broker := newBroker(t)
	for _, mechanism := range Mechanisms {
		right := Options{TLS: true, Mechanism: mechanism, User: "app", Password: "right"}
		g, stranger := must(New(right, t.TempDir())), must(New(right, t.TempDir()))
		user, password := right, right
		user.User, password.Password = "other", "wrong"
		for want, options := range map[string][]kgo.Opt{
			`logs in as "other"`: clientOf(user, g),
			"wrong password":     clientOf(password, g),
			"must trust the CA":  clientOf(right, stranger),
		} {
			if got, err := attempt(t, g, broker, options); err == nil || !strings.Contains(got.Why, want) {
				t.Errorf("%s: got %+v and %v, expected %q", mechanism, got, err, want)
			}
		}
	}
}

func TestPropertiesFilesKeepAnyPassword(t *testing.T) {
	t.Parallel()
	g := must(New(Options{Mechanism: "plain", Password: `ü"\`}, t.TempDir()))
	files := must(g.WriteProperties("", "localhost:9092"))
	for i, want := range []string{`username="app" password="\u00fc\\"\\\\";` + "\n", "sasl.password=ü\"\\\n"} {
		if got := string(must(os.ReadFile(files[i].Value))); !strings.Contains(got, want) {
			t.Errorf("%s lacks %q:\n%s", files[i].Property, want, got)
		}
	}
}
