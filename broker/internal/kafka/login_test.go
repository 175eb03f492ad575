package kafka

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// A connection that is quiet meanwhile never sees the rules in which its user is missing.
func TestALoginIsNotThatOfALaterUserOfTheSameName(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	secure(t, f)
	a := authenticator{rawClient: dial(t, addrs[0])}
	a.login("anna", password)
	f.must(t, &metadata.RemoveUser{Name: "anna"})
	user(t, f, "anna", "another password")
	a.send(kmsg.NewPtrMetadataRequest(), 9)
	a.closed()
}

// A client that always has another request waiting never meets a read deadline.
func TestTheTimeForALoginEndsAlsoForABusyClient(t *testing.T) {
	c := &connection{isStranger: true, since: time.Now().Add(-loginTimeout)}
	if wait := c.patience(time.Hour); wait > time.Millisecond {
		t.Errorf("the node waits for another %s", wait)
	}
	if c.mayAsk(apiOf(kmsg.ApiVersions.Int16())) {
		t.Error("the client may go on asking")
	}
}

// The proof is right for the message, so that only the check of the nonce can refuse it.
func TestAProofForAnotherNonceIsRefused(t *testing.T) {
	stored, err := access.ScramOfPassword(access.ScramSHA256, password, []byte("0123456789abcdef"), 4096)
	if err != nil {
		t.Fatal(err)
	}
	salted, err := pbkdf2.Key(sha256.New, password, stored.Salt, stored.Iterations, sha256.Size)
	if err != nil {
		t.Fatal(err)
	}
	e := &scramExchange{hash: sha256.New, find: func(string) access.Scram { return stored }}
	answer, err := e.begin("n,,n=anna,r=abc")
	if err != nil {
		t.Fatal(err)
	}
	for nonce, want := range map[string]error{e.nonce: nil, "abc": errSCRAM, "x" + e.nonce: errSCRAM} {
		final, proof := "c=biws,r="+nonce, e.sign(salted, "Client Key")
		subtle.XORBytes(proof, proof, e.sign(stored.StoredKey, "n=anna,r=abc,"+string(answer)+","+final))
		if _, err := e.end(final + ",p=" + base64.StdEncoding.EncodeToString(proof)); !errors.Is(err, want) {
			t.Errorf("nonce %s: got %v, expected %v", nonce, err, want)
		}
	}
}

// farListener has its connections seem to come from another machine.
type farListener struct{ net.Listener }

func (l farListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return farConn{c}, err
}

type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 1234} }

// Authorization is off here, as it is in a cluster that was just formed with TLS.
func TestOtherMachinesLogInFromTheStart(t *testing.T) {
	_, near := startCluster(t, 1, Config{OthersLogIn: true})
	dial(t, near[0]).request(kmsg.NewPtrMetadataRequest(), 9)

	f, far := startClusterOn(t, 1, Config{OthersLogIn: true}, func(l net.Listener) net.Listener {
		return farListener{l}
	})
	stranger := dial(t, far[0])
	stranger.send(kmsg.NewPtrMetadataRequest(), 9)
	stranger.closed()
	user(t, f, "anna", password)
	a := authenticator{rawClient: dial(t, far[0])}
	a.login("anna", password)
	a.request(kmsg.NewPtrMetadataRequest(), 9)
}
