package verb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type brokerOutputs struct {
	Name  string `json:"name" doc:"name of the broker in this run"`
	Admin string `json:"admin" doc:"admin address"`
	Kafka string `json:"kafka" doc:"Kafka address"`
	Raft  string `json:"raft" doc:"node-to-node address"`
}

type brokerInputs struct {
	Broker string `json:"broker" required:"true" doc:"name or role of one broker or several"`
}

type stopInputs struct {
	Broker string        `json:"broker" required:"true" doc:"name or role of one broker or several"`
	Grace  time.Duration `json:"grace" default:"20s" doc:"how long it may take to shut down cleanly"`
}

type stopOutputs struct {
	Broker   string   `json:"broker" doc:"name of the broker, or comma-separated names"`
	Stopped  []string `json:"stopped" doc:"names of the brokers that this step has stopped"`
	ExitCode int64    `json:"exit_code" doc:"-1 after a signal; with several brokers, the first code that is not 0"`
	Signal   string   `json:"signal" doc:"the signal that ended it, if one did"`
	TookMS   float64  `json:"took_ms" doc:"until the process had ended"`
}

type restartInputs struct {
	Broker string        `json:"broker" required:"true" doc:"name or role of one broker or several"`
	Within time.Duration `json:"within" default:"0s" doc:"how long it may take to become ready or to exit; 0: 10s, and 50s for Apache Kafka"`
	ownSettings
	Stopped []string `json:"stopped" doc:"set by for and while: start only these, unless they run already, and give them at least 40s"`
}

type restartOutputs struct {
	Back     bool    `json:"back" doc:"it is ready, or it runs and cannot become ready because it is cut off or there is no quorum"`
	Serves   bool    `json:"serves" doc:"it became ready"`
	Exited   bool    `json:"exited" doc:"it exited by itself"`
	ExitCode int64   `json:"exit_code" doc:"its exit code when it ended, else 0"`
	Says     string  `json:"says" doc:"the last line of its log, or why it is not ready"`
	TookMS   float64 `json:"took_ms" doc:"until it was ready or had exited"`
}

const (
	// restartGrace is how long a broker that is to start again may take to end in order.
	restartGrace = 20 * time.Second
	// readyWait is how long a broker that is started again may take by default. A JVM takes longer, and Apache Kafka
	// waits until the session of the broker's last process has ended.
	readyWait        = 10 * time.Second
	foreignReadyWait = 50 * time.Second
	// returnWait is the least time for a broker's return after a fault, where the file has no input to say so.
	returnWait = 40 * time.Second
)

func init() {
	define(meta{
		name: "broker.start", needs: []setups.Ability{setups.AbilityAdd}, risk: spec.Additive,
		doc: "Start one more broker that waits to be added. Since it is not a member yet, its settings are flags.",
		command: "ister broker --join[ --rack {rack}][ <with {settings}>] --data-dir <dir> --broker-addr <addr> " +
			"--admin-addr <addr> --raft-addr <addr>",
		note: "{name}",
	}, brokerStart, nil)
	define(meta{
		name: "broker.stop", needs: []setups.Ability{setups.AbilityStop}, risk: spec.Disruptive, disturbs: true,
		doc: "Shut a broker down cleanly with SIGTERM, and wait until it has exited.", command: "kill -TERM <pid of {broker}>",
		note: "{broker}, exit code {exit_code}", undo: "broker.restart", core: true, done: outcomes{stoppedInOrder},
	}, brokerStop, nil)
	define(meta{
		name: "broker.kill", needs: []setups.Ability{setups.AbilityKill}, risk: spec.Destructive, disturbs: true,
		doc: "Kill a broker's process with SIGKILL, as in a crash.", command: "kill -KILL <pid of {broker}>",
		note: "{broker}", undo: "broker.restart", core: true,
	}, brokerKill, nil)
	define(meta{
		name: "broker.restart", needs: []setups.Ability{setups.AbilityStart, setups.AbilityAdmin}, risk: spec.Disruptive,
		doc: "Start a broker again on its data, and see whether it serves. A running broker is first shut down " +
			"cleanly.",
		command: "<the command in brokers/{broker}/cmd>[ --rack {rack}][ <with {settings}>]",
		note:    "serves {serves}, exit code {exit_code}", core: true,
		done: outcomes{waitedUnless(isTrue("back", "says", "serves", "exited", "exit_code"), "exited")},
	}, brokerRestart, nil)
}

func brokerStart(ctx context.Context, env *ProcessEnv, in ownSettings) (brokerOutputs, error) {
	if _, live, err := splitSettings(env.ClusterEnv, in.Settings); err != nil {
		return brokerOutputs{}, err
	} else if len(live) > 0 {
		return brokerOutputs{}, errNoMemberYet
	}
	b, err := valueInTurn(ctx, env, func() (setups.Broker, error) {
		if _, err := env.configure(nextBroker(env.ClusterEnv), in); err != nil {
			return setups.Broker{}, err
		}
		return env.Cluster.Add(ctx)
	})
	if err != nil {
		return brokerOutputs{}, &EnvironmentError{fmt.Errorf("start a broker: %w", err)}
	}
	return brokerOutputs{Name: b.Name, Admin: b.Admin, Kafka: b.Kafka, Raft: b.Raft}, nil
}

var errNoMemberYet = &badInput{
	"a broker that waits to be added takes no settings under Kafka's names", "give flags, or use broker.join",
}

// brokersNamed splits an input that Resolve has made, and refuses a name that no broker has.
func (e *ClusterEnv) brokersNamed(input string) ([]string, error) {
	names := splitBrokers(input)
	if len(names) == 0 {
		return nil, errors.New("no broker is named")
	}
	for _, name := range names {
		if _, err := e.broker(name); err != nil {
			return nil, err
		}
	}
	return names, nil
}

func brokerStop(ctx context.Context, env *ProcessEnv, in stopInputs) (stopOutputs, error) {
	start := time.Now()
	out := stopOutputs{Broker: in.Broker, Stopped: []string{}}
	names, err := env.brokersNamed(in.Broker)
	if err != nil {
		return out, err
	}
	for _, name := range xslices.Filter(names, env.runs) { // A removed node may have ended by itself.
		exit, err := env.thawAndStop(ctx, name, in.Grace)
		if hadEnded(err) {
			continue
		}
		out.Stopped, out.TookMS = append(out.Stopped, name), since(start)
		if out.ExitCode == 0 {
			out.ExitCode, out.Signal = int64(exit.Code), exit.Signal
		}
		if err != nil {
			return out, err
		}
	}
	return out, nil
}

func brokerKill(ctx context.Context, env *ProcessEnv, in brokerInputs) (stopOutputs, error) {
	start := time.Now()
	out := stopOutputs{Broker: in.Broker, Stopped: []string{}, ExitCode: -1, Signal: "killed"}
	names, err := env.brokersNamed(in.Broker)
	if err != nil {
		return out, err
	}
	for _, name := range names {
		if err := env.killBroker(ctx, name); err != nil {
			return out, err
		}
		out.Stopped, out.TookMS = append(out.Stopped, name), since(start)
	}
	return out, nil
}

func brokerRestart(ctx context.Context, env *FaultEnv, in restartInputs) (restartOutputs, error) {
	names, err := env.brokersNamed(in.Broker)
	if err != nil {
		return restartOutputs{}, err
	}
	var live map[string]string
	for _, name := range names {
		if live, err = env.configure(name, in.ownSettings); err != nil {
			return restartOutputs{}, err
		}
	}
	if _, isForeign := setups.As[setups.Foreign](env.Cluster); isForeign {
		in.Within = cmp.Or(in.Within, foreignReadyWait)
	}
	in.Within = cmp.Or(in.Within, readyWait)
	isUndo := in.Stopped != nil
	if isUndo {
		names, in.Within = in.Stopped, max(in.Within, returnWait)
	} else if running := xslices.Filter(names, env.runs); len(running) > 0 {
		handle, err := env.Traffic.BeginDisturbance(ctx, "broker.restart", in.Broker)
		defer env.Recorder.EndDisturbance(handle)
		if err = errors.Join(err, env.Processes.shutDown(ctx, running)); err != nil {
			return restartOutputs{}, err
		}
	}
	out, err := env.Processes.bringBack(ctx, names, in.Within, isUndo)
	for _, name := range names {
		if err == nil && out.Back {
			err = alterSettings(ctx, env.ClusterEnv, name, live)
		}
	}
	return out, err
}

// thawAndStop ends a broker in order, which one that is frozen could not do.
func (e *ProcessEnv) thawAndStop(ctx context.Context, name string, grace time.Duration) (exit setups.Exit, err error) {
	stop := func() (err error) {
		if e.faults.has(name, faultPause) {
			if err := e.Cluster.Resume(name); err != nil {
				return err
			}
		}
		exit, err = e.Cluster.Stop(ctx, name, grace)
		return err
	}
	err = e.endProcess(name, func() error { return e.inTurn(ctx, stop) })
	return exit, err
}

// shutDown ends brokers that run, and are to start again.
func (e *ProcessEnv) shutDown(ctx context.Context, names []string) error {
	for _, name := range names {
		exit, err := e.thawAndStop(ctx, name, restartGrace)
		if hadEnded(err) {
			continue
		}
		if err != nil {
			return err
		}
		if !isInOrder(exit) {
			return fmt.Errorf("%s ended with exit code %d when it was stopped: %s", name, exit.Code, e.lastLine(name))
		}
	}
	return nil
}

// bringBack starts those of the brokers that do not run, and then waits for all: none is ready before a majority has
// started. With skipsHopeless it does not wait for one that cannot be ready. The outputs tell of the first that fails.
func (e *ProcessEnv) bringBack(
	ctx context.Context, names []string, within time.Duration, skipsHopeless bool,
) (out restartOutputs, err error) {
	out = restartOutputs{Back: true, Serves: true}
	start := time.Now()
	deadline := start.Add(within)
	down := xslices.Filter(names, func(name string) bool { return !e.runs(name) })
	// A broker that refuses to start is told of by the outputs, which the file may expect.
	release := e.takeProcesses(down...)
	defer func() { release(out.Back) }()
	for i, name := range down {
		// A broker that never began must not count as one that refuses to serve.
		if scheduled, ok := setups.As[setups.Scheduled](e.Cluster); ok {
			if err := e.inTurn(ctx, func() error { return scheduled.Schedule(ctx, name) }); err != nil {
				return restartOutputs{}, &EnvironmentError{fmt.Errorf("start %s: %w", name, err)}
			}
		}
		if deadline = time.Now().Add(within); i == 0 {
			start = time.Now()
		}
		wait, cancel := context.WithDeadline(ctx, deadline)
		exit, err := e.startBroker(wait, name)
		cancel()
		switch {
		case err != nil && ctx.Err() != nil:
			return restartOutputs{}, err
		case !out.Back:
		case exit != nil:
			out = restartOutputs{Exited: true, ExitCode: int64(exit.Code), Says: e.lastLine(name)}
		case err != nil && !e.runs(name):
			out = restartOutputs{Says: err.Error()}
		}
	}
	wait, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for _, name := range names {
		if !out.Back {
			break
		}
		obstacle := obstacleToReady(e.ClusterEnv, name)
		if obstacle == "" || !skipsHopeless {
			if serves, _ := e.ready(wait, name); serves {
				continue
			}
		}
		out.Serves, out.Exited, out.Says = false, !e.runs(name), e.lastLine(name)
		if obstacle = obstacleToReady(e.ClusterEnv, name); obstacle != "" && !out.Exited {
			out.Says = obstacle
		} else {
			out.Back = false
		}
	}
	out.TookMS = since(start)
	return out, ctx.Err()
}

// obstacleToReady says which faults of the run keep a broker from being ready, or is "".
func obstacleToReady(env *ClusterEnv, name string) string {
	all := namesOf(env.Cluster.Brokers())
	present := xslices.Count(all, func(other string) bool { return env.runs(other) && !env.faults.has(other, faultCut, faultPause) })
	switch {
	case env.faults.has(name, faultCut, faultPause, faultDisk):
		return name + " runs, and still has a fault"
	case 2*present <= len(all):
		return fmt.Sprintf("%s runs, and only %d of %d brokers can reach each other", name, present, len(all))
	}
	return ""
}

// runs reports whether a broker's process runs.
func (e *ClusterEnv) runs(name string) bool {
	b, err := e.broker(name)
	return err == nil && b.Running
}

// ready waits until a broker is ready, or has ended, or ctx ends.
func (e *ClusterEnv) ready(ctx context.Context, name string) (bool, string) {
	admin, err := e.AdminOf(name)
	if err != nil {
		return false, err.Error()
	}
	defer admin.Close()
	says := "no answer"
	ok := false
	err = poll(ctx, lookEvery, func() (bool, string, error) {
		if !e.runs(name) {
			return true, "", nil
		}
		answer, err := admin.Ready(ctx)
		if err != nil {
			says = err.Error()
			return false, says, nil
		}
		ok, says = answer.Ready, strings.Join(answer.Reasons, "; ")
		return ok, says, nil
	})
	if err != nil && says == "" {
		says = err.Error()
	}
	return ok, says
}

// lastLine is the last line that a broker logged.
func (e *ClusterEnv) lastLine(name string) string {
	b, err := e.broker(name)
	if err != nil {
		return err.Error()
	}
	data, err := os.ReadFile(filepath.Join(e.Dir, b.LogFile))
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return lines[len(lines)-1]
}
