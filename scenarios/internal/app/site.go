package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/ister-mq/ister/internal/clientauth"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
	"github.com/ister-mq/ister/setups"
)

const loopback = "127.0.0.1"

// site is what the run sets up for the program's processes, before the first of them starts.
type site struct {
	layout
	dir string // of the program's logs
	// tools is the cluster for the user's commands, such as the output command. It is a proxy of its own, so that no
	// fault hits them and nothing that they do counts as the program's.
	tools     *intercept.Proxy
	toolsAddr string

	guard      *clientauth.Guard
	ports      setups.Ports
	portsOf    map[*service][]int // the {{port}} of each copy
	containers *containers        // nil if there are none
	fixed      []net.Listener     // of Deployment.Listen
	// hadStranger is set by a connection to those whose owner was not found.
	hadStranger atomic.Bool

	firstCommits sync.Once // are awaited before the first fault among services

	cancel context.CancelFunc
	tasks  sync.WaitGroup
}

// openSite fails with a *DependencyError where this machine lacks something, such as a free port or a Docker engine.
func (a *App) openSite(ctx context.Context) (err error) {
	defer func() {
		if _, isProgram := errors.AsType[*ProgramError](err); err != nil && !isProgram {
			err = &DependencyError{err}
		}
	}()
	s := &a.site
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.cancel, s.dir, s.portsOf = cancel, filepath.Dir(a.scratch), map[*service][]int{}
	if s.layout, err = a.config.layout(); err != nil {
		return err
	}
	for _, service := range s.services {
		if s.portsOf[service], err = s.ports.Take(service.copies); err != nil {
			return err
		}
	}
	if err := s.openTools(a.host); err != nil {
		return err
	}
	hosts := []string{a.config.listenHost()}
	if s.hasContainers() {
		if err := a.openContainers(ctx, life); err != nil {
			return err
		}
		hosts = append(hosts, s.containers.host)
	}
	if s.guard, err = clientauth.New(a.config.security(), s.settingsDir(), hosts...); err != nil {
		return err
	}
	return a.listen(ctx)
}

func (s *site) openTools(host Host) (err error) {
	s.tools, err = intercept.New(intercept.Config{Bootstrap: host.Bootstrap, Login: host.Login})
	if err != nil {
		return fmt.Errorf("start the proxy of the output command: %w", err)
	}
	endpoint, err := s.tools.Open("the output command", nil)
	if err != nil {
		return err
	}
	s.toolsAddr = endpoint.Addr()
	return nil
}

// settingsDir has the certificates and the properties files.
func (s *site) settingsDir() string { return filepath.Join(s.dir, "client") }

// access says how the copies of a service reach their endpoints.
func (s *site) access(of *service) intercept.Access {
	if s.isContainer(of) {
		return intercept.Access{Guard: s.guard, Bind: s.containers.bind, Host: s.containers.host}
	}
	return intercept.Access{Guard: s.guard}
}

// serve handles the connections of a listener until ctx ends.
func (s *site) serve(ctx context.Context, listener net.Listener, handle func(context.Context, net.Conn)) {
	s.tasks.Go(func() { clientauth.Serve(ctx, listener, func(conn net.Conn) { handle(ctx, conn) }) })
}

// close comes after the copies have ended.
func (s *site) close() error {
	if s.cancel == nil {
		return nil
	}
	s.cancel()
	for _, listener := range s.fixed {
		_ = listener.Close() // Unless the start has failed, it is closed already.
	}
	s.tasks.Wait()
	if s.tools != nil {
		s.tools.Close()
	}
	defer s.ports.Close()
	if s.containers != nil {
		return s.containers.close()
	}
	return nil
}
