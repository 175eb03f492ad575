package cli

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ports"
)

const wireSecret = "s3cretOnTheWire"

// wire leads every address to servers of the test, and records the bytes by the address that was dialled.
type wire struct {
	admin, kafka string
	end          func() // ends the command, which would go on trying to log in to the Kafka port

	mu    sync.Mutex
	bytes map[string][]byte
}

func (w *wire) dial(ctx context.Context, network, address string) (net.Conn, error) {
	to := w.admin
	if !strings.HasSuffix(address, ":50051") {
		to = w.kafka
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, to)
	return tapped{conn, w, address}, err
}

type tapped struct {
	net.Conn
	wire    *wire
	address string
}

func (c tapped) note(p []byte) {
	c.wire.mu.Lock()
	defer c.wire.mu.Unlock()
	c.wire.bytes[c.address] = append(c.wire.bytes[c.address], p...)
}

func (c tapped) Write(p []byte) (int, error) {
	c.note(p)
	if strings.HasSuffix(c.address, ":9092") && bytes.Contains(p, []byte(wireSecret)) {
		c.wire.end()
	}
	return c.Conn.Write(p)
}

func (c tapped) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.note(p[:n])
	return n, err
}

// showedSecret reports whether the secret was readable on a connection to a host.
func (w *wire) showedSecret(host string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	basic := base64.StdEncoding.EncodeToString([]byte("anna:" + wireSecret))
	for address, seen := range w.bytes {
		isReadable := bytes.Contains(seen, []byte(wireSecret)) || bytes.Contains(seen, []byte(basic))
		if isReadable && strings.HasPrefix(address, host+":") {
			return true
		}
	}
	return false
}

// advertisedHost has the brokers that the cluster lists.
const advertisedHost = "listed.invalid"

// newWireCluster has no TLS, hands out the secret wherever one is asked for, and refuses each login to its Kafka port.
func newWireCluster(t *testing.T) (admin, kafka string) {
	listed := &adminv1.Endpoints{Admin: advertisedHost + ":50051", Kafka: advertisedHost + ":9092"}
	responses := map[string]proto.Message{
		"GetStatus": &adminv1.GetStatusResponse{ClusterId: "c", SelfNodeId: 1, AnsweredBy: 1, ControllerId: 1},
		"ListBrokers": &adminv1.ListBrokersResponse{
			Brokers: []*adminv1.Broker{{BrokerId: 2, Endpoints: listed}},
		},
		"GetAccess":       &adminv1.GetAccessResponse{Principal: "User:anna"}, // Authorization is off.
		"DescribeTopic":   &adminv1.DescribeTopicResponse{Topic: &adminv1.Topic{KafkaName: "a", PartitionCount: 1}},
		"CreateUser":      &adminv1.CreateUserResponse{Password: wireSecret},
		"AlterUser":       &adminv1.AlterUserResponse{Password: wireSecret},
		"CreateToken":     &adminv1.CreateTokenResponse{Token: wireSecret},
		"CreateJoinToken": &adminv1.CreateJoinTokenResponse{Token: wireSecret},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := proto.Marshal(responses[path.Base(r.URL.Path)]) // Nothing is an empty response.
		w.Header().Set("Content-Type", "application/proto")
		_, _ = w.Write(body)
	}))
	t.Cleanup(server.Close)
	fake := kfake.MustCluster(kfake.NumBrokers(1))
	t.Cleanup(fake.Close)
	fake.ControlKey(kmsg.SASLHandshake.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		return r.ResponseKind(), nil, true
	})
	fake.ControlKey(kmsg.SASLAuthenticate.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		response := r.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		response.ErrorCode = kerr.SaslAuthenticationFailed.Code
		return response, nil, true
	})
	return server.Listener.Addr().String(), fake.ListenAddrs()[0]
}

// Every command that has a credential runs against every kind of address, while all bytes are recorded. The secret has
// to be there where the rule allows it, which also shows that the recording would find it.
func TestNoCredentialLeavesTheMachineUnencryptedUnlessTheAddressSaysSo(t *testing.T) {
	for _, name := range []string{client.TokenVariable, client.CAVariable, client.CertificateVariable} {
		t.Setenv(name, "")
	}
	dir := t.TempDir()
	jwt := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"RS256"}`)) + ".e30." + wireSecret
	plain := "sasl.mechanism=PLAIN\nsasl.username=anna\nsasl.password=" + wireSecret
	for name, content := range map[string]string{
		"password": wireSecret, "token": "ister-admin-1-" + wireSecret, "jwt": jwt,
		"plaintext": "security.protocol=SASL_PLAINTEXT\n" + plain,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	admin, kafka := newWireCluster(t)
	type consent int
	const (
		byAddress consent = iota
		byFile            // A properties file has agreed.
		never             // The command names brokers apart from the admin address.
	)
	commands := []struct {
		line     string
		toListed bool // The secret is for the broker that the cluster lists.
		consent  consent
	}{
		{line: "login anna --password-file DIR/password"},
		{line: "users create bob"},
		{line: "users create bob --password-file DIR/password"},
		{line: "users alter bob --new-password"},
		{line: "users alter bob --password-file DIR/password"},
		{line: "tokens create"},
		{line: "cluster join-tokens create"},
		{line: "topics list --token-file DIR/token"},
		{line: "topics create a --token-file DIR/jwt"},
		{line: "schemas list --token-file DIR/token"},
		{line: "cluster health --token-file DIR/token", toListed: true},
		{line: "consume a --until-end --token-file DIR/jwt", toListed: true},
		{line: "produce a --token-file DIR/jwt", toListed: true},
		{line: "consume a --until-end --token-file DIR/jwt --broker-addr HOST:9092", consent: never},
		{line: "perf produce --user anna --password-file DIR/password --sasl-mechanism plain --broker-addr HOST:9092",
			consent: never},
		{line: "produce a --command-config DIR/plaintext --broker-addr HOST:9092", consent: byFile},
	}
	isLocal := map[string]bool{
		"127.0.0.1": true, "127.8.9.10": true, "localhost": true, "[::1]": true,
		"192.0.2.1": false, "[2001:db8::1]": false, "named.invalid": false, "localhost.invalid": false,
	}
	for _, command := range commands {
		for host, isHere := range isLocal {
			for _, scheme := range []string{"", "http://", "https://"} {
				t.Setenv(client.ContextFileVariable, filepath.Join(t.TempDir(), "contexts.yaml"))
				line := strings.NewReplacer("DIR", dir, "HOST", host).Replace(command.line)
				line += fmt.Sprintf(" --admin-addr %s%s:50051", scheme, host)
				if scheme == "https://" && command.consent != byAddress {
					continue // It asks no admin API, which is what would end it at once.
				}
				w := &wire{admin: admin, kafka: kafka, bytes: map[string][]byte{}}
				err := runOverWire(t, w, strings.Fields(line))
				if command.toListed {
					checkWire(t, line, w.showedSecret(advertisedHost), scheme == "http://", err)
				}
				isAgreed := command.consent == byFile || command.consent == byAddress && scheme == "http://"
				checkWire(t, line, w.showedSecret(host), scheme != "https://" && (isHere || isAgreed), err)
				isHeldBack := scheme == "" && !isHere && !isAgreed
				if isHeldBack && !strings.Contains(fmt.Sprint(err), "unencrypted") {
					t.Errorf("%s: got %v, expected an error that says why", line, err)
				}
			}
		}
	}
	// What has no credential goes anywhere.
	for _, line := range []string{"topics list", "users create bob --no-password", "users alter bob --grant reader"} {
		w := &wire{admin: admin, kafka: kafka, bytes: map[string][]byte{}}
		if err := runOverWire(t, w, strings.Fields(line+" --admin-addr 192.0.2.1:50051")); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func checkWire(t *testing.T, line string, got, expected bool, err error) {
	t.Helper()
	if got != expected {
		t.Errorf("%s: the secret was readable: %t, expected %t; it ended with %v", line, got, expected, err)
	}
}

func runOverWire(t *testing.T, w *wire, words []string) error {
	root := NewCommand()
	for _, command := range append(NewRecordCommands(), NewPerfCommand()) {
		if command.Name() == words[0] {
			root, words = command, words[1:]
			break
		}
	}
	root.SetArgs(words)
	root.SetIn(strings.NewReader("a record\n"))
	root.SetOut(io.Discard)
	root.SetErr(io.Discard)
	ctx, end := context.WithCancel(t.Context())
	defer end()
	w.end = end
	return root.ExecuteContext(ports.With(ctx, ports.Ports{Dial: w.dial}))
}
