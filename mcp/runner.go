package mcp

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

// runCheck and runStep are what agents are shown of a check and a step.
type runCheck struct {
	Aspect   string `json:"aspect"`
	ID       string `json:"id"`
	Title    string `json:"title"`
	Guard    bool   `json:"guard,omitempty"`
	Op       string `json:"op"`
	Expected string `json:"expected"`
	Observed string `json:"observed"`
	Detail   string `json:"detail,omitempty"`
	Status   string `json:"status" doc:"pass, fail, not evaluated or skipped"`
	Evidence string `json:"evidence,omitempty" doc:"file in the run's directory, for a check that did not pass"`
}

type runStep struct {
	ID       string         `json:"id"`
	Stage    string         `json:"stage"`
	Use      string         `json:"use"`
	Title    string         `json:"title"`
	Command  string         `json:"command,omitempty"`
	Status   string         `json:"status"`
	TookMS   int64          `json:"took_ms"`
	Attempts int            `json:"attempts,omitempty"`
	Error    string         `json:"error,omitempty"`
	Outputs  map[string]any `json:"outputs,omitempty"`
}

func checkOf(c runfile.Check) runCheck {
	if c.Status == runfile.CheckPass {
		c.Evidence = ""
	}
	return runCheck{c.Aspect, c.ID, c.Title, c.Guard, c.Op, c.Expected, c.Observed, c.Detail, string(c.Status), c.Evidence}
}

func stepOf(s runfile.Step) runStep {
	return runStep{s.ID, s.Stage, s.Use, s.Title, s.Command, string(s.Status), s.TookMS, s.Attempts, s.Error, s.Outputs}
}

const (
	stageOnFailure   = "on_failure"
	stageAlways      = "always"
	verdictAbandoned = "abandoned" // not in the record: its runner is gone
	latest           = "last"      // the newest run
	// runnerLogs is the folder of the runs directory with what runners printed. It
	// is not in a run's directory, whose files are covered by checksums that are
	// written before the runner prints its last line.
	runnerLogs = ".runner"
	// startMax bounds how long a runner may take to make its run's directory.
	startMax = 10 * time.Second
	// scenarioInID is how much of a scenario's name is in the id of a run.
	scenarioInID = 40
)

func readBounded(path string, most int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	raw, err := io.ReadAll(io.LimitReader(file, most+1))
	if err == nil && int64(len(raw)) > most {
		err = fmt.Errorf("%s is larger than %d bytes", path, most)
	}
	return raw, err
}

// findRun returns the directory and the record of a run by its id, or of the
// newest for "last".
func (s *Server) findRun(id string) (string, *runfile.Run, error) {
	if id == latest {
		ids, err := s.runIDs()
		if err != nil {
			return "", nil, err
		}
		if len(ids) > 0 {
			id = ids[0]
		}
	}
	dir := filepath.Join(s.config.RunsDir, id)
	r, err := runfile.LoadRun(dir)
	if errors.Is(err, runfile.ErrNoRun) {
		ids, _ := s.runIDs()
		return "", nil, &failure{Code: codeRunUnknown, Message: fmt.Sprintf("no run is called %s in %s%s", id, s.config.RunsDir, didYouMean(id, ids)), Got: id, Expected: "the run_id that scenario_start returned", Fix: &fix{Tool: "scenario_status", Args: map[string]any{}, Why: "lists the runs"}}
	}
	return dir, r, err
}

// reportsIn lists the reports that a run has written.
func reportsIn(dir string) []string {
	return slices.DeleteFunc([]string{"junit.xml", "report.html", runfile.IndexFile, "summary.md"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err != nil
	})
}

// requireRunsDir makes the runs directory, and refuses one that cannot be written.
func (s *Server) requireRunsDir() error {
	var probe string
	err := os.MkdirAll(s.config.RunsDir, 0o755)
	if err == nil {
		probe, err = os.MkdirTemp(s.config.RunsDir, ".probe-") // A name with a dot is no run.
	}
	if err == nil {
		return os.Remove(probe)
	}
	return &failure{
		Code: codeRunsDir, Message: "nothing was started: " + err.Error(), Got: s.config.RunsDir,
		Expected: "a directory for runs that this server can write",
		Advice:   "a person has to start this server with --work-dir DIR, or with --runs-dir DIR",
	}
}

// runIDs lists the folders of the runs directory that have a record, the
// newest first.
func (s *Server) runIDs() ([]string, error) {
	entries, err := os.ReadDir(s.config.RunsDir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list runs: %w", err)
	}
	ids, begun := []string{}, map[string]time.Time{}
	cells := map[string][]runfile.Cell{}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") || !entry.IsDir() {
			continue
		}
		r, err := runfile.LoadRun(filepath.Join(s.config.RunsDir, entry.Name()))
		if errors.Is(err, runfile.ErrNoRun) {
			continue
		}
		if ids = append(ids, entry.Name()); err == nil { // else it is told to who asks for it
			begun[entry.Name()] = r.StartedAt
			cells[entry.Name()] = r.Cells
		}
	}
	for suite, its := range cells { // A suite is newer than its runs, so that last is the result of the whole command.
		for _, cell := range its {
			if at := begun[cell.Latest]; !at.Before(begun[suite]) {
				begun[suite] = at.Add(time.Nanosecond)
			}
		}
	}
	slices.SortStableFunc(ids, func(a, b string) int { return begun[b].Compare(begun[a]) })
	return ids, nil
}

// runs lists the runs with what of them still runs, the newest first.
func (s *Server) runs() ([]scenarios.RunInfo, error) {
	infos, err := scenarios.Runs(s.config.RunsDir)
	slices.Reverse(infos)
	return infos, runnerFailure(err)
}

// runInfoOf is what the runner knows of one run.
func (s *Server) runInfoOf(id string) (scenarios.RunInfo, error) {
	return scenarios.Inspect(filepath.Join(s.config.RunsDir, id))
}

// runnerFailure is an error of the runner as that of a tool.
func runnerFailure(err error) error {
	if err == nil {
		return nil
	}
	return &failure{Code: codeScenario, Message: err.Error(), Got: "an error of the scenario runner", Expected: "none"}
}

// newRunID names a run: by its time and scenario, so that a list is easy to read,
// and by chance, so that two starts do not meet.
func (s *Server) newRunID(scenario string) string {
	chance := make([]byte, 2)
	_, _ = rand.Read(chance) // never fails
	at := s.config.Now().UTC().Format("20060102-150405")
	return fmt.Sprintf("%s-%s-%s", at, strings.TrimRight(scenario[:min(len(scenario), scenarioInID)], "-"), hex.EncodeToString(chance))
}

// startRun has a command start a run of this id, which then belongs to a supervisor: it outlives this process and the
// client. usage is the call that shows what the command takes. The caller holds scenarioFiles for reading.
func (s *Server) startRun(ctx context.Context, id string, command []string, usage *fix, env ...string) error {
	flagsEnd := slices.Index(slices.Concat(command, []string{"--"}), "--")
	words := slices.Insert(slices.Clone(command), flagsEnd, "--detach", "--run-id", id, "--no-color", "--runs-dir", s.config.RunsDir)
	starter := exec.Command(words[0], words[1:]...)
	var said bytes.Buffer
	starter.Stderr = &said
	starter.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, TokenVariable+"=") })
	starter.Env = append(starter.Env, env...)
	platform.NewSession(starter)
	if err := starter.Start(); err != nil {
		return fmt.Errorf("start the runner: %w", err)
	}
	ended := make(chan error, 1)
	s.starters.Go(func() { ended <- starter.Wait() }) // it ends soon, whoever still waits for it
	deadline := time.NewTimer(startMax)
	defer deadline.Stop()
	select {
	case err := <-ended:
		if err == nil {
			s.lastRun.Store(&id)
			return nil
		}
		text := strings.TrimPrefix(strings.TrimSpace(said.String()), "Error: ")
		return &failure{Code: codeRunnerEnded, Message: abridgeTo(text, 600), Got: fmt.Sprintf("the runner ended (%v) before it made a run", err), Expected: "arguments that it takes", Fix: usage}
	case <-deadline.C:
		return &failure{Code: codeTimeout, Message: "the runner has been started, but has not made its run yet", Got: "no run " + id, Expected: "a run within " + startMax.String(), Advice: "do not start another one: look for it. The first use of the Java or Rust client compiles it, which can take a minute", Fix: &fix{Tool: "scenario_status", Args: map[string]any{}, Why: "lists the runs"}}
	case <-ctx.Done():
		return ctx.Err()
	}
}
