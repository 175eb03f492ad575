package mcp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
)

// The tools for Apache Kafka reach only the cluster that the server was started for. Moves take longer than a call, so
// `ister kafka` makes them as a process of its own, which outlives the client and the server.

const (
	kafkaStatusName = "kafka_status"
	kafkaRunName    = "kafka_run"
	kafkaGapMax     = 3600
)

func kafkaTools() []tool {
	scaling := []argument{
		{name: "prove", kind: kindBoolean, doc: "move under a proof's traffic, slow down for it, and end with its verdict on records"},
		{name: "gap_s", kind: kindInteger, doc: "seconds that the proof's traffic may stand still", min: 1, max: kafkaGapMax, fallback: int64(10)},
		{name: "throttle", kind: kindInteger, doc: "the most bytes per second of each broker", min: 1, fallback: int64(kafkaops.DefaultThrottle)},
		{name: "batch", kind: kindInteger, doc: "partitions that are copied at a time in the whole cluster", min: 1, max: kafkaops.BatchMax, fallback: int64(kafkaops.DefaultBatch)},
	}
	broker := argument{name: "broker_id", kind: kindInteger, doc: "node.id of the broker", required: true, max: nodeIDMax}
	movesMax := argument{name: "max_moves", kind: kindInteger, doc: "moves at most; 0: no bound", max: 1 << 20, fallback: int64(0)}
	rows := []tool{
		{
			name: "kafka_rebalance", title: "Rebalance Apache Kafka", risk: Disruptive,
			doc:       "Spread topics, traffic and bytes evenly over the brokers and racks of Apache Kafka, under a throttle. The same call goes on after an interruption.",
			arguments: slices.Concat([]argument{movesMax}, scaling, kafkaTopicArguments, kafkaPlanArguments),
			list:      "changed", plan: planKafka, run: scaleKafka,
		},
		{
			name: "kafka_decommission", title: "Decommission a broker of Apache Kafka", risk: Destructive,
			doc:       "Cordon and empty a broker of Apache Kafka, and tell safe_to_remove. Once a person has stopped the broker, the same call unregisters it.",
			arguments: slices.Concat([]argument{broker}, scaling, kafkaPlanArguments),
			list:      "changed", plan: planKafka, run: scaleKafka,
		},
		{
			name: kafkaRunName, title: "Run a saved plan on Apache Kafka", risk: Destructive,
			doc:       "Make exactly the moves of a rebalance or a decommission of Apache Kafka that save_as has saved. The same call goes on after an interruption.",
			arguments: append([]argument{kafkaSavedArgument}, scaling...),
			list:      "changed", plan: planKafka, run: scaleKafka,
		},
		{
			name: kafkaStatusName, title: "Status of moves in Apache Kafka", risk: ReadOnly, list: "changed",
			doc:       "Whether a rebalance or a decommission of Apache Kafka runs or was interrupted, and the outcome of the last one that this server started.",
			arguments: []argument{{name: "max_wait_s", kind: kindInteger, doc: "seconds to wait for its end", max: kafkaWaitMax, fallback: int64(0)}},
			run:       showKafkaStatus,
		},
		{
			name: "kafka_cancel", title: "Cancel moves in Apache Kafka", risk: Disruptive, list: "changed",
			doc:  "End a rebalance or a decommission of Apache Kafka, running or interrupted: its moves under way are cancelled, its throttles and cordons put back.",
			plan: planKafkaCancel,
			run: func(_ context.Context, s *Server, in input) (*answer, error) {
				return s.startKafka(in, "cancel")
			},
		},
		{
			name: "kafka_uncordon", title: "Uncordon a broker of Apache Kafka", risk: Additive,
			doc:       "Let a broker of Apache Kafka take replicas again. It moves nothing by itself.",
			arguments: []argument{broker}, run: uncordonKafka,
		},
	}
	for i := range rows {
		rows[i].toolset, rows[i].repeatable, rows[i].result = toolsetKafka, true, typeSchema[kafkaStatus]()
	}
	return rows
}

// kafkaWaitMax leaves time to read the status afterwards, which may take a lease.
const kafkaWaitMax = 30

// kafkaStatus is the journal's status, with what became of the process that this server started last.
type kafkaStatus struct {
	kafkaops.Status
	Outcome *kafkaOutcome `json:"outcome" doc:"null while it runs, and if this server has started none"`
}

type kafkaOutcome struct {
	Command      string             `json:"command"`
	ExitStatus   int                `json:"exit_status"`
	Moved        int                `json:"moved"`
	SafeToRemove *bool              `json:"safe_to_remove" doc:"null unless a decommission has moved everything"`
	Blockers     []kafkaops.Finding `json:"blockers,omitempty"`
	Running      []int32            `json:"running,omitempty" doc:"brokers that a person has to stop"`
	Unregistered []int32            `json:"unregistered,omitempty"`
	Proof        *kafkaops.Proof    `json:"proof,omitempty"`
	Error        *kafkaops.Failure  `json:"error,omitempty"`
	File         string             `json:"file" doc:"has the whole result"`
}

// kafkaJob is one process of `ister kafka`.
type kafkaJob struct {
	call    step
	ended   chan struct{}
	outcome kafkaOutcome // may be read once ended is closed
}

func (c Config) hasKafka() bool { return len(c.KafkaBrokers) > 0 || c.KafkaCommandConfig != "" }

// onKafka works with the server's cluster of Apache Kafka.
func onKafka[T any](s *Server, do func(*kafkaops.Cluster) (T, error)) (result T, err error) {
	cluster, err := kafkaops.Open(s.config.KafkaCommandConfig, s.config.KafkaBrokers)
	if err != nil {
		expected := fmt.Sprintf("a server that was started with --%s or --%s", flagname.Kafka, kafkalogin.Flag)
		return result, &failure{Code: codeUnreachable, Message: "this server has no cluster of Apache Kafka", Got: err.Error(), Expected: expected}
	}
	defer cluster.Close()
	result, err = do(cluster)
	if r := client.AsRefusal(kafkaops.Worded(err)); r != nil {
		return result, kafkaRefused(r)
	}
	return result, err
}

// kafkaRefused leaves out the usual repairs, which are tools for a cluster of Ister.
func kafkaRefused(r *client.Refusal) *failure {
	f := &failure{
		Code: r.Reason, Kind: r.Kind.String(), Message: r.Message, Got: cmp.Or(r.Subject, r.Message), Expected: r.Advice,
		Advice: r.Advice, Retry: retriable[r.Kind], Blockers: blockers(r.Blockers),
	}
	if r.Reason == "OPERATION_CONFLICT" {
		f.Fix = &fix{Tool: kafkaStatusName, Args: map[string]any{}, Why: "says whether an operation of ours is under way"}
	}
	return f
}

func planKafka(ctx context.Context, s *Server, in input) (*effect, error) {
	goal, err := s.kafkaGoal(in)
	if err != nil {
		return nil, err
	}
	if in.yes("prove") {
		goal.Compared = runfile.Compared{"*"}
	}
	result, err := onKafka(s, func(c *kafkaops.Cluster) (*kafkaops.Result, error) {
		return c.Plan(ctx, goal, kafkaops.Options{Throttle: in.number("throttle"), Batch: int(in.number("batch"))})
	})
	if err != nil {
		return nil, err
	}
	p := result.Plan
	what := map[string]any{"goal": goal.String(), "moves": p.Moves}
	note := map[string]any{
		"bytes_moved": p.BytesMoved, "variation_before": p.Before.LeaderCV, "variation_after": p.After.LeaderCV,
		"findings": p.Findings[:min(len(p.Findings), blockersMax)], "resumed": result.Resumed,
		"estimated_seconds": p.Seconds, "brokers": p.Brokers,
	}
	if goal.PlanDigest != "" {
		what["digest"] = goal.PlanDigest
	}
	e := &effect{
		what: what, revision: p.PlacementRevision, movesVary: true, note: note,
		summary: fmt.Sprintf("%s: %s, %s, about %d bytes", goal, plural.Phrase(p.ReplicaMoves, "replica gets a new home", "replicas get a new home"),
			plural.Phrase(p.LeaderMoves, "partition another leader", "partitions another leader"), p.BytesMoved),
	}
	if result.Removal != nil && len(result.Running) == 0 {
		what["unregisters"] = goal.Brokers
		e.summary += "; the broker is down, and is unregistered once that is safe"
	}
	if r := client.AsRefusal(kafkaops.Blocked("the plan cannot run now", p.Findings)); r != nil {
		e.blocked = kafkaRefused(r)
		return e, nil
	}
	file, err := s.saveKafkaPlan(in, p)
	if file != "" {
		note["saved_as"] = file
		e.summary += "; " + kafkaRunName + " makes exactly these moves"
	}
	return e, err
}

func scaleKafka(_ context.Context, s *Server, in input) (*answer, error) {
	goal, err := s.kafkaGoal(in)
	if err != nil {
		return nil, err
	}
	words := append(goal.Words(),
		fmt.Sprint("--throttle=", in.number("throttle")), fmt.Sprint("--batch=", in.number("batch")),
		fmt.Sprint("--placement-revision=", in.revision), "--prove="+strconv.FormatBool(in.yes("prove")),
		fmt.Sprintf("--gap=%ds", in.number("gap_s")), "--runs-dir="+s.config.RunsDir)
	return s.startKafka(in, words...)
}

func planKafkaCancel(ctx context.Context, s *Server, _ input) (*effect, error) {
	status, err := onKafka(s, func(c *kafkaops.Cluster) (kafkaops.Status, error) { return c.Status(ctx) })
	if err != nil {
		return nil, err
	}
	summary := "no operation is under way"
	if status.Goal != nil {
		summary = status.Goal.String() + " is cancelled"
	}
	summary += ", and " + plural.Phrase(len(status.Changed), "config is", "configs are") + " put back"
	return &effect{what: map[string]any{"cancels": status.Goal}, summary: summary}, nil
}

// startKafka runs `ister kafka` with the words, and returns at once.
func (s *Server) startKafka(in input, words ...string) (*answer, error) {
	if before := s.kafkaJob.Load(); before != nil && !before.hasEnded() && words[0] != "cancel" {
		return nil, kafkaRefused(&client.Refusal{
			Reason: "OPERATION_CONFLICT", Message: before.call.Tool + " has not ended", Advice: "wait for it",
		})
	}
	dir := filepath.Join(s.config.RunsDir, runnerLogs)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make a directory for the result: %w", err)
	}
	// Files, since a pipe would break the process when this one ends.
	results, err := os.CreateTemp(dir, "kafka-*.json")
	if err != nil {
		return nil, fmt.Errorf("make a file for the result: %w", err)
	}
	defer func() { _ = results.Close() }() // Only the child writes it.
	words = append([]string{"kafka"}, words...)
	if len(s.config.KafkaBrokers) > 0 {
		words = append(words, "--"+flagname.Kafka+"="+strings.Join(s.config.KafkaBrokers, ","))
	}
	if s.config.KafkaCommandConfig != "" {
		words = append(words, "--"+kafkalogin.Flag+"="+s.config.KafkaCommandConfig)
	}
	ister := s.config.Runner[:len(s.config.Runner)-1] // The last word is "scenario".
	outcomeFile := results.Name() + ".outcome"
	files := []string{"--output=json", "--" + kafkaops.OutcomeFlag + "=" + outcomeFile}
	cmd := exec.Command(ister[0], slices.Concat(ister[1:], words, files)...)
	cmd.Stdout, cmd.Stderr = results, results
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, TokenVariable+"=") })
	platform.NewSession(cmd)
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start ister kafka: %w", err)
	}
	job := &kafkaJob{call: step{Tool: in.tool.name, Args: in.given()}, ended: make(chan struct{})}
	s.kafkaJob.Store(job)
	go func() {
		defer close(job.ended)
		_ = cmd.Wait() // The outcome has its exit status.
		job.outcome = loadKafkaOutcome(outcomeFile)
		job.outcome.File = results.Name()
		job.outcome.Command, job.outcome.ExitStatus = commandLine(words), cmd.ProcessState.ExitCode()
	}()
	return &answer{
		body:    kafkaStatus{Status: kafkaops.Status{State: kafkaops.Running, Changed: []string{}}},
		summary: "Started " + commandLine(words), next: []step{waitForKafka},
	}, nil
}

var waitForKafka = step{kafkaStatusName, map[string]any{"max_wait_s": kafkaWaitMax}, "wait for its end"}

func (j *kafkaJob) hasEnded() bool {
	select {
	case <-j.ended:
		return true
	default:
		return false
	}
}

// loadKafkaOutcome takes over the file that a process has left. One that was killed has left none, and its exit status
// says so.
func loadKafkaOutcome(file string) kafkaOutcome {
	saved, _ := kafkaops.LoadOutcome(file)
	_ = os.Remove(file) // The whole result is in another.
	outcome := kafkaOutcome{Moved: saved.Moved, Proof: saved.Proof, Error: saved.Error}
	if saved.Removal != nil {
		outcome.setRemoval(saved.Removal)
		outcome.Running, outcome.Unregistered = saved.Removal.Running, saved.Removal.Unregistered
	}
	return outcome
}

func (o *kafkaOutcome) setRemoval(r *kafkaops.Removal) {
	o.SafeToRemove, o.Blockers = &r.SafeToRemove, r.Blockers[:min(len(r.Blockers), blockersMax)]
}

func showKafkaStatus(ctx context.Context, s *Server, in input) (*answer, error) {
	job := s.kafkaJob.Load()
	// A job that ends after the status was read counts as running, or its outcome would stand beside an older status.
	isRunning := job != nil && !job.hasEnded()
	status, err := onKafka(s, func(c *kafkaops.Cluster) (kafkaops.Status, error) {
		wait, cancel := context.WithTimeout(ctx, time.Duration(in.number("max_wait_s"))*time.Second)
		defer cancel()
		if isRunning {
			select {
			case <-job.ended:
				isRunning = false
			case <-wait.Done():
			}
		} else if status, err := c.Await(wait); wait.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
			return status, err
		}
		return c.Status(ctx)
	})
	if err != nil {
		return nil, err
	}
	out := kafkaStatus{Status: status}
	if job != nil && !isRunning {
		out.Outcome = &job.outcome
	} else if job != nil { // It has not claimed the journal yet, or waits for the proof.
		out.State = kafkaops.Running
	}
	if o := out.Outcome; o != nil && o.SafeToRemove != nil && *o.SafeToRemove && len(o.Running) > 0 {
		// Replicas may have landed on the broker since the job ended.
		now, err := onKafka(s, func(c *kafkaops.Cluster) (*kafkaops.Removal, error) { return judgeRemoval(ctx, c, o.Running) })
		if err != nil {
			return nil, err
		}
		renewed := *o
		renewed.setRemoval(now)
		out.Outcome = &renewed
	}
	a := &answer{body: out, summary: "No operation is under way"}
	switch o := out.Outcome; {
	case out.State == kafkaops.Running:
		a.summary, a.next = "An operation is running: "+cmp.Or(status.Progress, "nothing moves at the moment"), []step{waitForKafka}
	case out.State == kafkaops.Interrupted:
		a.summary = "An operation was interrupted, with " + plural.Count(len(status.Changed), "config") + " still changed"
		a.next = s.kafkaRepeats(status.Goal)
		if c := status.Call; c != nil && len(a.next) > 0 {
			args := a.next[0].Args
			if args["throttle"], args["batch"], args["prove"] = c.Throttle, c.Batch, c.Prove; c.Prove {
				args["gap_s"] = min(max(c.GapMs/1000, 1), kafkaGapMax)
			}
		}
		a.next = append(a.next, step{"kafka_cancel", map[string]any{}, "puts everything back instead"})
	case o == nil:
	case o.Error != nil:
		a.summary = job.call.Tool + " has failed: " + o.Error.Message
	case o.ExitStatus != 0:
		a.summary = fmt.Sprintf("%s has ended with exit status %d", job.call.Tool, o.ExitStatus)
	case len(o.Running) > 0 && len(o.Blockers) > 0:
		a.summary = fmt.Sprintf("Broker %d is no longer safe to remove: %s", o.Running[0], o.Blockers[0].Message)
	case len(o.Running) > 0:
		a.summary = fmt.Sprintf("Broker %d is safe to remove: ask a person to stop it", o.Running[0])
		a.next = []step{{"kafka_decommission", map[string]any{"broker_id": o.Running[0]}, "unregisters it once it is stopped"}}
	default:
		a.summary = fmt.Sprintf("%s is done, with %s moved", job.call.Tool, plural.Count(o.Moved, "partition"))
	}
	if o := out.Outcome; o != nil && o.Proof != nil {
		a.summary += "; the proof's verdict is " + string(o.Proof.Verdict)
	} else if len(status.Unproven) > 0 {
		a.summary += "; " + status.Unproven[0].String() + ", so no broker is safe to remove"
		if status.Unproven[0].Verdict != runfile.Running {
			a.summary += " until a person overrides that"
		}
	}
	return a, nil
}

// judgeRemoval gives blockers some seconds to go, as the logs of a proof's deleted topics do.
func judgeRemoval(ctx context.Context, c *kafkaops.Cluster, brokers []int32) (removal *kafkaops.Removal, _ error) {
	const patience, pause = 5 * time.Second, 200 * time.Millisecond
	began := time.Now()
	err := sleep.Poll(ctx, pause, func() (bool, error) {
		v, err := c.Look(ctx)
		if err != nil {
			return false, err
		}
		removal = v.Removal(brokers...)
		return removal.SafeToRemove || time.Since(began) >= patience, nil
	})
	return removal, err
}

func uncordonKafka(ctx context.Context, s *Server, in input) (*answer, error) {
	status, err := onKafka(s, func(c *kafkaops.Cluster) (kafkaops.Status, error) {
		if err := c.SetCordon(ctx, in.id("broker_id"), false); err != nil {
			return kafkaops.Status{}, err
		}
		return c.Status(ctx)
	})
	if err != nil {
		return nil, err
	}
	return &answer{
		body: kafkaStatus{Status: status}, summary: fmt.Sprintf("Broker %d takes replicas again", in.id("broker_id")),
		next: []step{{"kafka_rebalance", map[string]any{}, "gives it its share; shows the plan first"}},
	}, nil
}
