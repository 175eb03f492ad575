package broker

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/setups/porttest"
)

// secureCluster forms a cluster whose nodes share a CA, and gives that CA's file.
func secureCluster(t *testing.T, n int) (*testCluster, string) {
	t.Helper()
	authority, err := certs.NewAuthority(time.Now(), certs.AuthorityValid)
	if err != nil {
		t.Fatal(err)
	}
	text, err := certs.Encode(authority.Key, authority.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	c := &testCluster{t: t}
	if c.tls, err = certs.ClientConfig(file, ""); err != nil {
		t.Fatal(err)
	}
	return c.form(n, map[string]string{"secure": "true", "ca-file": file}), file
}

// firstAdmin creates the admin root, which switches authorization on. It returns root's client of one node.
func (c *testCluster) firstAdmin(node *testNode) *client.Client {
	c.t.Helper()
	const password = "a password of root"
	_, err := c.admin.Access.CreateUser(c.context(),
		&adminv1.CreateUserRequest{Name: "root", Password: password, Roles: []string{"admin"}})
	c.mustNot(err)
	eventually(c.t, "authorization is on", func() bool { return node.broker.Image().Access.Enabled })
	root, err := client.New(client.Options{
		Endpoints: []string{node.config.AdminAddr}, TLS: c.tls, User: "root", Password: password,
	})
	c.mustNot(err)
	c.t.Cleanup(root.Close)
	return root
}

// TestSecureClusterScales has a node join with nothing but a token, serve, and be removed. What is
// left of it must not be good for anything.
func TestSecureClusterScales(t *testing.T) {
	t.Parallel()
	c, _ := secureCluster(t, 3)
	load := c.startLoad(c.topics(4))
	token := c.joinToken(&adminv1.CreateJoinTokenRequest{})
	joined := c.joinWith(token.Token, map[string]string{"secure": "true"})
	joined.ready(t)
	id := joined.id()
	load.progress()
	if _, err := c.admin.Cluster.Decommission(c.context(), &adminv1.DecommissionRequest{NodeIds: []int32{id}}); err != nil {
		t.Fatal(err)
	}
	c.gone([]int32{id}, joined)
	c.nodes = c.nodes[:3]
	load.progress()

	c.nodes[1].kill()
	c.nodes[1].config.CAFile, c.nodes[1].config.Secure = "", false // its own directory has all that it needs
	c.nodes[1].start(t)
	c.nodes[1].ready(t)
	load.finish(c)
}

// Clients begin at a name that leads to any broker, such as that of a Kubernetes Service.
func TestCertificatesHaveTheAllowedHosts(t *testing.T) {
	t.Parallel()
	c, _ := secureCluster(t, 3)
	token := c.joinToken(&adminv1.CreateJoinTokenRequest{})
	const name = "ister.apps.svc"
	signedByController := c.joinWith(token.Token, map[string]string{"secure": "true", "allowed-hosts": name})
	signedByController.ready(t)
	signsItself := c.nodes[0]
	signsItself.kill()
	signsItself.config.AllowedHosts = []string{name}
	signsItself.start(t)
	signsItself.ready(t)

	dialer := tls.Dialer{Config: c.tls.Clone()}
	dialer.Config.ServerName = name
	for _, node := range []*testNode{signedByController, signsItself} {
		connection, err := dialer.DialContext(c.context(), "tcp", node.config.BrokerAddr)
		if err != nil {
			t.Fatalf("node %d: %v", node.id(), err)
		}
		connection.Close()
	}
}

func TestStrangersAreNotServedWithoutTLS(t *testing.T) {
	t.Parallel()
	c, _ := secureCluster(t, 1)
	ctx, cancel := context.WithTimeout(c.context(), 5*time.Second)
	defer cancel()
	plain, err := kgo.NewClient(kgo.SeedBrokers(c.bootstrap()...))
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	if err := plain.Ping(ctx); err == nil {
		t.Error("a Kafka client without TLS was served")
	}
	if r, err := http.Get("http://" + c.nodes[0].config.AdminAddr + "/ister/node"); err == nil {
		if r.Body.Close(); r.StatusCode == http.StatusOK {
			t.Error("an admin client without TLS was served")
		}
	}
	strange := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{}}}
	if r, err := strange.Get("https://" + c.nodes[0].config.AdminAddr + "/ister/node"); err == nil {
		r.Body.Close()
		t.Error("a client that does not know the CA takes the node for one it trusts")
	}
}

func TestOtherMachinesNeedTLSOrASayingSo(t *testing.T) {
	t.Parallel()
	ports := porttest.Addresses(t, 3)
	for name, c := range map[string]struct {
		settings map[string]string
		want     string
	}{
		"a port for everybody": {map[string]string{"admin-addr": ":0"}, "add --secure to have TLS on every port, or --insecure where the network keeps strangers out"},
		"asked for":            {map[string]string{"admin-addr": ":0", "insecure": "true"}, ""},
		"with TLS":             {map[string]string{"admin-addr": ":0", "secure": "true"}, ""},
		"seeds without a CA":   {map[string]string{"secure": "true", "seed-nodes": ports[2] + ",127.0.0.1:1"}, "ister certs create-ca"},
		"joining without a CA": {map[string]string{"secure": "true", "join": "true"}, "--join-token-file"},
		"no such CA":           {map[string]string{"secure": "true", "ca-file": "/nowhere"}, "no such file"},
	} {
		n := &testNode{config: testConfig(t, t.TempDir(), 1, ports, c.settings)}
		b, err := New(n.config, Options{})
		if err == nil {
			n.broker = b
			n.kill()
		}
		if c.want == "" && err != nil || c.want != "" && (ExitStatus(err) != ExitUsage || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, expected %q", name, err, c.want)
		}
	}
}

func TestOpenClusterRefusesSecureFlag(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.nodes[0].kill()
	c.nodes[0].config.Secure = true
	if _, err := New(c.nodes[0].config, Options{}); ExitStatus(err) != ExitUsage || !strings.Contains(err.Error(), "belongs to one that speaks no TLS") {
		t.Errorf("got %v", err)
	}
}

// trust has the clients of a test take the CAs that a node trusts now.
func (c *testCluster) trust(node *testNode) {
	c.t.Helper()
	var err error
	if c.tls, err = certs.ClientConfig(filepath.Join(node.config.DataDir, "tls", "ca.crt"), ""); err != nil {
		c.t.Fatal(err)
	}
	c.admin.Close()
	c.finish()
}

// change takes a step as soon as every node has followed the one before.
func (c *testCluster) change(r *adminv1.ChangeTlsRequest) *adminv1.Tls {
	c.t.Helper()
	var out *adminv1.Tls
	var last error
	before, err := c.admin.Cluster.GetTls(c.context(), &adminv1.GetTlsRequest{})
	if err != nil {
		c.t.Fatal(err)
	}
	was := fmt.Sprint(before.GetTls().GetMode(), before.GetTls().GetAuthorities())
	eventually(c.t, "every node has followed", func() bool {
		answer, err := c.admin.Cluster.ChangeTls(c.context(), r)
		last, out = err, answer.GetTls()
		if client.IsReason(err, client.ReasonOutcomeUnknown) { // a connection ended with the change: look, as the advice says
			now, err := c.admin.Cluster.GetTls(c.context(), &adminv1.GetTlsRequest{})
			if err != nil || fmt.Sprint(now.GetTls().GetMode(), now.GetTls().GetAuthorities()) == was {
				return false
			}
			last, out = nil, now.GetTls()
		}
		return last == nil || !strings.Contains(last.Error(), "NODE_NOT_READY")
	})
	if last != nil {
		c.t.Fatal(last)
	}
	return out
}

// TestOpenClusterIsClosedUnderLoad changes brokers and clients to TLS, and then the CA, while records are
// written all the time.
func TestOpenClusterIsClosedUnderLoad(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	topics := c.topics(6)
	plain := c.startLoad(topics[:2])
	if _, err := c.admin.Cluster.ChangeTls(c.context(), &adminv1.ChangeTlsRequest{Mode: adminv1.Tls_REQUIRED}); err == nil {
		t.Fatal("TLS was required of nodes without certificates")
	}
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_OPTIONAL})
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_REQUIRED, DryRun: true}) // every node has a certificate
	plain.progress()
	c.trust(c.nodes[0])
	plain.finish(c)

	load := c.startLoad(topics[2:4])
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_REQUIRED})
	load.progress()
	c.nodes[0].kill()
	c.nodes[0].start(t)
	c.nodes[0].ready(t)
	eventually(t, "nobody is served without TLS", func() bool {
		r, err := http.Get("http://" + c.nodes[1].config.AdminAddr + "/ister/node")
		if err == nil {
			r.Body.Close()
		}
		return err != nil || r.StatusCode != http.StatusOK
	})
	load.finish(c)

	before := c.change(&adminv1.ChangeTlsRequest{RotateCa: true}).GetAuthorities()
	c.change(&adminv1.ChangeTlsRequest{RotateCa: true, DryRun: true})
	c.trust(c.nodes[1])
	load = c.startLoad(topics[4:])
	c.change(&adminv1.ChangeTlsRequest{RotateCa: true})
	after := c.change(&adminv1.ChangeTlsRequest{RotateCa: true}).GetAuthorities()
	if len(before) != 2 || len(after) != 1 || after[0].GetSha256() != before[1].GetSha256() {
		t.Errorf("the CAs were %v and are %v", before, after)
	}
	c.nodes[2].kill()
	c.nodes[2].start(t)
	c.nodes[2].ready(t)
	load.finish(c)
}
