package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/controlplane"
	"github.com/ister-mq/ister/broker/internal/keyring"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// openKeyring reads the node's certificates, or begins with them, and refuses to let strangers in
// unless that was asked for. Self is the node's advertised raft address.
func openKeyring(fsys vfs.FS, c Config, self string) (*keyring.Keyring, error) {
	config := keyring.Config{FS: fsys, Dir: c.DataDir}
	if c.CAFile != "" {
		authority, err := certs.ReadAuthority(c.CAFile)
		if err != nil {
			return nil, usage("--ca-file: %v", err)
		}
		config.Authority = authority
	}
	if c.JoinTokenFile != "" {
		config.Pin = func() string {
			text, _ := userinput.ReadToken(c.JoinTokenFile) // the plane that asks to join says what is wrong with it
			return metadata.AuthorityOf(text)
		}
	}
	k, err := keyring.Open(config)
	if errors.Is(err, keyring.ErrDamaged) {
		return nil, controlplane.DamagedCertificates(err)
	}
	if err != nil {
		return nil, err
	}
	if c.Secure && k.Mode() == keyring.Plain {
		if k, err = secure(config, c, self); err != nil {
			return nil, err
		}
	}
	return k, checkExposure(c, k.Mode())
}

// secure begins with certificates in a new data directory.
func secure(config keyring.Config, c Config, self string) (*keyring.Keyring, error) {
	member, err := controlplane.IsMember(config.FS, c.DataDir)
	if err != nil {
		return nil, err
	}
	if member {
		return nil, usage("--secure is for new clusters, and data directory %s belongs to one that speaks no TLS: leave --secure out, and change the "+
			"whole cluster while it runs with `ister admin cluster tls`", c.DataDir)
	}
	forms := !c.Join && (len(c.SeedNodes) == 0 || slices.Contains(c.SeedNodes, self))
	config.Found = config.Authority == nil && forms && len(c.SeedNodes) <= 1
	if config.Authority == nil && !config.Found && (forms || c.JoinTokenFile == "") {
		return nil, usage("--secure with other nodes needs a CA that all of them know: make one with `ister certs create-ca ca.pem` and give it " +
			"to each with --ca-file ca.pem, or join with a token (--auto-join --join-token-file)")
	}
	// A node that shows a token gets its certificate from the controller. It may know the CA, as clients do.
	if config.Authority != nil && config.Authority.Key == nil && (forms || c.JoinTokenFile == "") {
		return nil, usage("--ca-file %s has no private key; the nodes sign their certificates with it", c.CAFile)
	}
	config.Secure = true
	return keyring.Open(config)
}

// checkExposure refuses to serve other machines without TLS unless that was asked for.
func checkExposure(c Config, mode keyring.Mode) error {
	if !c.Insecure && mode == keyring.Optional && !isLoopback(c.RaftAddr) {
		return usage("--raft-addr %s lets anybody pose as a broker while TLS is optional: "+
			"add --insecure until `ister admin cluster tls required` is done", c.RaftAddr)
	}
	if c.Insecure || mode != keyring.Plain {
		return nil
	}
	for _, l := range c.addresses() {
		if l.isSecure {
			continue
		}
		if l.address != "" && !isLoopback(l.address) {
			return usage("--%s %s lets other machines connect, and anybody there could read and delete everything: add --secure to have TLS on every port, "+
				"or --insecure where the network keeps strangers out", l.flag, l.address)
		}
	}
	return nil
}

func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback()
}

// securePorts has the ports of clients speak TLS where the cluster does. That of other nodes does
// so by itself.
func (n *Node) securePorts() (err error) {
	n.ports.broker = n.keyring.Listen(n.ports.broker, keyring.ForKafka)
	n.ports.admin = n.keyring.Listen(n.ports.admin, keyring.ForAdmin)
	if n.ports.metrics != nil {
		n.ports.metrics = n.keyring.Listen(n.ports.metrics, keyring.ForAdmin)
	}
	for i, l := range n.ports.gateways {
		if l != nil { // without ALPN, since none of them speaks HTTP/2
			n.ports.gateways[i] = n.keyring.Listen(l, keyring.ForKafka)
		}
	}
	for i, l := range n.cfg.Listeners {
		if n.ports.more[i], err = n.secureListener(l, n.ports.more[i]); err != nil {
			return err
		}
	}
	return nil
}

// dialAdmin connects to the admin port of another node, with TLS where the cluster speaks it. Then
// HTTP/2 is agreed upon, which is what the forwarder speaks without TLS, too.
func (n *Node) dialAdmin(ctx context.Context, network, address string) (net.Conn, error) {
	dial := n.options.Dial
	if dial == nil {
		dial = (&net.Dialer{Timeout: time.Second}).DialContext
	}
	c, err := dial(ctx, network, address)
	config, isOptional := n.keyring.Client(false)
	if err != nil || config == nil {
		return c, err
	}
	config.NextProtos = []string{"h2"}
	secure := tls.Client(c, config)
	if err = secure.HandshakeContext(ctx); err == nil {
		return secure, nil
	}
	_ = c.Close()
	if isOptional {
		return dial(ctx, network, address)
	}
	return nil, &net.OpError{Op: "dial", Net: network, Addr: c.RemoteAddr(), Err: fmt.Errorf("TLS handshake: %w", err)}
}

// plainClients counts the connections of clients that speak no TLS.
func (n *Node) plainClients() int {
	count := 0
	for _, l := range n.limited {
		if l.name != raftListener {
			count += l.plain()
		}
	}
	return count
}

const (
	// plainGrace is how long connections of nodes and of the admin API go on without TLS once it is required. One that ended at once
	// would take the answers of its requests along, and nobody would know whether they were done.
	plainGrace = 5 * time.Second
	// Nodes with neighbouring ids end theirs plainApart after each other. A controller that loses its connections to all
	// voters at the same moment may lose its role, too.
	plainApart = 2 * time.Second
	plainSlots = 5
)

// plainEnd is where a node is on its way from optional TLS to required.
type plainEnd struct {
	mode  keyring.Mode // at the last look
	grace time.Time    // when what is left without TLS ends; zero: nothing is
}

// closePlain ends the connections from before TLS was required.
func (n *Node) closePlain(end *plainEnd, now time.Time) {
	before := end.mode
	end.mode = n.keyring.Mode()
	if end.mode != keyring.Required {
		end.grace = time.Time{}
		return
	}
	if before != keyring.Required {
		self, _ := n.control.Self()
		end.grace = now.Add(plainGrace + time.Duration(self%plainSlots)*plainApart)
		n.closePlainOf(true)
		n.logger.Info("TLS is required from now on, other connections are closed")
	}
	if end.grace.IsZero() {
		return
	}
	n.endpoint.DropIdle() // further calls use TLS
	if !now.Before(end.grace) && n.closePlainOf(false) == 0 {
		end.grace = time.Time{}
	}
}

// closePlainOf closes connections of Kafka and MQTT clients, who repeat by themselves what was not answered, or all others. It returns how
// many are left, since their requests are being answered.
func (n *Node) closePlainOf(clients bool) (left int) {
	for _, l := range n.limited {
		if (strings.HasPrefix(l.name, kafkaListener) || l.name == portMQTT.name()) == clients {
			l.closePlain()
			left += l.plain()
		}
	}
	return left
}

// lastWithoutTLS has a connection without TLS end with its next answer, once TLS is required.
func (n *Node) lastWithoutTLS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil && n.keyring.Mode() == keyring.Required {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// countCertificates sets the metrics of TLS.
func (n *Node) countCertificates() {
	n.metrics.PlainClients.Set(float64(n.plainClients()))
	own, trusted := n.keyring.Certificate(), n.keyring.Trusted()
	if own == nil || len(trusted) == 0 {
		return
	}
	n.metrics.Certificates.WithLabelValues("node").Set(time.Until(own.NotAfter).Seconds())
	n.metrics.Certificates.WithLabelValues("ca").Set(time.Until(trusted[0].NotAfter).Seconds())
}
