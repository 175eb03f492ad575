package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/keyring"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/certs"
)

// KafkaListener is a further port for Kafka clients. Those that come by it are given the addresses that the brokers advertise
// for the listener of that name, so that a cluster can be reached from several networks.
type KafkaListener struct {
	Name       string
	Address    string // host:port
	Advertised string // host:port; "" is derived, as for the others
	// TLS is off, optional or required; "": as the cluster has it.
	TLS string
	// Certificate is a PEM file with a certificate and its key, for a name that the cluster's own does not have. It is read
	// again when it changes.
	Certificate string
}

const (
	tlsOff      = "off"
	tlsOptional = string(keyring.Optional)
	tlsRequired = string(keyring.Required)
)

// kafkaListeners reads NAME://HOST:PORT?tls=...&advertised=...&certificate=..., separated by commas.
func kafkaListeners(c *Config, v string) error {
	c.Listeners = nil
	for part := range strings.SplitSeq(v, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		l, err := parseListener(part)
		if err != nil {
			return fmt.Errorf("%q: %w", part, err)
		}
		if slices.ContainsFunc(c.Listeners, func(other KafkaListener) bool { return other.Name == l.Name }) {
			return fmt.Errorf("the name %s is given twice", l.Name)
		}
		c.Listeners = append(c.Listeners, l)
	}
	return nil
}

func parseListener(text string) (KafkaListener, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme == "" || u.Host == "" || u.Path != "" {
		return KafkaListener{}, fmt.Errorf("expected NAME://HOST:PORT, such as internet://0.0.0.0:9094?tls=required")
	}
	l := KafkaListener{Name: u.Scheme}
	if l.Address, err = parseListen(u.Host); err != nil {
		return l, err
	}
	for key, values := range u.Query() {
		value := values[len(values)-1]
		switch key {
		case "tls":
			if value != tlsOff && value != tlsOptional && value != tlsRequired {
				return l, fmt.Errorf("tls=%s: expected off, optional or required", value)
			}
			l.TLS = value
		case "advertised":
			if l.Advertised, err = parseAdvertised(value); err != nil {
				return l, fmt.Errorf("advertised=%s: %w", value, err)
			}
		case "certificate":
			l.Certificate = value
		default:
			return l, fmt.Errorf("%s: expected tls, advertised or certificate", key)
		}
	}
	return l, nil
}

// secureListener has a further port speak what its settings ask for.
func (n *Node) secureListener(l KafkaListener, port net.Listener) (net.Listener, error) {
	mode := n.keyring.Mode
	switch l.TLS {
	case tlsOff:
		return port, nil
	case tlsOptional, tlsRequired:
		mode = func() keyring.Mode { return keyring.Mode(l.TLS) }
	}
	config := n.keyring.Server(keyring.ForKafka)
	if l.Certificate != "" {
		own := &certificateFile{name: l.Certificate, warn: func(err error) {
			n.logger.Warn("certificate not read again, the one before is still used", "listener", l.Name, "file", l.Certificate, "reason", err.Error())
		}}
		if _, err := own.get(nil); err != nil {
			return nil, usage("--listeners: certificate of %s: %v", l.Name, err)
		}
		config = own.with(config)
	} else if l.TLS != "" && n.keyring.Mode() == keyring.Plain {
		return nil, usage("--listeners: %s is to speak TLS, and the cluster has no certificates: add certificate=FILE to it, or form the cluster with --secure", l.Name)
	}
	return n.keyring.ListenAs(port, config, mode), nil
}

// serveKafka answers Kafka clients on every port that is for them.
func (n *Node) serveKafka() {
	ctx, cancel := context.WithCancel(n.ctx)
	n.kafkaStop = cancel
	n.followConnectionLimits()
	config := kafka.Config{
		Logger:            n.logger,
		Memory:            n.memory,
		Quotas:            n.quotas,
		Clients:           n.followClients(),
		Schemas:           n.schemas,
		OthersLogIn:       !n.cfg.Insecure,
		Tokens:            n.tokens,
		Denied:            n.denials.Report,
		Overview:          n.groups.Overview,
		LoginMax:          n.cfg.LoginLifetime,
		ConnectionsMax:    math.MaxInt32, // The ports bound them, by settings that may change.
		Started:           n.cfg.startValues(),
		AutoCreateTopics:  n.cfg.AutoCreateTopics,
		DefaultPartitions: n.cfg.DefaultPartitions,
		DefaultReplicas:   n.cfg.DefaultReplicas,
		LogLevel:          n.options.LogLevel,
	}
	backend := forClients{n.data, n.groups, host{n.data, n}, n.shares, n.txns}
	n.serveRelay(ctx, backend, config)
	serve := func(port net.Listener, config kafka.Config) {
		backend := usedBackend{backend, &n.kafkaPort(config.Listener).usedAt}
		n.workers.Go(func() {
			if err := kafka.Serve(ctx, port, backend, config); err != nil && ctx.Err() == nil {
				n.end(fmt.Errorf("serve kafka clients on %s: %w", port.Addr(), err))
			}
		})
	}
	serve(n.ports.broker, config)
	for i, l := range n.cfg.Listeners {
		config.Listener = l.Name
		serve(n.ports.more[i], config)
	}
	n.workers.Go(func() { n.admitKafkaClients(ctx) })
}

// certificateFile is a certificate that somebody else renews.
type certificateFile struct {
	name string
	warn func(error)

	mu      sync.Mutex // guards what follows
	read    time.Time  // the file's time when current was read
	failed  time.Time  // the file's time when it last could not be read, so that one warning is enough
	current *tls.Certificate
}

// get returns the newest certificate that could be read.
func (f *certificateFile) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := os.Stat(f.name)
	if err == nil && info.ModTime().Equal(f.read) && f.current != nil {
		return f.current, nil
	}
	var pair tls.Certificate
	var written time.Time
	if err == nil {
		written = info.ModTime()
		pair, err = certs.ReadPair(f.name)
	}
	// A file that cannot be read is tried again: it may be completed, or made readable, without getting another time.
	switch {
	case err == nil:
		f.current, f.read = &pair, written
	case f.current == nil:
		return nil, err
	case written.IsZero() || !written.Equal(f.failed):
		f.failed = written
		f.warn(err)
	}
	return f.current, nil
}

// with shows this certificate instead of the cluster's. Certificates of clients are judged by the cluster's CA, where it has one.
func (f *certificateFile) with(cluster *tls.Config) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			own := &tls.Config{MinVersion: tls.VersionTLS12}
			if base, err := cluster.GetConfigForClient(hello); err == nil {
				own = base.Clone()
			}
			own.Certificates, own.GetCertificate = nil, f.get
			return own, nil
		},
	}
}

// advertiseMore adds the addresses of the further listeners.
func advertiseMore(c Config, more []net.Listener, derive func(string, net.Listener) string, endpoints *metadata.Endpoints) {
	if len(more) > 0 {
		endpoints.Listeners = map[string]string{}
	}
	for i, l := range c.Listeners {
		endpoints.Listeners[l.Name] = derive(l.Advertised, more[i])
	}
}
