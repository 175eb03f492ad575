package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/ister-mq/ister/internal/clientauth"
	"github.com/ister-mq/ister/scenarios/internal/children"
)

// desktopHost is where the containers of an engine in a virtual machine reach this machine's loopback interface.
const desktopHost = "host.docker.internal"

// containers is what the program has in a Docker engine.
type containers struct {
	project   *children.Project
	templates map[*service]children.Template
	network   string
	// The runner listens at bind, which containers know as host.
	bind, host string
	serve      func(net.Listener, func(context.Context, net.Conn))
	logs       []*copyLog // of Compose, and of the supporting services

	mu     sync.Mutex
	relays map[string]string // guarded by mu: addresses for containers, by port on the loopback interface
}

// openContainers prepares the templates of the services, and starts those that support them.
func (a *App) openContainers(ctx, life context.Context) (err error) {
	s := &a.site
	project, err := children.NewProject(ctx, a.host.Dir)
	if err != nil {
		return err
	}
	c := &containers{
		project: project, templates: map[*service]children.Template{}, relays: map[string]string{},
		bind: loopback, host: desktopHost,
		serve: func(listener net.Listener, handle func(context.Context, net.Conn)) { s.serve(life, listener, handle) },
	}
	s.containers = c
	var gateway netip.Addr
	if c.network, gateway, err = project.NewNetwork(ctx); err != nil {
		return err
	}
	if probe, err := net.Listen("tcp", net.JoinHostPort(gateway.String(), "0")); err == nil {
		_ = probe.Close() // The bridge is on this machine.
		c.bind, c.host = gateway.String(), gateway.String()
	}
	if err := os.Chmod(a.scratch, 0o777); err != nil { // A container has any user. The directory above stays closed.
		return err
	}
	if s.compose != nil {
		return a.openCompose(ctx, life)
	}
	for _, service := range s.services {
		if service.image != "" && err == nil {
			c.templates[service], err = project.Image(ctx, service.image)
		}
	}
	return err
}

func (a *App) openCompose(ctx, life context.Context) error {
	c, file := a.site.containers, a.site.compose
	var names []string
	for _, s := range a.site.services {
		names = append(names, s.name)
	}
	for _, s := range file.supporting {
		names = append(names, s.name)
	}
	if len(file.replaced) > 0 {
		a.host.Say("the test's cluster takes the place of " + listed(file.replaced))
	}
	if len(file.leftOut) > 0 {
		a.host.Say("not started, since only tested services reach the cluster: " + listed(file.leftOut))
	}
	if err := a.runCompose(ctx, append([]string{"up", "--no-start", "--no-deps", "--build"}, names...)); err != nil {
		return err
	}
	for _, s := range a.site.services {
		t, err := c.project.Service(ctx, s.name)
		if err != nil {
			return err
		}
		t.Entrypoint, t.Command, t.Env = file.redirect(t.Entrypoint), file.redirect(t.Command), file.redirect(t.Env)
		c.templates[s] = t
	}
	for _, s := range file.supporting {
		if err := a.startSupporting(ctx, life, s); err != nil {
			return err
		}
	}
	return nil
}

func (a *App) newContainerLog(name, file string) (*copyLog, error) {
	log, err := newCopyLog(name, filepath.Join(a.site.dir, file))
	if err == nil {
		a.site.containers.logs = append(a.site.containers.logs, log)
	}
	return log, err
}

// runCompose runs the plugin of the docker command, or else the older program of its own.
func (a *App) runCompose(ctx context.Context, arguments []string) error {
	project, command := a.site.containers.project, []string{"docker", "compose"}
	if exec.CommandContext(ctx, "docker", "compose", "version").Run() != nil {
		command = []string{"docker-compose"}
	}
	log, err := a.newContainerLog("Compose", "compose.log")
	if err != nil {
		return err
	}
	own := filepath.Join(a.site.dir, "compose-names.yaml")
	names, err := a.site.compose.override(project.Name())
	if err = errors.Join(err, os.WriteFile(own, names, 0o600)); err != nil {
		return fmt.Errorf("write the names of the run's images: %w", err)
	}
	files := []string{"--file", a.site.compose.path, "--file", own}
	words := slices.Concat(command, []string{"--project-name", project.Name()}, files, arguments)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	output, drained := logWriter(ctx, log)
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = append(os.Environ(), project.Variable()), output, output, drainMax
	child, err := children.Start(a.host.Dir, "Compose", cmd)
	if err == nil {
		err = cmd.Wait()
		child.End(0)
	}
	drained()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("neither `docker compose` nor docker-compose is installed, and a Compose file needs one")
	case err != nil && ctx.Err() == nil:
		return &ProgramError{message: fmt.Sprintf("Compose cannot create the services (%v).\n%s", err, log.ending())}
	}
	return err
}

// logWriter returns a writer to a log. drained ends it, and returns when all is in the log.
func logWriter(ctx context.Context, log *copyLog) (w io.Writer, drained func()) {
	pipe, end := io.Pipe()
	var draining sync.WaitGroup
	draining.Go(func() { log.drain(ctx, pipe) })
	return end, func() {
		_ = end.Close() // It never fails.
		draining.Wait()
	}
}

// startSupporting starts a service that is not tested, such as a database, and waits until it is healthy or, if it is a
// job, has completed. If it fails later, the run ends without a verdict: the program is not to blame.
func (a *App) startSupporting(ctx, life context.Context, s *composeService) error {
	project := a.site.containers.project
	t, err := project.Service(ctx, s.name)
	if err != nil {
		return err
	}
	log, err := a.newContainerLog(s.name, s.name+".service.log")
	if err != nil {
		return err
	}
	output, drained := logWriter(life, log)
	container, err := project.StartService(life, t, output)
	if err != nil {
		drained()
		return fmt.Errorf("start the service %s: %w", s.name, err)
	}
	ended := make(chan error, 1)
	a.site.tasks.Go(func() {
		status, err := container.Wait()
		drained()
		if err == nil && status != 0 {
			err = fmt.Errorf("the service %s has exited with status %d.\n%s", s.name, status, log.ending())
			a.fail(err)
		}
		ended <- err
	})
	if !s.isJob {
		if err := container.AwaitHealthy(ctx); err != nil {
			return fmt.Errorf("wait for the service %s: %w.\n%s", s.name, err, log.ending())
		}
		return nil
	}
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

var loopbackAddress = regexp.MustCompile(`\b(?:127\.0\.0\.1|localhost):(\d+)`)

// reachable replaces each address on the loopback interface by one that leads there from a container.
func (c *containers) reachable(value string) (_ string, failure error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value = loopbackAddress.ReplaceAllStringFunc(value, func(address string) string {
		_, port, _ := strings.Cut(address, ":")
		if c.host == desktopHost {
			return net.JoinHostPort(c.host, port)
		}
		if c.relays[port] == "" {
			listener, err := net.Listen("tcp", net.JoinHostPort(c.bind, "0"))
			if err != nil {
				failure = fmt.Errorf("open a port that leads a container to %s: %w", address, err)
				return address
			}
			c.relays[port] = listener.Addr().String()
			c.serve(listener, func(ctx context.Context, conn net.Conn) { clientauth.Relay(ctx, conn, address) })
		}
		return c.relays[port]
	})
	return value, failure
}

// executeContainer is execute for a service that runs in containers. Each start is a new one, as in Kubernetes.
func (r *replica) executeContainer(ctx context.Context, p *process, grants []grant) (exit string, err error) {
	a, values := r.app, valuesOf(grants)
	c := a.site.containers
	t := c.templates[r.service]
	if len(r.service.command) > 0 {
		t.Command = r.service.command
	}
	at := children.Placement{Network: c.network, Alias: r.service.name, Shared: []string{a.scratch, a.site.settingsDir()}}
	if a.takesPort(r.service) || slices.Contains(placeholdersIn(slices.Concat(t.Command, t.Env)), "port") {
		at.Port = r.port
	}
	if host := a.config.listenHost(); isLoopbackName(host) {
		at.Network = "host"
	} else if host != "" && c.host == desktopHost {
		at.Hosts = []string{host + ":host-gateway"}
	} else if host != "" {
		at.Hosts = []string{host + ":" + c.host}
	}
	t.Entrypoint, t.Command = expandAll(t.Entrypoint, values), expandAll(t.Command, values)
	// Environ keeps the last value of each name.
	t.Env = (&exec.Cmd{Env: append(expandAll(t.Env, values), a.variablesOf(grants, values, r.service.env)...)}).Environ()
	output, drained := logWriter(ctx, r.log)
	r.log.note("starting a container")
	p.container, err = c.project.Start(ctx, t, at, output)
	close(p.started)
	status := 0
	if err == nil {
		status, err = p.container.Wait()
	}
	drained()
	if ctx.Err() != nil {
		return "", nil
	} else if err != nil {
		return "", err
	}
	exit = fmt.Sprint("exit status ", status)
	r.log.note("%s ended: %s", p.container, exit)
	return exit, nil
}

func (c *containers) close() error {
	err := c.project.Remove()
	for _, log := range c.logs {
		err = errors.Join(err, log.close())
	}
	return err
}
