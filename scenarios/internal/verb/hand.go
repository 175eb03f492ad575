package verb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/children"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type handInputs struct {
	Command string        `json:"command" default:"" shell:"true" doc:"shell command that changes the cluster; empty: none, and the cluster is only watched"`
	Within  time.Duration `json:"within" default:"10m" doc:"how long the command may take"`
	Watch   time.Duration `json:"watch" default:"5s" doc:"how long to keep watching after the command"`
	Topics  []string      `json:"topics" required:"true" doc:"topics whose partitions are watched"`
	Keep    bool          `json:"keep" doc:"on an attached cluster, what the command leaves running (a restarted broker) outlives the run"`
	Await   bool          `json:"await" doc:"after a command that succeeds, wait for the rest of within until the cluster has finished what it began"`

	Fold      string `json:"fold" doc:"a load whose correctly delivered records are replaced by checksums in the history, so that the command may take hours; only its own consumer may read it"`
	FoldEvery int64  `json:"fold_every" default:"20000" min:"100" doc:"the number of sends between two such replacements"`
}

type handOutputs struct {
	Ran      bool    `json:"ran" doc:"there was a command"`
	ExitCode int64   `json:"exit_code" doc:"of the command; 0 without one, -1 after a signal"`
	Said     string  `json:"said" doc:"the last line that it wrote"`
	Log      string  `json:"log" doc:"what it wrote, below the run's directory"`
	Changes  int64   `json:"changes" doc:"partitions that had another leader, epoch, replicas or ISR at some poll"`
	Wanted   int64   `json:"wanted" doc:"1 with a command, 0 without; if the command is meant to change partitions, check changes >= wanted"`
	Change   string  `json:"change" doc:"the first change that was seen"`
	Looks    int64   `json:"looks" doc:"how often the partitions were polled"`
	TookMS   float64 `json:"took_ms" doc:"how long the command took"`

	Unfinished string `json:"unfinished" doc:"with await: what the cluster had not finished in time"`
}

func init() {
	define(meta{
		name: "hand.run", risk: spec.Destructive, disturbs: true,
		doc: "Run a shell command that changes the cluster with its own tools, while records flow, and watch the partitions. " +
			"SCENARIO_BOOTSTRAP, SCENARIO_ADMIN, SCENARIO_TOPICS and SCENARIO_RUN_ID tell it about the run. " +
			"What it leaves in the background is ended with the run.",
		command: "sh -c '{command}'", note: "exit code {exit_code}, changes {changes}, {change}",
		main: "command", done: outcomes{isZero("exit_code", "said")},
	}, handRun, nil)
}

// handLook bounds one look at the partitions.
const handLook = 2 * time.Second

func handRun(ctx context.Context, env *Env, in handInputs) (handOutputs, error) {
	out := handOutputs{Ran: in.Command != ""}
	if out.Ran {
		out.Wanted = 1
	}
	if in.Fold != "" {
		l, err := env.Traffic.load(in.Fold)
		if err != nil {
			return out, err
		}
		owned[folding](env.ClusterEnv).start(env.Recorder, l, foldPlan{since: env.Recorder.Now(), every: in.FoldEvery})
	}
	watched, err := watchPartitions(ctx, env.ClusterEnv, in.Topics)
	if err != nil {
		return out, err
	}
	start := time.Now()
	line := readShellLine(in.Command)
	env.Processes.noteCommand(ctx, line)
	runErr := runByHand(ctx, env.ClusterEnv, in, &out)
	out.TookMS = since(start)
	if runErr == nil {
		if out.Ran {
			env.Changes.changes.adopt(line, filepath.Join(env.Dir, out.Log))
			env.Say(fmt.Sprintf("the command ended with %d; watching on for %s", out.ExitCode, in.Watch))
		}
		if in.Await && out.Ran && out.ExitCode == 0 {
			out.Unfinished = awaitCommand(ctx, env.Changes, line, in.Within-time.Since(start))
		}
		runErr = sleep.For(ctx, in.Watch)
	}
	watched.end(&out)
	env.Processes.noteCommandEnded(ctx)
	return out, runErr
}

// awaitCommand waits for the changes of a command that has ended. It returns one that was not carried out, or "".
func awaitCommand(ctx context.Context, env *ChangeEnv, line shellLine, within time.Duration) string {
	if left := env.AwaitChanges(ctx, within).Left; left != "" {
		return left
	}
	abandoned, err := env.Abandoned(ctx)
	if err != nil {
		return "how they have ended cannot be read: " + err.Error()
	}
	mayHaveCancelled := !line.isTransparent() || line.mentions("cancel")
	for _, a := range abandoned {
		if a.HasFailed || a.IsOverruled || !mayHaveCancelled && !a.isTopicGone {
			return a.What
		}
	}
	return ""
}

// runByHand runs the command. What it leaves in the background ends with the run.
func runByHand(ctx context.Context, env *ClusterEnv, in handInputs, out *handOutputs) error {
	if !out.Ran {
		return nil
	}
	out.Log = filepath.Join("hand", stepOf(ctx)+".log")
	path := filepath.Join(env.Dir, out.Log)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("keep what the command writes: %w", err)
	}
	log, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("keep what the command writes: %w", err)
	}
	defer log.Close()
	bounded, cancel := context.WithTimeout(ctx, in.Within)
	defer cancel()
	cmd := platform.Shell(bounded, in.Command)
	cmd.Stdout, cmd.Stderr = log, log // a file: what it leaves running may keep it
	traffic, err := filepath.Abs(strings.TrimSuffix(path, ".log") + ".traffic.json")
	if err != nil {
		return fmt.Errorf("find the run's directory: %w", err)
	}
	stop, err := publishTraffic(ctx, env.Recorder, traffic)
	if err != nil {
		return err
	}
	defer stop()
	cmd.Env = append(append(os.Environ(), commandVariables(env, in.Topics)...), runfile.TrafficVariable+"="+traffic)
	env.Say("running: " + in.Command)
	if _, borrowed := env.Cluster.(setups.Borrowed); borrowed && in.Keep {
		platform.KillGroupOnCancel(cmd)
		err = cmd.Start()
	} else {
		_, err = children.Start(env.Dir, "step "+stepOf(ctx), cmd)
	}
	if err == nil {
		underWay(ctx)
		err = cmd.Wait()
	}
	out.Said = tailOf(path)
	var ended *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("the command was ended: %w", ctx.Err())
	case bounded.Err() != nil:
		return fmt.Errorf("expected the command to end within %s, observed that it had not (it was killed); what it wrote: %s", in.Within, path)
	case errors.As(err, &ended):
		out.ExitCode = int64(ended.ExitCode())
	case err != nil:
		return fmt.Errorf("run the command: %w", err)
	}
	return nil
}

// commandVariables tell a command about the run.
func commandVariables(env *ClusterEnv, topics []string) []string {
	admin := env.adminAddresses()
	var login []string
	// A cluster that was attached to has no such files, and the environment says how to log in there.
	if dir, err := filepath.Abs(env.Dir); env.TLS != nil && err == nil && exists(filepath.Join(dir, CAFile)) {
		login = []string{"ISTER_CA_FILE=" + filepath.Join(dir, CAFile), "ISTER_CERTIFICATE_FILE=" + filepath.Join(dir, CertificateFile)}
	}
	if _, isBorrowed := env.Cluster.(setups.Borrowed); !isBorrowed {
		login = append(app.OwnClusterVariables(admin), login...) // Of two with one name the later counts.
	}
	return append(login,
		"SCENARIO_RUN_ID="+env.RunID, "SCENARIO_BOOTSTRAP="+strings.Join(env.bootstrap().Addresses, ","), "SCENARIO_ADMIN="+strings.Join(admin, ","),
		"SCENARIO_TOPICS="+strings.Join(topics, ","),
	)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// tailOf is the last line of a file, cut to what a table takes.
func tailOf(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer file.Close()
	const tailBytes = 64 << 10               // A command that ran for hours may have written any amount.
	_, _ = file.Seek(-tailBytes, io.SeekEnd) // A shorter file is read from its start.
	data, err := io.ReadAll(io.LimitReader(file, tailBytes))
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	last := []rune(strings.TrimSpace(lines[len(lines)-1]))
	return string(last[:min(len(last), 200)])
}

// watch looks at partitions again and again in a goroutine of its own, until
// end.
type watch struct {
	ending  atomic.Bool // the next round of a pause and a look is the last
	done    chan struct{}
	first   placement
	changed map[string]string // by partition: how it first differed
	order   []string          // of changed
	looks   int64
}

func watchPartitions(ctx context.Context, env *ClusterEnv, topics []string) (*watch, error) {
	admin, err := env.kafkaAdmin()
	if err != nil {
		return nil, err
	}
	w := &watch{done: make(chan struct{}), changed: map[string]string{}, looks: 1}
	if w.first, err = placementOf(ctx, admin, topics); err != nil {
		admin.Close()
		return nil, fmt.Errorf("look at the partitions: %w", err)
	}
	go func() {
		defer close(w.done)
		defer admin.Close()
		for isLast := false; !isLast; {
			isLast = w.ending.Load()
			if sleep.For(ctx, 2*lookEvery) != nil {
				return
			}
			looking, cancel := context.WithTimeout(ctx, handLook)
			now, err := placementOf(looking, admin, topics)
			cancel()
			if err == nil { // a cluster in trouble may not answer; the next look may
				w.compare(now)
			}
		}
	}()
	return w, nil
}

// compare notes what differs from the first look.
func (w *watch) compare(now placement) {
	w.looks++
	partitions := slices.Sorted(maps.Keys(now))
	for _, p := range partitions {
		if before, known := w.first[p]; known && before != now[p] && w.changed[p] == "" {
			w.changed[p] = fmt.Sprintf("%s: %s -> %s", p, before, now[p])
			w.order = append(w.order, p)
		}
	}
}

// end waits for a look that began after the call, and tells what the looks saw.
func (w *watch) end(out *handOutputs) {
	w.ending.Store(true)
	<-w.done
	out.Changes, out.Looks = int64(len(w.order)), w.looks
	if len(w.order) > 0 {
		out.Change = w.changed[w.order[0]]
	}
}
