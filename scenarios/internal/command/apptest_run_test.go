//go:build linux

package command

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/apptest"
)

// programRig attaches `ister test` to kfake, with the test binary as the program.
type programRig struct {
	t       *testing.T
	ctx     context.Context
	address string
	runs    string
	mark    string // an argument of the program and its daemon, by which they are found
}

func newProgramRig(t *testing.T, topics ...string) *programRig {
	t.Helper()
	options := []kfake.Opt{kfake.NumBrokers(1)}
	if len(topics) > 0 {
		options = append(options, kfake.SeedTopics(2, topics...))
	}
	cluster, err := kfake.NewCluster(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	r := &programRig{t, t.Context(), cluster.ListenAddrs()[0], t.TempDir(), "mark-" + rand.Text()}
	t.Cleanup(func() {
		if left := r.processes(); len(left) > 0 {
			t.Errorf("processes are left: %q", left)
		}
		if got := r.topics(); !slices.Equal(got, topics) {
			t.Errorf("the cluster has the topics %q, expected %q", got, topics)
		}
	})
	return r
}

func (r *programRig) processes() []string {
	var found []string
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // The pattern is valid.
	for _, file := range files {
		if line, _ := os.ReadFile(file); bytes.Contains(line, []byte(r.mark)) {
			found = append(found, string(line))
		}
	}
	return found
}

func (r *programRig) topics() []string {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.address))
	if err != nil {
		r.t.Fatal(err)
	}
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(context.Background())
	if err != nil {
		r.t.Fatal(err)
	}
	return topics.Names()
}

// test runs the command with flags, and with more arguments that may have spaces.
func (r *programRig) test(behaviour, flags string, more ...string) (code int, out string) {
	args := append(strings.Fields("--input orders --partitions 2 --seed 7 "+flags), more...)
	if !strings.Contains(flags, "--output-command") {
		args = append(args, "--output", "invoices")
	}
	args = append(args, "--broker-addr", r.address, "--runs-dir", r.runs, "--", os.Args[0], asProgram, behaviour, r.mark)
	var printed bytes.Buffer
	code = execute(r.ctx, NewTestCommand(), args, &printed, &printed)
	return code, printed.String()
}

func (r *programRig) expect(code int, out string, want int, says ...string) {
	r.t.Helper()
	flat := strings.Join(strings.Fields(out), " ")
	// A time limit that passes on a busy machine gives no verdict, by design.
	if code != want && (code != runfile.ExitInconclusive || !strings.Contains(flat, "this proves nothing")) {
		r.t.Errorf("exit code %d, expected %d:\n%s", code, want, out)
	}
	for _, text := range says {
		if !strings.Contains(flat, text) {
			r.t.Errorf("the output lacks %q:\n%s", text, out)
		}
	}
}

func TestAProgramThatDoesNotWorkGetsAClearMessage(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	for behaviour, c := range map[string]struct{ flags, says string }{
		"crash":         {"", "exited 3 times in a row without doing any work (exit status 7)"},
		"flood":         {"", "floods its log"},
		"never-connect": {"", "has not connected: it must take the cluster's address from $KAFKA_BOOT"},
		"never-join":    {"", "has connected, but has not joined a consumer group"},
		"hang":          {"", "the program hangs"},
		"wrong-input":   {"", "asks for topic ordres, but the input is orders"},
		"wrong-output":  {"--topic receipts", "writes to topic receipts, but the output is invoices"},
		"never-flush":   {"", "it may commit before it flushes its outputs"},
		"wrong-id":      {"", "has the id invoice-"},
	} {
		start(behaviour, func(t *testing.T) {
			r := newProgramRig(t)
			var code int
			var out string
			// On a busy machine the time may be up before the program has got as far as its flaw.
			for limit := 2 * time.Second; limit < time.Minute; limit *= 3 {
				code, out = r.test(behaviour, fmt.Sprint("--copies 1 --start-timeout ", limit, " ", c.flags))
				flat := strings.Join(strings.Fields(out), " ")
				_, reason, _ := strings.Cut(flat, "(the start timeout)")
				if reason == "" || strings.Contains(reason, c.says) && strings.Contains(reason, "copy-1.log") {
					break
				}
			}
			r.expect(code, out, runfile.ExitStep, c.says, "copy-1.log")
		})
	}
}

func TestCorrectProgramsPass(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	for behaviour, flags := range map[string][]string{
		"slow":  {"--faults kill-before-commit,restart --ordered --settle 10ms"},
		"split": {"--faults kill-after-commit --where amount>50 --fan-out 2 --output-part line"},
		"file":  {"--faults kill --output-id 2 --output-command", "cat {{dir}}/out.csv"},
	} {
		start(behaviour, func(t *testing.T) {
			r := newProgramRig(t)
			code, out := r.test(behaviour, flags[0], flags[1:]...)
			if code != runfile.ExitPass || !strings.Contains(out, "  hit ") {
				t.Errorf("exit code %d:\n%s", code, out)
			}
		})
	}
}

func TestALossIsBlamedAndShrunkToItsFault(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	const faults = "--faults fail-commit,kill-after-commit,restart"
	code, out := r.test("commit-first", faults+" --stop-early -o json -q")
	var result testResult
	if err := json.Unmarshal([]byte(out), &result); err != nil || code != runfile.ExitFail || result.Shrunk == nil {
		t.Fatalf("exit code %d, %v:\n%s", code, err, out)
	}
	if v := result.Violations[0]; v.Kind != "lost" || v.Fault != "kill-after-commit" {
		t.Errorf("the first violation is %+v", v)
	}
	if restart := result.Steps[len(result.Steps)-3]; restart.Status != runfile.StepSkipped {
		t.Errorf("the fault after the violation is %+v", restart)
	}
	if s := result.Shrunk; !strings.Contains(s.Repro, " --faults kill-after-commit --seed 7 -- ") || s.Runs != 1 {
		t.Errorf("shrunk to %+v", s)
	}
	if want := "ister test --replay " + result.ReplayFile + " --broker-addr " + r.address; result.Replay != want {
		t.Errorf("got the command %q, expected %q", result.Replay, want)
	}
	code, out = r.replay(result.ReplayFile)
	r.expect(code, out, runfile.ExitFail, "failed again in 1 of 1")
}

func (r *programRig) replay(file string, more ...string) (code int, out string) {
	return isterTest(r.t, append([]string{"--replay", file, "--broker-addr", r.address, "--runs-dir", r.runs}, more...)...)
}

func TestAMendedProgramPassesAReplayOnlyIfTheFaultFired(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	for fault, c := range map[string]struct {
		code int
		says string
	}{
		"lose-commit-response": {runfile.ExitPass, "failed again in 0 of 2"},
		"time-out-transaction": {runfile.ExitInconclusive, "had no verdict in 2"},
	} {
		start(fault, func(t *testing.T) {
			r, file := newProgramRig(t), filepath.Join(t.TempDir(), "replay.yaml")
			recording := apptest.Recording{
				Violations: []string{"lost"}, Faults: []string{fault}, Seed: 7, Command: []string{"the-old-program"},
				Flags: []string{"--input=orders", "--output=invoices", "--copies=1", "--brokers=3", "--settle=10ms"},
			}
			if err := recording.Save(file, nil); err != nil {
				t.Fatal(err)
			}
			code, out := r.replay(file, "--times", "2", "--", os.Args[0], asProgram, "plain", r.mark)
			r.expect(code, out, c.code, c.says)
		})
	}
}

func TestTheDefaultPlanKeepsItsBudgetAndSaysWhatItLeft(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	var result testResult
	// On a busy machine a run may be inconclusive.
	for budget := 5 * time.Second; result.Run == nil || result.Verdict == runfile.Inconclusive; budget *= 2 {
		_, out := r.test("plain", fmt.Sprint("--copies 1 --settle 10ms -o json -q --budget ", budget))
		result = testResult{}
		if err := json.Unmarshal([]byte(out), &result); err != nil || result.Coverage == nil || budget > time.Minute {
			t.Fatalf("%v:\n%s", err, out)
		}
	}
	c := result.Coverage
	if result.Verdict != runfile.Pass || len(c.Fired) == 0 || len(c.Untried) == 0 ||
		!strings.Contains(c.Traits, "acks=all") {
		t.Fatalf("%s: %+v", result.Verdict, c)
	}
	for _, name := range []string{"lose-produce-response", "reject-produce", "kill-after-commit", "kill-before-commit"} {
		if slices.Contains(c.Untried, name) {
			t.Errorf("it passes without %s, which shows the commonest losses", name)
		}
	}
	if summary := result.Programs[0].Summary; !strings.HasPrefix(summary, "left out for lack of time: ") {
		t.Errorf("it does not say first what it has left out: %s", summary)
	}
	for _, name := range c.Fired {
		if !slices.ContainsFunc(result.Steps, func(s runfile.Step) bool { return s.Title == name && s.During != "" }) {
			t.Errorf("%s has no step", name)
		}
	}
}

func TestAnAbortedInputMustHaveNoEffect(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	code, out := r.test("plain", "--expect exactly-once --faults none")
	r.expect(code, out, runfile.ExitFail, "its transaction was aborted", "--faults none --seed 7")
}

// The loss of an aborted input is no violation, so a fault that hit one would have tested nothing.
func TestAProgramThatMayProcessAbortedInputsGetsNone(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t, "orders")
	code, out := r.test("file", "--use-existing-topics --faults kill --output-id 2 --output-command", "cat {{dir}}/out.csv")
	r.expect(code, out, runfile.ExitPass)
	client, err := kgo.NewClient(kgo.SeedBrokers(r.address), kgo.ConsumeTopics("orders"), kgo.KeepControlRecords())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, "orders")
	if err != nil {
		t.Fatal(err)
	}
	var unread int64
	ends.Each(func(end kadm.ListedOffset) { unread += end.Offset })
	const abort, commit = "\x00\x00\x00\x00", "\x00\x00\x00\x01" // the keys of markers
	keys := map[string]int{}
	for unread > 0 && ctx.Err() == nil {
		for _, record := range client.PollFetches(ctx).Records() {
			keys[string(record.Key)]++
			unread--
		}
	}
	if unread > 0 || keys[abort] > 0 || keys[commit] == 0 {
		t.Errorf("%d aborted and %d committed transactions, %d records unread", keys[abort], keys[commit], unread)
	}
}

func TestAProgramThatHangsLaterHasStalledAndLostNothing(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	code, out := r.test("hang-later", "--copies 1 --faults restart,restart,restart --stall-timeout 2s --no-shrink")
	r.expect(code, out, runfile.ExitFail, "stalled")
	if strings.Contains(out, "lost") {
		t.Errorf("a stall is told as a loss:\n%s", out)
	}
}

func TestAStallIsExplainedAndTheRunGoesOn(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	const flags = "--copies 1 --faults reject-produce,lose-commit-response --stall-timeout 8s --no-shrink --run-id "
	code, out := r.test("back-off", flags+"first")
	r.expect(code, out, runfile.ExitFail, "the last fault was reject-produce", "The last requests of copy 1: ",
		"TOPIC_AUTHORIZATION_FAILED (a produce)", "raise --stall-timeout", "It went on after a restart")
	stacks, _ := os.ReadFile(filepath.Join(r.runs, "first", "apps", "app", "copy-1-stall-1.txt")) // It is searched.
	if !bytes.Contains(stacks, []byte("copyOrBackOff")) {
		t.Errorf("the stacks lack the function that waits:\n%s", stacks)
	}
	if !regexp.MustCompile(`hit .* lose-commit-response`).MatchString(out) {
		t.Errorf("the fault after the stall did not hit:\n%s", out)
	}
	known := filepath.Join(t.TempDir(), "known.yaml")
	const content = "apiVersion: known-failures/v1\nfailures: [{kind: stalled, fault: reject-produce}]\n"
	if err := os.WriteFile(known, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out = r.test("back-off", flags+"second --stop-early", "--known-failures", known)
	r.expect(code, out, runfile.ExitPass, "known: 1 stalled after reject-produce")
}

func TestAChosenFaultThatCannotHitIsInconclusive(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	code, out := r.test("plain", "--copies 1 --faults time-out-transaction")
	r.expect(code, out, runfile.ExitInconclusive, "INCONCLUSIVE", "uses no transactions")
}

func TestTopicsOfAnAttachedClusterAreUsedOnlyWithLeave(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t, "orders")
	code, out := r.test("plain", "--copies 1 --faults none")
	r.expect(code, out, runfile.ExitEnvironment, "the cluster has orders already", "--use-existing-topics")
	for range 2 { // The second run finds the records of the first.
		code, out = r.test("plain", "--copies 1 --faults none --use-existing-topics")
		r.expect(code, out, runfile.ExitPass, "PASS")
	}
}

func TestAnInterruptedTestLeavesNothing(t *testing.T) {
	t.Parallel()
	r := newProgramRig(t)
	ctx, cancel := context.WithCancel(r.ctx)
	r.ctx = ctx
	go func() {
		defer cancel()
		for len(r.processes()) < 4 && sleep.For(ctx, 10*time.Millisecond) == nil { // two copies and their daemons
			continue
		}
	}()
	code, out := r.test("never-connect", "--start-timeout 10m")
	r.expect(code, out, runfile.ExitInterrupted, "INTERRUPTED")
}
