package verb

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type accessRenewOutputs struct {
	Written  int64   `json:"written" doc:"records acknowledged meanwhile"`
	Failed   int64   `json:"failed" doc:"records that were not"`
	Renewed  int64   `json:"renewed" doc:"brokers that have a certificate of the new CA"`
	NewTaken bool    `json:"new_taken" doc:"a new client that trusts the new CA can write"`
	TookMS   float64 `json:"took_ms" doc:"until every broker had it"`
}

func init() {
	needs := []setups.Ability{setups.AbilityAdmin, setups.AbilityJoin}
	define(meta{
		name: "access.intrude", needs: needs, risk: spec.Additive,
		doc: "Present invalid certificates, a used join token and a forged login, which must all be refused. A " +
			"broker joins for this, and is removed again.",
		command: "openssl s_client -connect <raft address> -cert <certificate>", note: "{refused} of {attempts} refused",
		done: outcomes{is("first", "none", "wrong", "refused")},
	}, accessIntrude, nil)
	define(meta{
		name: "access.renew", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.Disruptive,
		doc:     "Give every broker a certificate of another CA while a client writes.",
		command: "ister admin cluster tls rotate-ca && ister admin cluster tls rotate-ca",
		note:    "{renewed} brokers, {written} records written, {failed} failed",
		done:    outcomes{isZero("failed", ""), isTrue("new_taken", "")},
	}, accessRenew, nil)
}

// intruder has what an attacker may get hold of: a key of the CA, with which certificates of other clusters were signed, too.
type intruder struct {
	env       *ClusterEnv
	authority *certs.Authority
	nodes     string // address of a broker for other brokers
}

// certificate is one that the cluster's CA has signed.
func (i *intruder) certificate(id certs.Identity) (tls.Certificate, error) {
	key, err := certs.NewKey()
	if err != nil {
		return tls.Certificate{}, err
	}
	c, err := i.authority.Issue(certs.Request{Identity: id, Key: key.Public(), Valid: time.Hour}, time.Now())
	if err != nil {
		return tls.Certificate{}, err
	}
	return certs.Pair(key, []*x509.Certificate{c, i.authority.Certificate})
}

// showing are TLS settings of somebody who shows a certificate.
func (i *intruder) showing(id certs.Identity) (*tls.Config, error) {
	pair, err := i.certificate(id)
	if err != nil {
		return nil, err
	}
	config := i.env.strangersTLS()
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

// asNode begins a stream of the metadata quorum, claims to be node 1, and gives the reason of the refusal; "": it was let in.
func (i *intruder) asNode(ctx context.Context, id certs.Identity, claimed client.NodeInfo) (string, error) {
	config, err := i.showing(id)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	c, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", i.nodes)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if end, ok := ctx.Deadline(); ok {
		_ = c.SetDeadline(end)
	}
	hello, err := json.Marshal(map[string]any{"from": map[string]any{"cluster": claimed.Cluster, "node": 1, "incarnation": claimed.Incarnation}})
	if err != nil {
		return "", err
	}
	const version, raft = 1, 1
	message := append([]byte("ISTP"), version, raft)
	message = append(binary.BigEndian.AppendUint16(message, uint16(len(hello))), hello...)
	if _, err := c.Write(message); err != nil {
		return "", err
	}
	head := make([]byte, 8)
	if _, err := io.ReadFull(c, head); err != nil {
		return "", err
	}
	body := make([]byte, binary.BigEndian.Uint16(head[6:]))
	if _, err := io.ReadFull(c, body); err != nil {
		return "", err
	}
	var answer struct {
		Refusal struct {
			Reason string `json:"reason"`
		} `json:"refusal"`
	}
	return answer.Refusal.Reason, json.NewDecoder(bytes.NewReader(body)).Decode(&answer)
}

// asClient asks the admin API for something that takes a right.
func (i *intruder) asClient(ctx context.Context, id certs.Identity) (string, error) {
	config, err := i.showing(id)
	if err != nil {
		return "", err
	}
	as, err := loggedInBy(i.env, config, client.Options{})
	if err != nil {
		return "", err
	}
	defer as.Close()
	_, err = as.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if r := client.AsRefusal(err); r != nil {
		return r.Reason, nil
	}
	return "", err
}

func accessIntrude(ctx context.Context, env *ProcessEnv, in accessMisuseInputs) (accessMisuseOutputs, error) {
	out := accessMisuseOutputs{Wrong: []string{}, First: "none"}
	joiner, canJoin := setups.As[setups.Joiner](env.Cluster)
	authority, err := certs.ReadAuthority(filepath.Join(env.Dir, CAFile))
	if err != nil {
		return out, &EnvironmentError{fmt.Errorf("read the CA of the brokers: %w", err)}
	}
	if !canJoin {
		return out, &EnvironmentError{errors.New("brokers of this setup cannot join by themselves")}
	}
	root, err := rootAdmin(env.ClusterEnv, in.Logins)
	if err != nil {
		return out, err
	}
	defer root.Close()
	who := &intruder{env: env.ClusterEnv, authority: authority, nodes: env.Cluster.Brokers()[0].Raft}

	token, err := ops.CreateJoinToken.Call(ctx, root, ops.JoinTokenInput{Uses: 1})
	if err != nil {
		return out, fmt.Errorf("make a join token: %w", err)
	}
	removed, err := joinAndLeave(ctx, env, root, joiner, token.GetToken())
	if err != nil {
		return out, err
	}
	user, password := saslOf(in.Logins[0])
	foreign := removed
	foreign.Cluster = "00000000-0000-4000-8000-000000000000"
	node := func(of client.NodeInfo) certs.Identity {
		return certs.Identity{Cluster: of.Cluster, Role: certs.RoleNode, Node: of.Node, Incarnation: of.Incarnation}
	}
	for _, try := range []struct {
		what, want string
		do         func() (string, error)
	}{
		{"a join token that was used", "JOIN_TOKEN_INVALID", func() (string, error) { return joinAgain(ctx, env, joiner, token.GetToken()) }},
		{"the certificate of a removed node", "NODE_REMOVED", func() (string, error) { return who.asNode(ctx, node(removed), removed) }},
		{"a node of another cluster with the same CA", "WRONG_CLUSTER", func() (string, error) { return who.asNode(ctx, node(foreign), removed) }},
		{"a client's certificate on the port for nodes", "CERTIFICATE_REFUSED", func() (string, error) {
			return who.asNode(ctx, certs.Identity{Role: certs.RoleClient, Name: "admin"}, removed)
		}},
		// The first shows that it is the cluster in the certificate that counts.
		{"a client's certificate", "", func() (string, error) {
			return who.asClient(ctx, certs.Identity{Role: certs.RoleClient, Name: "admin"})
		}},
		{"a client's certificate for another cluster", "LOGIN_REQUIRED", func() (string, error) {
			return who.asClient(ctx, certs.Identity{Role: certs.RoleClient, Name: "admin", Cluster: foreign.Cluster})
		}},
		{"a node's certificate on the port for clients", "LOGIN_REQUIRED", func() (string, error) { return who.asClient(ctx, node(removed)) }},
		{"a login by SCRAM", "", func() (string, error) {
			return tryScram(ctx, env.ClusterEnv, scramByHand{user: user, password: password})
		}},
		{"the same with another nonce", kerr.SaslAuthenticationFailed.Message, func() (string, error) {
			return tryScram(ctx, env.ClusterEnv, scramByHand{user: user, password: password, isForged: true})
		}},
	} {
		out.Attempts++
		if reason, err := try.do(); err != nil || reason != try.want {
			out.Wrong = append(out.Wrong, fmt.Sprintf("%s: %q (%v), expected %q", try.what, reason, err, try.want))
			continue
		}
		out.Refused++
	}
	if len(out.Wrong) > 0 {
		out.First = out.Wrong[0]
	}
	return out, ctx.Err()
}

// joinAndLeave has a broker join with a token, and removes it. It returns who that was.
func joinAndLeave(ctx context.Context, env *ProcessEnv, root *client.Client, joiner setups.Joiner, token string) (client.NodeInfo, error) {
	var info client.NodeInfo
	b, err := env.joinBroker(ctx, joiner, setups.Joining{Token: token})
	if err != nil {
		return info, &EnvironmentError{fmt.Errorf("start a broker: %w", err)}
	}
	if serves, says := env.ready(ctx, b.Name); !serves {
		return info, fmt.Errorf("%s does not serve: %s", b.Name, says)
	}
	own, err := env.AdminOf(b.Name)
	if err != nil {
		return info, err
	}
	defer own.Close()
	if info, err = own.NodeInfo(ctx); err != nil {
		return info, err
	}
	if _, err := ops.Decommission.Call(ctx, root, ops.DecommissionInput{NodeIDs: []int32{info.Node}, Reason: "scenario"}); err != nil {
		return info, fmt.Errorf("remove %s: %w", b.Name, err)
	}
	return info, poll(ctx, lookEvery, func() (bool, string, error) {
		return !env.runs(b.Name), b.Name + " is being removed", nil // its process ends by itself
	})
}

// joinAgain starts a broker with a token that is used up, and gives the reason why it is not let in.
func joinAgain(ctx context.Context, env *ProcessEnv, joiner setups.Joiner, token string) (reason string, err error) {
	b, err := env.joinBroker(ctx, joiner, setups.Joining{Token: token})
	if err != nil {
		return "", &EnvironmentError{fmt.Errorf("start a broker: %w", err)}
	}
	defer func() { err = errors.Join(err, unlessEnded(env.killBroker(ctx, b.Name))) }()
	own, err := env.AdminOf(b.Name)
	if err != nil {
		return "", err
	}
	defer own.Close()
	return "JOIN_TOKEN_INVALID", poll(ctx, lookEvery, func() (bool, string, error) {
		answer, err := own.Ready(ctx)
		if err != nil {
			return false, err.Error(), nil
		}
		if answer.Ready {
			return false, "", errors.New("it was let in")
		}
		says := strings.Join(answer.Reasons, "; ")
		return strings.Contains(says, "JOIN_TOKEN_INVALID"), says, nil
	})
}

// saslOf gives a token as the user and the password that Kafka clients log in with.
func saslOf(token string) (user, password string) {
	at := max(0, strings.LastIndex(token, "-"))
	return token[:at], strings.TrimPrefix(token[at:], "-")
}

// tryScram logs a Kafka client in, and gives the error's words.
func tryScram(ctx context.Context, env *ClusterEnv, login scramByHand) (string, error) {
	c, err := kgo.NewClient(append(strangerOptions(env), kgo.SASL(login))...)
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	err = c.Ping(ctx)
	if refused := (*kerr.Error)(nil); errors.As(err, &refused) {
		return refused.Message, nil
	}
	return "", err
}

// scramByHand is a login by SCRAM-SHA-256 whose last message can have another nonce than the broker gave, with a proof that
// is right for it. A broker that takes that would also take a login that somebody has recorded.
type scramByHand struct {
	user, password string
	isForged       bool
}

// Name implements sasl.Mechanism.
func (scramByHand) Name() string { return "SCRAM-SHA-256" }

// Authenticate implements sasl.Mechanism.
func (s scramByHand) Authenticate(context.Context, string) (sasl.Session, []byte, error) {
	first := "n=" + s.user + ",r=" + rand.Text()
	return scramSession{s, first}, []byte("n,," + first), nil
}

type scramSession struct {
	scramByHand
	first string
}

// Challenge implements sasl.Session.
func (s scramSession) Challenge(message []byte) (done bool, answer []byte, err error) {
	parts := strings.Split(string(message), ",")
	if strings.HasPrefix(parts[0], "v=") {
		return true, nil, nil
	}
	if len(parts) != 3 {
		return false, nil, fmt.Errorf("the broker answers %q", message)
	}
	salt, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(parts[1], "s="))
	if err != nil {
		return false, nil, err
	}
	rounds, err := strconv.Atoi(strings.TrimPrefix(parts[2], "i="))
	if err != nil {
		return false, nil, err
	}
	salted, err := pbkdf2.Key(sha256.New, s.password, salt, rounds, sha256.Size)
	if err != nil {
		return false, nil, err
	}
	nonce := parts[0]
	if s.isForged {
		nonce += "x"
	}
	last := "c=biws," + nonce
	sign := func(key []byte, text string) []byte {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	proof := sign(salted, "Client Key")
	stored := sha256.Sum256(proof)
	subtle.XORBytes(proof, proof, sign(stored[:], s.first+","+string(message)+","+last))
	return false, []byte(last + ",p=" + base64.StdEncoding.EncodeToString(proof)), nil
}

func accessRenew(ctx context.Context, env *ClusterEnv, in accessPasswordInputs) (accessRenewOutputs, error) {
	var out accessRenewOutputs
	if env.TLS == nil {
		return out, &EnvironmentError{errors.New("the brokers speak no TLS")}
	}
	root, err := rootAdmin(env, in.Logins)
	if err != nil {
		return out, err
	}
	defer func() { root.Close() }()
	user, password := saslOf(in.Logins[0])
	// The client reads the file with the CAs again whenever it connects, as long-lived clients should.
	var trusted atomic.Pointer[tls.Config]
	trusted.Store(env.strangersTLS())
	writer, err := kgo.NewClient(append(strangerOptions(env), kgo.SASL(scramByHand{user: user, password: password}), kgo.DialTLSConfig(nil),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			return (&tls.Dialer{Config: trusted.Load()}).DialContext(ctx, network, address)
		}), kgo.RecordDeliveryTimeout(2*tryTimeout))...)
	if err != nil {
		return out, err
	}
	defer writer.Close()
	start := time.Now()
	load := startSteadily(ctx, writer, in.Topic)
	defer load.end()
	rotate := func() error {
		return poll(ctx, lookEvery, func() (bool, string, error) {
			_, err := ops.ChangeTLS.Call(ctx, root, ops.TLSChange{RotateCA: true})
			if client.IsReason(err, "NODE_NOT_READY") { // a broker has not followed yet
				return false, err.Error(), nil
			}
			return true, "", err
		})
	}
	if err := rotate(); err != nil { // every broker trusts both
		return out, fmt.Errorf("make another CA: %w", err)
	}
	if err := trustBoth(ctx, env); err != nil {
		return out, err
	}
	trusted.Store(env.strangersTLS())
	root.Close()
	if root, err = rootAdmin(env, in.Logins); err != nil {
		return out, err
	}
	if err := rotate(); err != nil { // the new one signs
		return out, fmt.Errorf("have the other CA sign: %w", err)
	}
	err = poll(ctx, lookEvery, func() (bool, string, error) {
		now, err := root.Cluster.GetTls(ctx, &adminv1.GetTlsRequest{})
		if err != nil {
			return false, err.Error(), nil
		}
		out.Renewed = 0
		for _, n := range now.GetTls().GetNodes() {
			if n.GetAuthority() == now.GetTls().GetAuthorities()[0].GetName() {
				out.Renewed++
			}
		}
		return int(out.Renewed) == len(now.GetTls().GetNodes()), fmt.Sprintf("%d brokers have a new certificate", out.Renewed), nil
	})
	out.TookMS = since(start)
	if err == nil {
		err = load.more(ctx, in.Count)
	}
	load.end()
	out.Written, out.Failed = load.written.Load(), load.failed.Load()
	out.NewTaken = writeAs(ctx, env, user, password, in.Topic) == nil
	return out, err
}

// trustBoth has further clients of this run trust the CAs that the first broker trusts.
func trustBoth(ctx context.Context, env *ClusterEnv) error {
	b := env.Cluster.Brokers()[0]
	file := filepath.Join(env.Dir, filepath.Dir(b.LogFile), "data", "tls", "ca.crt")
	return poll(ctx, lookEvery, func() (bool, string, error) {
		_, all, err := certs.ReadFile(file)
		if err != nil {
			return false, "", &EnvironmentError{fmt.Errorf("read the CAs of %s: %w", b.Name, err)}
		}
		if len(all) < 2 {
			return false, b.Name + " does not know the other CA yet", nil
		}
		env.mu.Lock()
		defer env.mu.Unlock()
		config := env.TLS.Clone()
		config.RootCAs = x509.NewCertPool()
		for _, c := range all {
			config.RootCAs.AddCert(c)
		}
		env.TLS, env.adminFor = config, ""
		return true, "", nil
	})
}

// steadily is a client that writes one record after the other.
type steadily struct {
	written, failed atomic.Int64
	cancel          context.CancelFunc
	done            chan struct{}
}

func startSteadily(ctx context.Context, c *kgo.Client, topic string) *steadily {
	ctx, cancel := context.WithCancel(ctx)
	s := &steadily{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(s.done)
		for ctx.Err() == nil {
			// A record that is on its way when the load ends is still waited for.
			if err := c.ProduceSync(context.WithoutCancel(ctx), &kgo.Record{Topic: topic, Value: []byte("load")}).FirstErr(); err != nil {
				s.failed.Add(1)
			} else {
				s.written.Add(1)
			}
		}
	}()
	return s
}

// more waits until n further records are written.
func (s *steadily) more(ctx context.Context, n int64) error {
	from := s.written.Load()
	return poll(ctx, lookEvery, func() (bool, string, error) {
		return s.written.Load() >= from+n, fmt.Sprintf("%d records written, %d failed", s.written.Load(), s.failed.Load()), nil
	})
}

func (s *steadily) end() {
	s.cancel()
	<-s.done
}
