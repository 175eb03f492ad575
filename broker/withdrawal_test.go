package broker

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/testkit/testissuer"
)

const annasPassword = "a password of anna"

// credential is what a client shows to every port.
type credential struct {
	tls      *tls.Config
	secret   string // anna's password, or a token; "": the certificate alone
	isBearer bool
	sasl     sasl.Mechanism
}

// trustSite is one secured broker with every port, on which anna may read.
type trustSite struct {
	*testCluster
	caFile string
	issuer *testissuer.Issuer
	root   *client.Client
}

func newTrustSite(t *testing.T) *trustSite {
	s := &trustSite{issuer: testissuer.Start()}
	t.Cleanup(s.issuer.Close)
	s.testCluster, s.caFile = secureCluster(t, 1)
	s.inSync(s.topics(1))
	node := s.nodes[0]
	node.stop(t)
	node.config.HTTPAddr, node.config.SchemaRegistryAddr = "127.0.0.1:0", "127.0.0.1:0"
	node.config.MQTTAddr, node.config.MQTTRules = "127.0.0.1:0", "#=t0"
	node.config.OIDC.Issuer, node.config.OIDC.Audiences = s.issuer.URL, []string{"ister"}
	node.config.OIDC.Refresh = time.Second
	node.start(t)
	node.ready(t)
	s.root = s.firstAdmin(node)
	s.createAnna()
	s.mustNot(ignoreResult(s.root.Access.CreateUser(s.context(),
		&adminv1.CreateUserRequest{Name: "oidc/anna", Roles: []string{"reader"}, WithoutPassword: true})))
	return s
}

func (s *trustSite) createAnna() {
	request := &adminv1.CreateUserRequest{Name: "anna", Password: annasPassword, Roles: []string{"reader"}}
	s.mustNot(ignoreResult(s.root.Access.CreateUser(s.context(), request)))
}

func (s *trustSite) deleteAnna() {
	s.mustNot(ignoreResult(s.root.Access.DeleteUser(s.context(), &adminv1.DeleteUserRequest{Name: "anna"})))
}

// anyServer does not verify the broker, so that only the broker can refuse a connection.
func anyServer() *tls.Config { return &tls.Config{InsecureSkipVerify: true} }

func (s *trustSite) passwords(time.Duration) []credential {
	auth := scram.Auth{User: "anna", Pass: annasPassword}
	var all []credential
	for _, m := range []sasl.Mechanism{
		auth.AsSha256Mechanism(), auth.AsSha512Mechanism(), plain.Auth{User: "anna", Pass: annasPassword}.AsMechanism(),
	} {
		all = append(all, credential{tls: anyServer(), secret: annasPassword, sasl: m})
	}
	return all
}

func (s *trustSite) tokens(valid time.Duration) []credential {
	made, err := s.root.Access.CreateToken(s.context(),
		&adminv1.CreateTokenRequest{User: "anna", ValidSeconds: int64(valid / time.Second)})
	s.mustNot(err)
	mechanism := plain.Auth{User: "anna", Pass: made.GetToken()}.AsMechanism()
	return []credential{
		{tls: anyServer(), secret: made.GetToken(), sasl: mechanism},
		{tls: anyServer(), secret: made.GetToken(), sasl: mechanism, isBearer: true},
	}
}

func (s *trustSite) passwordsAndTokens(valid time.Duration) []credential {
	return append(s.passwords(valid), s.tokens(valid)...)
}

func (s *trustSite) issuersTokens(valid time.Duration) []credential {
	token := s.issuer.Token("anna", valid-s.nodes[0].config.OIDC.ClockSkew)
	return []credential{{tls: anyServer(), secret: token, isBearer: true, sasl: oauth.Auth{Token: token}.AsMechanism()}}
}

func (s *trustSite) certificates(valid time.Duration) []credential {
	authority, err := certs.ReadAuthority(s.caFile)
	s.mustNot(err)
	key, err := certs.NewKey()
	s.mustNot(err)
	anna := certs.Identity{Role: certs.RoleClient, Name: "anna"}
	leaf, err := authority.Issue(certs.Request{Identity: anna, Key: key.Public(), Valid: valid}, time.Now())
	s.mustNot(err)
	config := anyServer()
	config.Certificates = []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}}
	config.ClientSessionCache = tls.NewLRUClientSessionCache(0)
	return []credential{{tls: config}}
}

// setByKafka changes anna's password for one mechanism, as kafka-configs.sh does.
func (s *trustSite) setByKafka(m kadm.ScramMechanism) {
	root, err := kgo.NewClient(kgo.SeedBrokers(s.nodes[0].config.BrokerAddr), kgo.DialTLSConfig(anyServer()),
		kgo.SASL(plain.Auth{User: "root", Pass: "a password of root"}.AsMechanism()))
	s.mustNot(err)
	defer root.Close()
	set := kadm.UpsertSCRAM{User: "anna", Mechanism: m, Iterations: 4096, Password: "another password"}
	results, err := kadm.NewClient(root).AlterUserSCRAMs(s.context(), nil, []kadm.UpsertSCRAM{set})
	s.mustNot(errors.Join(err, results.Error()))
	_, err = s.requests(credential{tls: anyServer(), secret: set.Password}, "GET", s.nodes[0].config.AdminAddr+"/metrics")
	s.mustNot(err)
}

func (s *trustSite) replaceCA() {
	var err error
	s.admin, err = client.New(client.Options{
		Endpoints: []string{s.nodes[0].config.AdminAddr}, TLS: anyServer(), User: "root", Password: "a password of root",
	})
	s.mustNot(err)
	defer s.admin.Close()
	for range 3 {
		s.change(&adminv1.ChangeTlsRequest{RotateCa: true})
	}
}

// opener authenticates at a port. Its result returns once the broker has ended what it opened, or else an error.
type opener func(credential) (awaitEnd func() error, err error)

func (s *trustSite) ports() map[string]opener {
	at, admin := s.nodes[0].broker.Gateways(), s.nodes[0].config.AdminAddr
	keptAlive := func(method, url string) opener {
		return func(c credential) (func() error, error) { return s.requests(c, method, url) }
	}
	return map[string]opener{
		"Kafka, idle":         func(c credential) (func() error, error) { return s.kafka(c, false) },
		"Kafka, long poll":    func(c credential) (func() error, error) { return s.kafka(c, true) },
		"MQTT, idle":          s.mqtt,
		"HTTP, long poll":     s.httpPoll,
		"HTTP":                keptAlive("POST", at.HTTP+"/v1/groups/g/receive?topic=t0"),
		"admin API":           keptAlive("POST", admin+"/ister.admin.v1.BrokersService/ListBrokers"),
		"metrics":             keptAlive("GET", admin+"/metrics"),
		"registry":            keptAlive("GET", at.SchemaRegistry+"/subjects"),
		"registry, admin API": keptAlive("GET", admin+"/schema-registry/subjects"),
	}
}

func (s *trustSite) dial(c credential, address string) (net.Conn, error) {
	conn, err := tls.Dial("tcp", address, c.tls)
	if err != nil {
		return nil, err
	}
	s.t.Cleanup(func() { _ = conn.Close() }) // The broker has closed it.
	return conn, conn.SetDeadline(time.Now().Add(hangLimit))
}

// awaitClose reads until the other end closes.
func awaitClose(in io.Reader) error {
	if _, err := io.Copy(io.Discard, in); errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("the connection stays open")
	}
	return nil
}

func exchangeKafka(conn net.Conn, request kmsg.Request) (kmsg.Response, error) {
	if _, err := conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, request, 0)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, err
	}
	response := request.ResponseKind()
	return response, response.ReadFrom(body[4:])
}

func logInToKafka(ctx context.Context, conn net.Conn, m sasl.Mechanism) error {
	if _, err := exchangeKafka(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: m.Name()}); err != nil {
		return err
	}
	session, message, err := m.Authenticate(ctx, "")
	for isDone := false; err == nil && !isDone; {
		var response kmsg.Response
		if response, err = exchangeKafka(conn, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}); err != nil {
			return err
		}
		answer := response.(*kmsg.SASLAuthenticateResponse)
		if answer.ErrorCode != 0 {
			return kerr.ErrorForCode(answer.ErrorCode)
		}
		isDone, message, err = session.Challenge(answer.SASLAuthBytes)
	}
	return err
}

func (s *trustSite) kafka(c credential, polls bool) (func() error, error) {
	conn, err := s.dial(c, s.nodes[0].config.BrokerAddr)
	if err == nil && c.sasl != nil {
		err = logInToKafka(s.context(), conn, c.sasl)
	}
	if err == nil {
		_, err = exchangeKafka(conn, &kmsg.MetadataRequest{Version: 1})
	}
	if err == nil && polls {
		fetch := &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxWaitMillis: 3_600_000, MinBytes: 1, MaxBytes: 1 << 20}
		fetch.Topics = []kmsg.FetchRequestTopic{
			{Topic: "t0", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1 << 20}}},
		}
		_, err = conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, fetch, 0))
	}
	return func() error { return awaitClose(conn) }, err
}

func (s *trustSite) mqtt(c credential) (func() error, error) {
	conn, err := s.dial(c, s.nodes[0].broker.Gateways().MQTT)
	if err != nil {
		return nil, err
	}
	connect := packets.Connect{ProtocolName: "MQTT", ProtocolVersion: 5, CleanStart: true}
	if c.secret != "" {
		connect.UsernameFlag, connect.Username = true, "anna"
		connect.PasswordFlag, connect.Password = true, []byte(c.secret)
	}
	if _, err := connect.WriteTo(conn); err != nil {
		return nil, err
	}
	answer, err := packets.ReadPacket(conn)
	if err != nil {
		return nil, err
	}
	if code := answer.Content.(*packets.Connack).ReasonCode; code != 0 {
		return nil, fmt.Errorf("CONNACK 0x%02x", code)
	}
	return func() error { return awaitClose(conn) }, nil
}

// httpConn sends each request on the same connection.
type httpConn struct {
	net.Conn
	in    *bufio.Reader
	shows credential
}

func (s *trustSite) dialHTTP(c credential, url string) (httpConn, error) {
	address, _, _ := strings.Cut(url, "/")
	conn, err := s.dial(c, address)
	return httpConn{conn, bufio.NewReader(conn), c}, err
}

func (h httpConn) send(method, url string) error {
	r, err := http.NewRequest(method, "https://"+url, nil)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/proto")
	if h.shows.isBearer {
		r.Header.Set("Authorization", "Bearer "+h.shows.secret)
	} else if h.shows.secret != "" {
		r.SetBasicAuth("anna", h.shows.secret)
	}
	return r.Write(h)
}

// expect reads a response.
func (h httpConn) expect(status int) error {
	response, err := http.ReadResponse(h.in, nil)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != status {
		return fmt.Errorf("got status %d, expected %d: %.200s", response.StatusCode, status, body)
	}
	return errors.Join(err, response.Body.Close())
}

func (h httpConn) succeeds(method, url string) error {
	if err := h.send(method, url); err != nil {
		return err
	}
	return h.expect(http.StatusOK)
}

// requests opens a keep-alive connection. A certificate belongs to the connection, and a secret to each request.
func (s *trustSite) requests(c credential, method, url string) (func() error, error) {
	conn, err := s.dialHTTP(c, url)
	if err != nil {
		return nil, err
	}
	return func() error {
		if c.secret == "" {
			return awaitClose(conn.in)
		}
		if conn.succeeds(method, url) == nil {
			return errors.New("a further request is served")
		}
		return nil
	}, conn.succeeds(method, url)
}

func (s *trustSite) httpPoll(c credential) (func() error, error) {
	url := s.nodes[0].broker.Gateways().HTTP + "/v1/groups/g/receive?topic=t0"
	conn, err := s.dialHTTP(c, url)
	if err == nil {
		err = conn.succeeds("POST", url)
	}
	if err == nil {
		err = conn.send("POST", url+"&wait=30s")
	}
	return func() error {
		// The connection of a withdrawn certificate may be closed before the broker has read the request.
		if err := conn.expect(http.StatusUnauthorized); err != nil && strings.Contains(err.Error(), "got status") {
			return err
		}
		return nil
	}, err
}

// TestWithdrawnTrustOpensNothing crosses each withdrawal with each port, and with each credential that it withdraws.
func TestWithdrawnTrustOpensNothing(t *testing.T) {
	t.Parallel()
	type site = trustSite
	for name, w := range map[string]struct {
		credentials func(*site, time.Duration) []credential
		withdraw    func(*site) // nil: the credentials expire
	}{
		"a new password by the admin API": {credentials: (*site).passwordsAndTokens, withdraw: func(s *site) {
			change := &adminv1.AlterUserRequest{Name: "anna", NewPassword: true}
			s.mustNot(ignoreResult(s.root.Access.AlterUser(s.context(), change)))
		}},
		"a new password for SCRAM-SHA-256": {credentials: (*site).passwordsAndTokens, withdraw: func(s *site) {
			s.setByKafka(kadm.ScramSha256)
		}},
		"a new password for SCRAM-SHA-512": {credentials: (*site).passwordsAndTokens, withdraw: func(s *site) {
			s.setByKafka(kadm.ScramSha512)
		}},
		"a deleted user": {credentials: (*site).passwordsAndTokens, withdraw: (*site).deleteAnna},
		"a user who is made again": {credentials: (*site).tokens, withdraw: func(s *site) {
			s.deleteAnna()
			s.createAnna()
		}},
		"a revoked token": {credentials: (*site).tokens, withdraw: func(s *site) {
			listed, err := s.root.Access.ListTokens(s.context(), &adminv1.ListTokensRequest{})
			s.mustNot(err)
			revoke := &adminv1.RevokeTokenRequest{Id: listed.GetTokens()[0].GetId()}
			s.mustNot(ignoreResult(s.root.Access.RevokeToken(s.context(), revoke)))
		}},
		"an expired token":       {credentials: (*site).tokens},
		"an expired OIDC token":  {credentials: (*site).issuersTokens},
		"a withdrawn OIDC key":   {credentials: (*site).issuersTokens, withdraw: func(s *site) { s.issuer.Rotate() }},
		"an expired certificate": {credentials: (*site).certificates},
		"a replaced CA":          {credentials: (*site).certificates, withdraw: (*site).replaceCA},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newTrustSite(t)
			valid := time.Hour
			if w.withdraw == nil {
				valid = 3 * time.Second
			}
			credentials, ends := s.openAll(w.credentials, valid)
			if w.withdraw != nil {
				w.withdraw(s)
			}
			// The end of a Kafka connection shows that the broker knows of the withdrawal.
			s.mustNot(ends["Kafka, idle"][0]())
			var all sync.WaitGroup // The broker delays each refusal.
			for port, open := range s.ports() {
				for i, c := range credentials {
					all.Go(func() {
						if err := ends[port][i](); err != nil {
							t.Errorf("%s, credential %d: %v", port, i, err)
						}
						if _, err := open(c); err == nil {
							t.Errorf("%s, credential %d: a new connection is served", port, i)
						}
					})
				}
			}
			all.Wait()
		})
	}
}

// openAll opens each port with each credential. If those expire before that is done, it takes longer ones.
func (s *trustSite) openAll(
	issue func(*trustSite, time.Duration) []credential, valid time.Duration,
) ([]credential, map[string][]func() error) {
	began := time.Now()
	credentials, ends := issue(s, valid), map[string][]func() error{}
	for port, open := range s.ports() {
		for i, c := range credentials {
			awaitEnd, err := open(c)
			if err != nil && time.Since(began) > valid-time.Second && valid < hangLimit {
				return s.openAll(issue, 2*valid)
			}
			if err != nil {
				s.t.Fatalf("%s, credential %d: %v", port, i, err)
			}
			ends[port] = append(ends[port], awaitEnd)
		}
	}
	return credentials, ends
}

// The client's own connection is among those that the change ends, but only after the answer.
func TestAKafkaClientChangesItsOwnPassword(t *testing.T) {
	t.Parallel()
	c, _ := secureCluster(t, 1)
	c.firstAdmin(c.nodes[0])
	password := "a password of root"
	for i := range 5 {
		root, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].config.BrokerAddr), kgo.DialTLSConfig(c.tls),
			kgo.SASL(plain.Auth{User: "root", Pass: password}.AsMechanism()))
		c.mustNot(err)
		password = fmt.Sprint("password number ", i)
		set := kadm.UpsertSCRAM{User: "root", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}
		results, err := kadm.NewClient(root).AlterUserSCRAMs(c.context(), nil, []kadm.UpsertSCRAM{set})
		root.Close()
		c.mustNot(errors.Join(err, results.Error()))
	}
}

func TestACertificateMakesNoToken(t *testing.T) {
	t.Parallel()
	s := newTrustSite(t)
	anna, err := client.New(client.Options{
		Endpoints: []string{s.nodes[0].config.AdminAddr}, TLS: s.certificates(time.Hour)[0].tls,
	})
	s.mustNot(err)
	defer anna.Close()
	_, err = anna.Access.CreateToken(s.context(), &adminv1.CreateTokenRequest{})
	if !client.IsReason(err, "NOT_AUTHORIZED") {
		t.Errorf("got %v, expected NOT_AUTHORIZED", err)
	}
}
