package verb

import (
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/ister-mq/ister/scenarios/internal/children"
	"github.com/ister-mq/ister/setups"
)

// Exit is a broker that has ended, crashed, frozen or restarted although no verb asked for it.
type Exit struct {
	Broker string
	What   string // as it reads after the broker's name
	// Command is the id of a step whose shell command may have asked for it, or "".
	Command string

	isRemoval bool // the broker has logged that it was removed or wiped, after which it has to end
}

// String says in one clause what happened.
func (x Exit) String() string { return x.Broker + " " + x.What }

// exits follows the processes of a run's brokers. It looks before a verb starts or ends one, so that a restart cannot
// hide a crash.
type exits struct {
	mu        sync.Mutex
	brokers   map[string]*watchedProcess // guarded by mu, like everything below
	found     []*Exit
	command   string // the latest step whose shell command may end brokers
	maySignal bool   // such a command may have sent a signal
}

// watchedProcess is what was last seen of one broker.
type watchedProcess struct {
	isUp     bool
	pid      int
	verbs    int   // how many verbs are starting or ending it now
	wasTaken bool  // a verb has ever done so
	exit     *Exit // why it is down, if no verb has ended it
	// hasOutlived says that it has answered after every process of the latest shell command had ended.
	hasOutlived bool
}

// killWitness is a cluster whose brokers are children of the runner.
type killWitness interface {
	// WasKilled reports that a signal has ended a broker's latest process.
	WasKilled(name string) bool
}

// signaller is the step whose command may have sent a broker a signal just now, or "".
func (x *exits) signaller(name string) string {
	if x.of(name).hasOutlived {
		return ""
	}
	return x.command
}

func (x *exits) of(name string) *watchedProcess {
	if x.brokers == nil {
		x.brokers = map[string]*watchedProcess{}
	}
	if x.brokers[name] == nil {
		x.brokers[name] = &watchedProcess{}
	}
	return x.brokers[name]
}

// LookForExits compares the brokers' processes with the last look.
func (e *ProcessEnv) LookForExits() {
	e.exits.mu.Lock()
	defer e.exits.mu.Unlock()
	_, isForeign := setups.As[setups.Foreign](e.Cluster) // The pid of a JVM changes while its script starts it.
	for _, b := range e.Cluster.Brokers() {
		p := e.exits.of(b.Name)
		if p.verbs > 0 {
			continue
		}
		isReplaced := b.Running && !isForeign && p.pid != 0 && b.PID != 0 && b.PID != p.pid
		if p.isUp && (!b.Running || isReplaced) {
			p.exit = &Exit{Broker: b.Name, What: "ended", Command: e.exits.command}
			// Any other end may come late: a shutdown takes time, and a broker may meet damage long after it was done.
			if witness, ok := setups.As[killWitness](e.Cluster); ok && witness.WasKilled(b.Name) {
				p.exit.Command = e.exits.signaller(b.Name)
			}
			e.exits.found = append(e.exits.found, p.exit)
		}
		// The copy of a container's log may lag behind its end, so each look reads it again.
		if p.exit != nil && !p.exit.isRemoval {
			p.exit.isRemoval = endsWithRemoval(filepath.Join(e.Dir, b.LogFile))
		}
		if p.exit != nil && b.Running {
			p.exit.What = "ended and was started again"
			p.exit = nil
		}
		p.isUp, p.pid = b.Running, b.PID
	}
}

// takeProcesses says that a verb starts or ends these brokers, until it calls release. With mustRun the verb has seen
// them run, so that one which is gone by then has ended by itself.
func (e *ProcessEnv) takeProcesses(names ...string) (release func(mustRun bool)) {
	resume := e.suspendWatch(names)
	return func(mustRun bool) {
		resume(func(p *watchedProcess, b setups.Broker) { p.isUp, p.pid = b.Running || mustRun, b.PID })
	}
}

// endProcess has a verb end a broker. If the broker ends by itself first, that is not put down to the verb, so the next
// look reports it like any other exit.
func (e *ProcessEnv) endProcess(name string, end func() error) error {
	resume := e.suspendWatch([]string{name})
	err := end()
	resume(func(p *watchedProcess, b setups.Broker) {
		if !hadEnded(err) {
			p.isUp, p.pid = b.Running, b.PID
		}
	})
	return err
}

// suspendWatch has LookForExits pass over some brokers until resume, whose argument records what a verb did to each.
func (e *ProcessEnv) suspendWatch(names []string) (resume func(record func(*watchedProcess, setups.Broker))) {
	e.LookForExits()
	e.lookForStopped(names)
	e.exits.mu.Lock()
	defer e.exits.mu.Unlock()
	for _, name := range names {
		p := e.exits.of(name)
		p.verbs++
		p.wasTaken = true
	}
	return func(record func(*watchedProcess, setups.Broker)) {
		e.exits.mu.Lock()
		defer e.exits.mu.Unlock()
		for _, name := range names {
			b, _ := e.broker(name) // One that does not exist does not run.
			p := e.exits.of(name)
			p.verbs--
			record(p, b)
		}
	}
}

// hadEnded reports that an act on a broker's process came too late. A process may end between any look and any act, so
// the caller goes on as if its look had seen that.
func hadEnded(err error) bool { return errors.Is(err, setups.ErrNotRunning) }

// unlessEnded is the error of an act that is not needed once the process has ended.
func unlessEnded(err error) error {
	if hadEnded(err) {
		return nil
	}
	return err
}

// noteCommand notes that the running step hands the cluster to a shell command, or without one to a person. What that
// does to brokers is not known, and may outlast the step.
func (e *ProcessEnv) noteCommand(ctx context.Context, line shellLine) {
	if line.isTransparent() {
		return
	}
	e.LookForExits()
	e.exits.mu.Lock()
	defer e.exits.mu.Unlock()
	e.exits.command = stepOf(ctx)
	e.exits.maySignal = e.exits.maySignal || line.mentions("kill")
	for _, p := range e.exits.brokers {
		p.hasOutlived = false
	}
}

// noteCommandEnded ends the credit for signals of the running step's command, if no process is left to send one. Only
// Linux tells that. Where a supervisor runs the brokers, it may act on the command at any later time.
func (e *ProcessEnv) noteCommandEnded(ctx context.Context) {
	_, isBorrowed := e.Cluster.(setups.Borrowed)
	if _, isParent := setups.As[killWitness](e.Cluster); !isParent || isBorrowed || runtime.GOOS != "linux" {
		return
	}
	if left, err := children.Running(e.Dir); left > 0 || err != nil {
		return
	}
	answers := pingAll(ctx, e.ClusterEnv, soundBrokers(e.ClusterEnv), pingMax)
	e.exits.mu.Lock()
	defer e.exits.mu.Unlock()
	if e.exits.command != stepOf(ctx) { // It had no credit, or another command has begun beside it.
		return
	}
	for name, err := range answers {
		e.exits.of(name).hasOutlived = err == nil
	}
}

// Exits lists the brokers that have ended, crashed, frozen or restarted although no verb asked for it, each once.
func (e *ProcessEnv) Exits(ctx context.Context) []Exit {
	e.LookForExits()
	var seen []Exit
	e.exits.mu.Lock()
	for _, x := range e.exits.found {
		if !x.isRemoval {
			seen = append(seen, *x)
		}
	}
	command, maySignal := e.exits.command, e.exits.maySignal
	e.exits.mu.Unlock()
	seen = slices.Concat(withoutUnregistered(ctx, e.ClusterEnv, seen), e.remoteExits(ctx, command), e.silentBrokers(ctx))

	var all []Exit
	for _, b := range e.Cluster.Brokers() {
		crash := firstCrash(filepath.Join(e.Dir, b.LogFile))
		first := slices.IndexFunc(seen, func(x Exit) bool { return x.Broker == b.Name && x.Command == "" })
		if first < 0 { // An excused end must not hide a later one.
			first = slices.IndexFunc(seen, func(x Exit) bool { return x.Broker == b.Name })
		}
		switch {
		case strings.HasPrefix(crash, "SIG") && maySignal:
			all = append(all, Exit{Broker: b.Name, What: "ended with " + crash, Command: command})
		case crash != "": // It counts also while a verb stops or starts the broker.
			all = append(all, Exit{Broker: b.Name, What: "crashed with " + crash})
		case first >= 0:
			all = append(all, seen[first])
		}
	}
	return all
}
