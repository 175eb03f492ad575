package broker

import (
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/keyring"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/certs"
)

// stranger is somebody on the network who knows all that there is to know of the first node, and says
// that it is another member. Ring is what it has of certificates.
func (c *testCluster) stranger(ring *keyring.Keyring) *peer.Endpoint {
	c.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	e := peer.New(peer.Config{Listener: l, Keyring: ring, Logger: slog.New(slog.DiscardHandler)})
	c.t.Cleanup(func() { _ = e.Close() })
	e.SetIdentity(peer.Identity{Cluster: c.nodes[0].broker.Image().Cluster, Node: 77, Incarnation: "forged", Epoch: 1 << 40})
	return e
}

// lie tells the first node that it was removed, which would end it for ever.
func (c *testCluster) lie(e *peer.Endpoint) error {
	im := c.nodes[0].broker.Image()
	victim := im.Nodes[1]
	return e.Call(c.context(), peer.Target{Address: victim.Endpoints.Raft}, "removed",
		map[string]any{"cluster": im.Cluster, "node": victim.ID, "incarnation": victim.Incarnation}, nil)
}

// TestStrangersReachNothingOnTheNodePort: whoever could connect took a node's place, ended nodes for ever
// and deleted topics. A client's certificate is of the same CA.
func TestStrangersReachNothingOnTheNodePort(t *testing.T) {
	t.Parallel()
	c, caFile := secureCluster(t, 1)
	c.topics(1)
	ca, err := certs.ReadAuthority(caFile)
	if err != nil {
		t.Fatal(err)
	}
	key, err := certs.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	client, err := ca.Issue(certs.Request{Identity: certs.Identity{Role: certs.RoleClient, Name: "mallory"}, Key: key.Public(), Valid: time.Hour}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	own, err := certs.Encode(key, client)
	if err != nil {
		t.Fatal(err)
	}
	bare, err := certs.Encode(key)
	if err != nil {
		t.Fatal(err)
	}
	trusted, err := certs.Encode(nil, ca.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	for name, shown := range map[string][]byte{"without a certificate": bare, "with a client's certificate": own} {
		dir := t.TempDir()
		if err := os.Mkdir(filepath.Join(dir, keyring.DirName), 0o700); err != nil {
			t.Fatal(err)
		}
		for file, text := range map[string][]byte{"node.pem": shown, "ca.crt": trusted, "mode": []byte("required")} {
			if err := os.WriteFile(filepath.Join(dir, keyring.DirName, file), text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		ring, err := keyring.Open(keyring.Config{FS: vfs.OS{}, Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		e := c.stranger(ring)
		to := peer.Target{Address: c.nodes[0].config.RaftAddr}
		if err := c.lie(e); !refusal.Is(err, refusal.CertificateRefused) {
			t.Errorf("%s: a node was told that it was removed: %v", name, err)
		}
		command, err := metadata.EncodeCommand(&metadata.CreateNamespace{Name: "mine"})
		if err != nil {
			t.Fatal(err)
		}
		if err := e.Call(c.context(), to, "propose", map[string]any{"command": json.RawMessage(command)}, nil); !refusal.Is(err, refusal.CertificateRefused) {
			t.Errorf("%s: a change was proposed: %v", name, err)
		}
		if _, err := e.Raft().Dial(to, 20*time.Second); !refusal.Is(err, refusal.CertificateRefused) {
			t.Errorf("%s: raft was reached: %v", name, err)
		}
	}
	if r, err := c.admin.Topics.ListTopics(c.context(), &adminv1.ListTopicsRequest{}); err != nil || len(r.Topics) == 0 {
		t.Errorf("the node does not serve any more: %v", err)
	}
}

// TestRemovalIsNotBelievedOfAnybody: also without TLS one message does not end a node.
func TestRemovalIsNotBelievedOfAnybody(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	if err := c.lie(c.stranger(nil)); !refusal.Is(err, refusal.NodeStateConflict) {
		t.Errorf("a node believed that it was removed: %v", err)
	}
	c.nodes[0].ready(t)
}

// Connections from before TLS was required stay open for some seconds. On them a caller is still who it says it is,
// and everybody on the network can read along.
func TestTheKeyOfTheCATravelsByTLSOnly(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_OPTIONAL})
	im, e := c.nodes[0].broker.Image(), c.stranger(nil)
	e.SetIdentity(peer.Identity{Cluster: im.Cluster, Node: 1, Incarnation: im.Nodes[1].Incarnation})
	to := peer.Target{Address: c.nodes[0].config.RaftAddr}
	if err := e.Call(c.context(), to, "controller", nil, nil); err != nil { // The connection is kept.
		t.Fatal(err)
	}
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_REQUIRED})
	eventually(t, "the node requires TLS", func() bool {
		mode, _ := os.ReadFile(filepath.Join(c.nodes[0].config.DataDir, keyring.DirName, "mode"))
		return strings.TrimSpace(string(mode)) == string(keyring.Required)
	})
	var key []byte
	eventually(t, "the node has decided", func() bool {
		return !refusal.Is(e.Call(c.context(), to, "ca-key", nil, &key), refusal.NodeNotReady)
	})
	if len(key) > 0 {
		t.Error("a caller without TLS was given the key of the CA")
	}
}
