package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/runfile"
)

const (
	// announceFlag has `kafka status` write the name of its proof's traffic file into a file.
	announceFlag = "announce"
	// proofWithin is how long the moves may take under a proof.
	proofWithin = "168h"
	// announceEvery is the time between two looks for the announcement.
	announceEvery = 100 * time.Millisecond
)

// proof is `ister prove` as a child process, whose command waits for the operation that this process drives. The other
// way round, the end of a proof would kill the process that has to put the throttles back. This way a kill of this
// process lets the proof end in order, and delete its topics.
type proof struct {
	*apache
	*scaleOptions
	trafficFile string // "" without a proof

	cmd     *exec.Cmd     // nil until Start
	ended   chan struct{} // closed when cmd has
	dir     string        // of the files below
	isReady bool          // Start has succeeded
	result  *proofResult  // nil until End
}

// The files by which the proof talks to this process. A pipe would break the proof when this process is killed.
const (
	announcementFile = "announcement"
	reportFile       = "report"
)

type proofResult struct {
	Verdict   runfile.Verdict `json:"verdict"`
	Criteria  []runfile.Check `json:"criteria"`
	Directory string          `json:"directory"`
	report    string
	// holdsAsPart says that it has found no loss, whatever its verdict.
	holdsAsPart bool
}

func (p *proof) suffers() bool { return p.trafficFile != "" && kafkaops.ProofSuffers(p.trafficFile) }

// announceProof tells the process that has started a proof that its baseline has been seen.
func announceProof(file string) error {
	if file == "" {
		return nil
	}
	return atomicfile.Write(file, []byte(os.Getenv(runfile.TrafficVariable)), 0o600)
}

// Start returns once the proof is ready for the change.
func (p *proof) Start(ctx context.Context, since string) (directory string, _ error) {
	if err := p.start(ctx, since); err != nil {
		return "", err
	}
	record := p.findRun()
	if record == nil {
		return "", fmt.Errorf("start the proof: %s has no run of process %d", p.runsDir, p.cmd.Process.Pid)
	}
	p.isReady = true
	return record.Directory, nil
}

func (p *proof) start(ctx context.Context, since string) error {
	self, err := os.Executable()
	if err == nil {
		p.dir, err = os.MkdirTemp("", "ister-proof-")
	}
	var report *os.File
	if err == nil {
		report, err = os.Create(filepath.Join(p.dir, reportFile))
	}
	if err != nil {
		return fmt.Errorf("start the proof: %w", err)
	}
	defer func() { _ = report.Close() }() // Only the child writes it.
	var cluster []string
	if len(p.brokers) > 0 {
		cluster = append(cluster, "--"+flagname.Kafka, strings.Join(p.brokers, ","))
	}
	if p.commandConfig != "" {
		cluster = append(cluster, "--"+kafkalogin.Flag, p.commandConfig)
	}
	announcement := filepath.Join(p.dir, announcementFile)
	cmd := exec.Command(self, slices.Concat(
		[]string{"prove", "--within", proofWithin, "--runs-dir", p.runsDir, "--compare", p.compare, "--gap", p.ProofGap.String()},
		[]string{"--prefix", p.ProofPrefix, "--" + runfile.SinceFlag, since},
		cluster, []string{"--", self, "kafka", "status", "--wait", "--" + announceFlag, announcement}, cluster)...)
	cmd.Stdout, cmd.Stderr = report, report
	platform.NewSession(cmd) // It has to come to its verdict after an interrupt too.
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the proof: %w", err)
	}
	p.cmd, p.ended = cmd, make(chan struct{})
	go func() {
		_ = cmd.Wait() // Its record has the verdict.
		close(p.ended)
	}()
	return sleep.Poll(ctx, announceEvery, func() (bool, error) {
		select {
		case <-p.ended:
			return false, &client.Refusal{
				Kind: adminv1.Refusal_UNAVAILABLE, Reason: "PROOF_INCONCLUSIVE",
				Message: "the proof could not start, so nothing more was moved", Advice: "see its report",
			}
		default:
		}
		name, err := userinput.ReadExact(announcement, userinput.FileBytesMax)
		if p.trafficFile = string(name); errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		return true, err
	})
}

// findRun returns the record of the proof's run, with an absolute directory, or nil.
func (p *proof) findRun() (found *runfile.Run) {
	runs, _ := os.ReadDir(p.runsDir) // Without a run, the report says why.
	for _, entry := range runs {
		dir, err := filepath.Abs(filepath.Join(p.runsDir, entry.Name()))
		if err != nil {
			continue
		}
		r, err := runfile.LoadRun(dir)
		if err == nil && r.Runner.PID == p.cmd.Process.Pid && (found == nil || r.StartedAt.After(found.StartedAt)) {
			found, r.Directory = r, dir
		}
	}
	return found
}

// End waits for the verdict.
func (p *proof) End(ctx context.Context) kafkaops.Proof {
	if p.cmd == nil {
		return kafkaops.Proof{Verdict: runfile.Inconclusive}
	}
	defer func() { _ = os.RemoveAll(p.dir) }() // The evidence is in the run's directory.
	if !p.isReady {
		_ = platform.Signal(p.cmd.Process.Pid, syscall.SIGINT) // It may have ended.
	}
	hasEnded := true
	select {
	case <-p.ended:
	case <-ctx.Done():
		hasEnded = false
	}
	report, err := userinput.ReadExact(filepath.Join(p.dir, reportFile), userinput.FileBytesMax)
	result := &proofResult{Criteria: []runfile.Check{}, report: string(report)}
	if err != nil {
		result.report = err.Error() + "\n"
	}
	ended := kafkaops.Proof{Verdict: runfile.Inconclusive}
	if record := p.findRun(); record != nil {
		ended, result.Criteria = kafkaops.ProofOf(record), record.Criteria
	}
	switch {
	case ended.Verdict != runfile.Running:
	case hasEnded:
		ended.Verdict, ended.Why = runfile.Inconclusive, "its process was killed"
	default:
		result.report = "The proof goes on by itself, and the next call reads its verdict in " + ended.Directory + ".\n"
	}
	result.Verdict, result.Directory = ended.Verdict, ended.Directory
	result.holdsAsPart = ended.HoldsAsPart()
	p.result = result
	return ended
}

// widen gives the result of this call's proof the verdict of the whole operation.
func (r *proofResult) widen(proofs runfile.Findings) {
	whole := proofs.Verdict()
	if whole == runfile.Pass || whole == r.Verdict && !r.holdsAsPart {
		return
	}
	if r.holdsAsPart { // Its report would say PASS, or blame a guard that a part need not meet.
		r.report = "This call's proof has found no loss. Its evidence is in " + r.Directory + ".\n"
	}
	r.Verdict = whole
	r.report += fmt.Sprintf("The operation as a whole: %s; %s\n", strings.ToUpper(string(whole)), proofs.Reason())
}
