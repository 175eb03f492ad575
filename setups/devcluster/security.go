package devcluster

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"

	"github.com/ister-mq/ister/internal/clientauth"
)

// refusalsMax bounds the distinct reasons that are reported.
const refusalsMax = 20

// security is TLS and SASL in front of the brokers, which themselves stay open on other ports.
type security struct {
	guard    *clientauth.Guard
	settings []clientauth.Setting // none in plaintext
	cancel   context.CancelFunc
	serving  sync.WaitGroup

	mu   sync.Mutex
	told map[string]bool // guarded by mu
}

// Guard has the settings that clients need.
func (c *Cluster) Guard() *clientauth.Guard { return c.security.guard }

// Settings lists what a client must be told beside the addresses: nothing in plaintext.
func (c *Cluster) Settings() []clientauth.Setting { return c.security.settings }

// secure makes the credentials. If the options ask for any, it puts the guard between each broker and its proxy.
func (c *Cluster) secure() (err error) {
	s := &c.security
	if s.guard, err = clientauth.New(c.options.Security, filepath.Join(c.dir, "client")); err != nil {
		return err
	}
	if !c.options.Security.IsSecured() {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel, s.told = cancel, map[string]bool{}
	var addresses []string
	for _, m := range c.members {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return fmt.Errorf("open a port for TLS and SASL: %w", err)
		}
		m.behindProxy, addresses = listener.Addr().String(), append(addresses, m.place.AdvertisedKafka)
		s.serving.Go(func() { clientauth.Serve(ctx, listener, func(conn net.Conn) { c.admit(ctx, conn, m) }) })
	}
	files, err := s.guard.WriteProperties("", strings.Join(addresses, ","))
	s.settings = append(s.guard.Settings(), files...)
	return err
}

func (c *Cluster) admit(ctx context.Context, conn net.Conn, to *member) {
	admitted, err := c.security.guard.Admit(ctx, conn, c.tellOnce)
	if err != nil {
		_ = conn.Close()
		return
	}
	clientauth.Relay(ctx, admitted, to.place.Kafka)
}

func (c *Cluster) tellOnce(refusal clientauth.Refusal) {
	s := &c.security
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.options.Refused != nil && refusal.IsCertain && !s.told[refusal.Why] && len(s.told) < refusalsMax {
		s.told[refusal.Why] = true
		c.options.Refused("a client " + refusal.Why)
	}
}

func (s *security) close() {
	if s.cancel != nil {
		s.cancel()
		s.serving.Wait()
	}
}
