package app

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ister-mq/ister/internal/platform"
	"github.com/ister-mq/ister/internal/sleep"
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
	for number := 1; number <= int(a.config.Copies); number++ {
		r := &replica{app: a, number: number, name: "copy " + strconv.Itoa(number)}
		path := filepath.Join(a.host.Dir, "apps", a.config.Name, fmt.Sprintf("copy-%d.log", number))
		if r.log, err = newCopyLog(r.name, path); err != nil {
			return err
		}
		a.copies = append(a.copies, r)
		a.workers.Go(func() { a.fail(r.supervise(life)) })
	}
	return nil
}

// replica is one copy of the program: a series of processes with one number and one log.
type replica struct {
	app    *App
	number int
	name   string
	log    *copyLog

	mu       sync.Mutex
	current  *process // guarded by mu; nil between two processes
	retired  bool     // guarded by mu: no further process is started
	futile   int      // guarded by mu: exits in a row, by itself, without any work done
	lastExit string   // guarded by mu: of the last process that exited by itself
}

// process is one start of a copy. It implements intercept.Process.
type process struct {
	name     string
	log      *copyLog
	endpoint *intercept.Endpoint
	started  chan struct{} // closed once child is set, or the start has failed
	child    *children.Child
	// intended is set before the runner ends it; graceUntil, in Unix nanoseconds, if it asks with SIGTERM.
	intended   atomic.Bool
	graceUntil atomic.Int64
	dead       chan struct{} // closed when it and its descendants have ended
	expired    chan struct{} // closed when its sessions have ended too
	left       bool          // it left its group itself; set before dead is closed
}

func (p *process) signal(signal syscall.Signal) {
	if <-p.started; p.child != nil {
		p.child.Signal(signal)
	}
}

// Kill implements intercept.Process.
func (p *process) Kill() error {
	p.intended.Store(true)
	p.log.note("SIGKILL")
	p.signal(syscall.SIGKILL)
	<-p.dead
	return nil
}

// Freeze implements intercept.Process.
func (p *process) Freeze() error {
	if runtime.GOOS == "windows" {
		return fmt.Errorf("freeze %s: Windows has no SIGSTOP; leave this fault out", withoutProcess(p.name))
	}
	p.log.note("SIGSTOP")
	p.signal(platform.SIGSTOP)
	ctx, cancel := context.WithTimeout(context.Background(), freezeMax)
	defer cancel()
	for p.child != nil && !p.child.Stopped() && sleep.For(ctx, lookEvery) == nil {
		p.signal(platform.SIGSTOP) // It may have forked meanwhile.
	}
	return nil
}

// Thaw implements intercept.Process.
func (p *process) Thaw() error {
	p.log.note("SIGCONT")
	p.signal(platform.SIGCONT)
	return nil
}

// stop sends SIGTERM, and SIGKILL after the grace period. It returns when the process's sessions have ended.
func (p *process) stop(ctx context.Context) error {
	p.graceUntil.Store(time.Now().Add(stopGrace).UnixNano())
	p.intended.Store(true)
	p.log.note("SIGTERM")
	p.signal(syscall.SIGTERM)
	kill := time.AfterFunc(stopGrace, func() { p.signal(syscall.SIGKILL) })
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
		if p.endpoint, err = r.app.proxy.Open(p.name, p); err != nil {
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
	cmd := r.command(ctx, p.endpoint.Addr())
	pipe, end, err := os.Pipe()
	if err == nil {
		defer func() { _ = pipe.Close() }() // It was only read.
		cmd.Stdout, cmd.Stderr = end, end
		p.child, err = children.Start(r.app.host.Dir, r.name, cmd)
		_ = end.Close() // The process has its own.
	}
	close(p.started)
	if err != nil {
		p.intended.Store(true)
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
			Kind: "exit", Class: effect.Crash, Copy: r.name, Start: now, End: now,
			Hit: fmt.Sprintf("%s exited by itself (%s)", r.name, exit),
		})
	}
	r.mu.Lock()
	r.current = nil
	if status.Produced+status.Commits > 0 {
		r.futile = 0
	} else if crashed {
		pause = min(restartFirst<<min(r.futile, 8), restartLast)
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
func (r *replica) command(ctx context.Context, bootstrap string) *exec.Cmd {
	c := r.app.config
	values := r.app.placeholders()
	values["bootstrap"], values["copy"] = bootstrap, strconv.Itoa(r.number)
	words := make([]string, len(c.Command))
	for i, word := range c.Command {
		words[i] = expand(word, values)
	}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	if isLine, _ := c.isShellLine(); isLine { // Its error is that of the start.
		cmd = platform.Shell(ctx, expand(c.Command[0], quoted(values)))
	}
	// Without PYTHONUNBUFFERED a Python program's log would have the wrong times, and lose its end in a kill.
	cmd.Env = append(r.app.environment(values), "PYTHONUNBUFFERED=1", "ISTER_COPY="+values["copy"])
	return cmd
}
