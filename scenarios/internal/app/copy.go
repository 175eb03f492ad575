package app

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/children"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

const (
	// A copy that exits without having done any work is restarted later each time.
	restartFirst, restartLast = 100 * time.Millisecond, 2 * time.Second
	// stopGrace is how long a copy has after SIGTERM.
	stopGrace = 10 * time.Second
	// freezeMax bounds the wait for a thread that is stuck in the kernel, and does nothing either.
	freezeMax = 2 * time.Second
	// Ending a dead process's sessions may take expireMax, or lastExpireMax at the end of the run.
	expireMax, lastExpireMax = 10 * time.Second, 2 * time.Second
	drainMax                 = time.Second
)

// startCopies starts the processes, which are restarted until life ends.
func (a *App) startCopies(life context.Context) (err error) {
	for _, s := range a.site.services {
		for i, port := range a.site.portsOf[s] {
			r := &replica{app: a, service: s, number: i + 1, name: fmt.Sprint(s.name, " ", i+1), port: port}
			path := filepath.Join(a.host.Dir, "apps", a.config.Name, r.fileName()+".log")
			if r.log, err = newCopyLog(r.name, path); err != nil {
				return err
			}
			r.log.secrets = a.dependencies.secrets
			a.copies = append(a.copies, r)
		}
	}
	a.serveFixed(life)
	for _, r := range a.copies {
		a.workers.Go(func() { a.fail(r.supervise(life)) })
	}
	return nil
}

// replica is one copy of the program: a series of processes with one number and one log.
type replica struct {
	app     *App
	service *service
	number  int // within the service
	port    int // its {{port}}
	name    string
	log     *copyLog

	mu       sync.Mutex
	current  *process // guarded by mu; nil between two processes
	previous *process // guarded by mu: the last that has ended
	retired  bool     // guarded by mu: no further process is started
	futile   int      // guarded by mu: exits in a row, by itself, without any work done
	lastExit string   // guarded by mu: of the last process that exited by itself
}

func (r *replica) fileName() string { return fmt.Sprint(r.service.name, "-", r.number) }

// process is one start of a copy. It implements intercept.Process.
type process struct {
	name      string
	log       *copyLog
	endpoint  *intercept.Endpoint
	started   chan struct{} // closed once child or container is set, or the start has failed
	child     *children.Child
	container *children.Container
	// intended is set before the runner ends it; graceUntil, in Unix nanoseconds, if it asks with SIGTERM.
	intended   atomic.Bool
	graceUntil atomic.Int64
	dead       chan struct{}           // closed when it and its descendants have ended
	expired    chan struct{}           // closed when its sessions have ended too
	left       bool                    // it left its group itself; set before dead is closed
	absence    atomic.Pointer[absence] // from its group, as last seen
}

func (p *process) hasStarted() bool {
	select {
	case <-p.started:
		return true
	default:
		return false
	}
}

// signal fails only where a Docker engine refuses it.
func (p *process) signal(signal syscall.Signal) error {
	<-p.started
	if p.container != nil {
		return p.container.Signal(signal)
	}
	if p.child != nil {
		p.child.Signal(signal)
	}
	return nil
}

// Kill implements intercept.Process.
func (p *process) Kill() error {
	p.intended.Store(true)
	p.log.note("SIGKILL")
	if err := p.signal(syscall.SIGKILL); err != nil {
		return fmt.Errorf("kill %s: %w", withoutProcess(p.name), err)
	}
	<-p.dead
	return nil
}

// Freeze implements intercept.Process.
func (p *process) Freeze() error {
	if runtime.GOOS == "windows" {
		return fmt.Errorf("freeze %s: Windows has no SIGSTOP; leave this fault out", withoutProcess(p.name))
	}
	p.log.note("SIGSTOP")
	if err := p.signal(platform.SIGSTOP); err != nil {
		return fmt.Errorf("freeze %s: %w", withoutProcess(p.name), err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), freezeMax)
	defer cancel()
	for p.child != nil && !p.child.Stopped() && sleep.For(ctx, lookEvery) == nil {
		p.child.Signal(platform.SIGSTOP) // It may have forked meanwhile.
	}
	return nil
}

// Thaw implements intercept.Process.
func (p *process) Thaw() error {
	p.log.note("SIGCONT")
	return p.signal(platform.SIGCONT)
}

// stop sends SIGTERM, and SIGKILL after the grace period. It returns when the process's sessions have ended.
func (p *process) stop(ctx context.Context) error {
	p.graceUntil.Store(time.Now().Add(stopGrace).UnixNano())
	p.intended.Store(true)
	p.log.note("SIGTERM")
	if err := p.signal(syscall.SIGTERM); err != nil {
		return fmt.Errorf("stop %s: %w", withoutProcess(p.name), err)
	}
	kill := time.AfterFunc(stopGrace, func() { _ = p.signal(syscall.SIGKILL) }) // The wait below has its bound.
	defer kill.Stop()
	select {
	case <-p.expired:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *replica) process() *process {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current
}

// recent is the process that runs and the one before it, as far as there are any.
func (r *replica) recent() []*process {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc([]*process{r.current, r.previous}, func(p *process) bool { return p == nil })
}

// retire prevents restarts, and returns the process that runs, or nil.
func (r *replica) retire() *process {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retired = true
	return r.current
}

// isStopped reports that the copies have been stopped for good.
func (a *App) isStopped() bool {
	r := a.copies[0]
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.retired
}

// exits tells of the processes that exited by themselves.
func (r *replica) exits() (futile int, last string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.futile, r.lastExit
}

// supervise restarts the copy whenever it exits, as Kubernetes would, until ctx ends or it is retired.
func (r *replica) supervise(ctx context.Context) error {
	for n := 1; ; n++ {
		p := &process{
			name: fmt.Sprintf("%s#%d", r.name, n), log: r.log,
			started: make(chan struct{}), dead: make(chan struct{}), expired: make(chan struct{}),
		}
		var err error
		if p.endpoint, err = r.app.proxy.OpenWith(p.name, p, r.app.site.access(r.service)); err != nil {
			return fmt.Errorf("open an endpoint for %s: %w", r.name, err)
		}
		r.mu.Lock()
		retired := r.retired
		if !retired {
			r.current = p
		}
		r.mu.Unlock()
		if retired {
			return nil
		}
		exit, err := r.execute(ctx, p)
		if err != nil {
			p.intended.Store(true)
		}
		pause := r.ended(ctx, p, exit)
		if err != nil {
			return fmt.Errorf("start %s: %w", r.name, err)
		}
		if sleep.For(ctx, pause) != nil || ctx.Err() != nil {
			return nil
		}
	}
}

// execute runs a process to its end, and ends what it left running.
func (r *replica) execute(ctx context.Context, p *process) (exit string, err error) {
	grants, err := r.app.grantsOf(r, p)
	if err != nil {
		close(p.started)
		return "", err
	}
	if r.app.site.isContainer(r.service) {
		return r.executeContainer(ctx, p, grants)
	}
	cmd := r.command(ctx, grants)
	pipe, end, err := os.Pipe()
	if err == nil {
		defer func() { _ = pipe.Close() }() // It was only read.
		cmd.Stdout, cmd.Stderr = end, end
		p.child, err = children.Start(r.app.host.Dir, r.name, cmd)
		_ = end.Close() // The process has its own.
	}
	close(p.started)
	if err != nil {
		return "", err
	}
	r.log.note("started as process %d", cmd.Process.Pid)
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		r.log.drain(ctx, pipe)
	}()
	_ = cmd.Wait() // ProcessState tells how it ended.
	// A wrapper script dies of SIGTERM at once, while the program below it is still shutting down and has the pipe.
	awaitClosed(ctx, drained, time.Until(time.Unix(0, p.graceUntil.Load())))
	p.child.End(0)
	awaitClosed(context.WithoutCancel(ctx), drained, drainMax) // A daemon that cannot be found may keep the pipe open.
	r.log.note("ended: %s", cmd.ProcessState)
	return cmd.ProcessState.String(), nil
}

func awaitClosed(ctx context.Context, done <-chan struct{}, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// ended lets a process's sessions time out, and returns the pause before the next start.
func (r *replica) ended(ctx context.Context, p *process, exit string) (pause time.Duration) {
	status, now := p.endpoint.Status(), time.Now()
	p.left = r.app.ledger.end(p.name)
	crashed := !p.intended.Load() && ctx.Err() == nil
	if crashed {
		r.app.record(effect.Fault{
			Kind: effect.OwnExit, Class: effect.Crash, Copy: r.name, Start: now, End: now,
			Hit: fmt.Sprintf("%s exited by itself (%s)", r.name, exit),
		})
	}
	r.mu.Lock()
	r.current, r.previous = nil, p
	if status.Produced+status.Commits > 0 {
		r.futile = 0
	} else if crashed {
		pause = sleep.Backoff(r.futile, restartFirst, restartLast)
		r.futile++
	}
	if crashed {
		r.lastExit = exit
	}
	r.mu.Unlock()
	close(p.dead)
	defer close(p.expired)
	limit := expireMax
	if ctx.Err() != nil { // Even then: on an attached cluster the next run would wait for this member.
		limit = lastExpireMax
	}
	expiring, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	if err := p.endpoint.Expire(expiring); err != nil && ctx.Err() == nil {
		r.log.note("its session and its transaction must time out by themselves: %v", err)
	}
	return pause
}

// command is that of one process. The end of ctx kills it.
func (r *replica) command(ctx context.Context, grants []grant) *exec.Cmd {
	s, values := r.service, valuesOf(grants)
	words := expandAll(s.command, values)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	if isLine, _ := s.isShellLine(); isLine { // Its error is that of the start.
		cmd = platform.Shell(ctx, expand(s.command[0], quoted(values)))
	}
	cmd.Dir = s.dir
	cmd.Env = slices.Concat(cmd.Environ(), r.app.host.overrides(), stackVariables(r.reportDir()),
		r.app.variablesOf(grants, values, s.env))
	return cmd
}
