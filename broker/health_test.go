package broker

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups/porttest"
)

// findingsOf are the codes of what health says, except for the finding about a single voter.
func findingsOf(c *testCluster, as client.Options) []string {
	c.t.Helper()
	as.Endpoints = []string{c.nodes[0].config.AdminAddr}
	facts, err := health.Gather(c.context(), as)
	if err != nil {
		c.t.Fatal(err)
	}
	codes := xslices.Map(health.Judge(facts).Findings, func(f health.Finding) string { return f.Code })
	return slices.DeleteFunc(codes, func(code string) bool { return code == "QUORUM_SMALL" })
}

// holdConnections opens connections that have made a request, until the port refuses one.
func holdConnections(c *testCluster) {
	for {
		conn, err := net.Dial("tcp", c.nodes[0].config.BrokerAddr)
		if err != nil {
			return
		}
		c.t.Cleanup(func() { _ = conn.Close() })
		for range 2 { // The first one counts once it is answered.
			if _, err := (&rawkafka.Conn{Conn: conn}).Ask(kmsg.NewPtrApiVersionsRequest()); err != nil {
				return
			}
		}
	}
}

func TestHealthNamesWhatKeepsClientsOut(t *testing.T) {
	t.Parallel()
	type settings = map[string]string
	other := newTestCluster(t, 1).bootstrap()[0]
	web := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(web.Close)
	certificate := filepath.Join(t.TempDir(), "public.pem")
	publicCertificate(t, certificate)
	ports := porttest.Addresses(t, 4)
	dead := ports[0]
	for name, test := range map[string]struct {
		settings settings
		then     func(*testCluster)
		want     string
	}{
		"nothing":          {settings{"listeners": "lan://" + ports[1]}, nil, ""},
		"the disk reserve": {settings{"disk-reserve-bytes": "1000000GiB"}, nil, "DISK_FULL"},
		"max.connections": {
			settings{"connections-max": "8", "connections-per-address-max": "100"}, holdConnections, "CONNECTIONS_FULL",
		},
		"max.connections.per.ip": {settings{"connections-per-address-max": "2"}, holdConnections, "CONNECTIONS_FULL"},
		"a dead port":            {settings{"advertised-broker-addr": dead}, nil, "LISTENER_UNREACHABLE"},
		"another cluster":        {settings{"advertised-broker-addr": other}, nil, "LISTENER_UNREACHABLE"},
		"a web server": {
			settings{"advertised-broker-addr": web.Listener.Addr().String()}, nil, "LISTENER_UNREACHABLE",
		},
		"a further listener": {
			settings{"listeners": "lan://" + ports[2] + "?advertised=" + dead}, nil, "LISTENER_UNREACHABLE",
		},
		"a certificate for another name": {
			settings{"listeners": "public://" + ports[3] + "?tls=required&certificate=" + certificate}, nil,
			"LISTENER_CERTIFICATE",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := (&testCluster{t: t}).form(1, test.settings)
			if test.then != nil {
				test.then(c)
			}
			want := slices.DeleteFunc([]string{test.want}, func(code string) bool { return code == "" })
			if got := findingsOf(c, client.Options{}); !slices.Equal(got, want) {
				t.Errorf("got %v, expected %v", got, want)
			}
		})
	}
}

func TestHealthThroughTheAdminPortAloneIsNoAlarm(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	adminOnly := client.Options{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != c.nodes[0].config.AdminAddr {
			return nil, io.ErrClosedPipe
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	if got := findingsOf(c, adminOnly); !slices.Equal(got, []string{"LISTENER_NOT_REACHED_FROM_HERE"}) {
		t.Errorf("got %v", got)
	}
}

func TestHealthReachesASecuredClusterWithoutALogin(t *testing.T) {
	t.Parallel()
	c, _ := secureCluster(t, 1)
	root := c.firstAdmin(c.nodes[0])
	token, err := root.Access.CreateToken(c.context(), &adminv1.CreateTokenRequest{})
	c.mustNot(err)
	as := client.Options{Endpoints: []string{c.nodes[0].config.AdminAddr}, TLS: c.tls, Token: token.GetToken()}
	audited := func() int {
		audit, err := root.Access.ListAudit(c.context(), &adminv1.ListAuditRequest{})
		c.mustNot(err)
		return len(audit.GetEntries())
	}
	before := audited()
	if got := findingsOf(c, as); len(got) > 0 {
		t.Errorf("got %v", got)
	}
	if after := audited(); after != before {
		t.Errorf("the audit log went from %d to %d entries", before, after)
	}
}

// delayedConn is a link whose writes take a time that may change.
type delayedConn struct {
	net.Conn
	delay func() time.Duration
}

func (c *delayedConn) Write(b []byte) (int, error) {
	time.Sleep(c.delay())
	return c.Conn.Write(b)
}

func TestHealthNamesABrokerBehindASlowLink(t *testing.T) {
	t.Parallel()
	var slow atomic.Pointer[testNode]
	c := newTestCluster(t, 3)
	for _, n := range c.nodes {
		n.adjust = func(o *Options) {
			o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, address)
				if err != nil {
					return nil, err
				}
				return &delayedConn{conn, func() time.Duration {
					if s := slow.Load(); s != nil && (s == n || address == s.config.RaftAddr) {
						return 250 * time.Millisecond
					}
					return 0
				}}, nil
			}
		}
		n.stop(t)
		n.start(t)
		n.ready(t)
	}
	isNamed := func() bool { return slices.Contains(findingsOf(c, client.Options{}), "BROKER_SLOW") }
	slow.Store(c.nodes[2])
	eventually(t, "the slow broker is named", isNamed)
	slow.Store(nil)
	eventually(t, "the finding ends", func() bool { return !isNamed() })
}
