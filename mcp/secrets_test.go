package mcp

import (
	"context"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/ister-mq/ister/admin/client"
)

// newWitness is an admin port that notes the last login, and answers every call with an empty response.
func newWitness(t *testing.T) (address string, login *atomic.Value) {
	login = &atomic.Value{}
	login.Store("")
	h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if shown := r.Header.Get("Authorization"); shown != "" {
			login.Store(shown)
		}
		w.Header().Set("Content-Type", "application/proto")
	}))
	t.Cleanup(h.Close)
	return h.Listener.Addr().String(), login
}

func TestTheServerGoesOnWithTheTokenThatReplacesItsFirst(t *testing.T) {
	t.Parallel()
	address, login := newWitness(t)
	file := filepath.Join(t.TempDir(), "token")
	issue := func(signature string) string {
		token := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"RS256"}`)) + ".e30." + signature
		if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
		return token
	}
	issue("first")
	f := &flags{adminAddr: address, given: client.Given{TokenFile: file}}
	config, _, err := f.config(NewCommand())
	if err != nil {
		t.Fatal(err)
	}
	s := newTestServer(t, func(c *Config) { config.RunsDir = c.RunsDir; *c = config })
	c, _ := overPipes(t, s, revisions[1])
	for _, signature := range []string{"first", "second", "third"} {
		token := issue(signature)
		c.ok("topics_list", nil)
		attached, err := s.attachment(t.Context())
		if err != nil || login.Load() != "Bearer "+token || !slices.Contains(attached.env, client.TokenVariable+"="+token) {
			t.Errorf("the %s token: the cluster got %s, and a run %v, %v", signature, login.Load(), attached, err)
		}
	}
}

func TestTheTokenLeavesUnencryptedOnlyForHTTPAddresses(t *testing.T) {
	t.Parallel()
	for endpoint, isSent := range map[string]bool{"b.invalid:1": false, "http://b.invalid:1": true, "localhost:1": true} {
		address, login := newWitness(t)
		s := newTestServer(t, func(c *Config) {
			c.Endpoints, c.Token = []string{endpoint}, "t"
			c.given.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, address)
			}
		})
		c, _ := overPipes(t, s, revisions[1])
		if out := c.call("topics_list", nil); out.isError == isSent || (login.Load() != "") != isSent {
			t.Errorf("%s: the cluster got %q, and the tool said %v", endpoint, login.Load(), out.body)
		}
		if listed := s.withScheme("c.invalid:1"); strings.HasPrefix(listed, "http://") != strings.HasPrefix(endpoint, "http://") {
			t.Errorf("%s: a run is told of %s", endpoint, listed)
		}
	}
}

func TestRecordsToolsLogInWhileAuthorizationIsOff(t *testing.T) {
	t.Parallel()
	cluster := newWithKafka(t, false, kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-256", "ister-admin-1", "secret"))
	s := newTestServer(t, func(c *Config) { c.Endpoints, c.Token = []string{cluster.url}, "ister-admin-1-secret" })
	c, _ := overPipes(t, s, revisions[1])
	c.ok(firstNext(c.ok(recordsWriteName, map[string]any{"name": "orders", "values": []string{"a"}})))
}

func TestAPlaceholderIsNoBearerToken(t *testing.T) {
	for _, token := range []string{"${ISTER_MCP_TOKEN}", "${env:ISTER_MCP_TOKEN}", "$ISTER_MCP_TOKEN", "%ISTER_MCP_TOKEN%"} {
		t.Setenv(TokenVariable, token)
		ended, cancel := context.WithCancel(t.Context())
		cancel() // A server that starts all the same ends at once.
		command := NewCommand()
		command.SetErr(io.Discard)
		command.SetArgs([]string{"--http", "127.0.0.1:0", "--runs-dir", t.TempDir(), "--admin-addr", "127.0.0.1:1"})
		if err := command.ExecuteContext(ended); err == nil || !strings.Contains(err.Error(), "placeholder") {
			t.Errorf("%s: got %v", token, err)
		}
	}
}

func TestOtherMachinesAreServedOnlyAtAnAddressThatSaysHTTP(t *testing.T) {
	t.Parallel()
	for address, isLocal := range map[string]bool{
		"127.0.0.1:1": true, "localhost:1": true, "[::1]:1": true,
		"0.0.0.0:1": false, "[::]:1": false, "192.0.2.1:1": false, "named.invalid:1": false,
	} {
		if _, err := listenAddress(address); (err == nil) != isLocal {
			t.Errorf("%s: got %v", address, err)
		}
		if got, err := listenAddress("http://" + address); err != nil || got != address {
			t.Errorf("http://%s: got %s, %v", address, got, err)
		}
	}
}
