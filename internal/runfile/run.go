package runfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
)

// SchemaVersion of run.json; readers refuse newer ones.
const SchemaVersion = 1

// Verdict is what a run amounts to.
type Verdict string

// The verdicts. Inconclusive: nothing failed, but the run did not test what it
// was meant to test, so it cannot pass.
const (
	Running      Verdict = "running"
	Pass         Verdict = "pass"
	Fail         Verdict = "fail"
	Inconclusive Verdict = "inconclusive"
	Environment  Verdict = "environment"
	StepError    Verdict = "step error"
	Interrupted  Verdict = "interrupted"
)

// The exit codes of the scenario command.
const (
	ExitPass         = 0
	ExitFail         = 1
	ExitUsage        = 2
	ExitInconclusive = 3
	ExitEnvironment  = 4
	ExitLeftovers    = 5
	ExitStep         = 6
	ExitInterrupted  = 130
)

// CheckStatus says how a guard or criterion came out.
type CheckStatus string

// The statuses. NotEvaluated: a value it needs was never computed.
const (
	CheckPass    CheckStatus = "pass"
	CheckFail    CheckStatus = "fail"
	NotEvaluated CheckStatus = "not evaluated"
	// CheckSkipped is the status of every check in Run.Skipped, and of no other.
	CheckSkipped CheckStatus = "skipped"
)

// Check is one guard or criterion as judged.
type Check struct {
	Aspect   string      `json:"aspect"`
	ID       string      `json:"id"`
	Title    string      `json:"title"`
	Guard    bool        `json:"guard,omitempty"`
	Metric   string      `json:"metric"`
	Op       string      `json:"op"`
	Expected string      `json:"expected"`
	Observed string      `json:"observed"`
	Detail   string      `json:"detail,omitempty"`
	Status   CheckStatus `json:"status"`
	// Value is the observed value as data.
	Value    any    `json:"value"`
	Evidence string `json:"evidence"` // file in the run's directory
	AtMS     int64  `json:"at_ms"`    // since the start of the run
	// Step is the id of the step that the check is about; "" where only its metric says so.
	Step string `json:"step,omitempty"`
	// Implicit: the runner added the check, and the scenario's file does not have it.
	Implicit bool `json:"implicit,omitempty"`
}

// Key tells a check from all others of its run.
func (c Check) Key() string {
	if c.Guard {
		return "guard " + c.Aspect + "/" + c.ID
	}
	return "criterion " + c.Aspect + "/" + c.ID
}

// StepStatus says how a step came out.
type StepStatus string

// The statuses of steps.
const (
	StepOK      StepStatus = "ok"
	StepFailed  StepStatus = "failed"
	StepSkipped StepStatus = "skipped"
)

// Step is one step as it ran.
type Step struct {
	ID       string         `json:"id"`
	Stage    string         `json:"stage"` // setup, an aspect, on_failure or always
	Use      string         `json:"use"`
	Title    string         `json:"title"`
	Command  string         `json:"command"`
	Status   StepStatus     `json:"status"`
	StartMS  int64          `json:"start_ms"`
	TookMS   int64          `json:"took_ms"`
	Attempts int            `json:"attempts"`
	Note     string         `json:"note,omitempty"` // what it did, in a few words
	Error    string         `json:"error,omitempty"`
	Inputs   map[string]any `json:"inputs,omitempty"`
	Outputs  map[string]any `json:"outputs,omitempty"`
	During   string         `json:"during,omitempty"` // id of the step beside which it ran
	// Within is the id of the step whose block holds this one, such as a fault that lasts or a loop.
	Within string `json:"within,omitempty"`
	// Undoes is the id of the step whose fault this one ends.
	Undoes string `json:"undoes,omitempty"`
	// Implicit: the runner added the step, and the scenario's file does not have it.
	Implicit bool `json:"implicit,omitempty"`
	// OffByDefault: it was skipped because parameters have their defaults.
	OffByDefault bool `json:"off_by_default,omitempty"`
	// PartitionsMet counts the partitions with a send in flight during its fault or change. It is nil if that is unknown.
	PartitionsMet *int `json:"partitions_met,omitempty"`
}

// Gap is a time in which a send to a partition waited, and none was acknowledged.
type Gap struct {
	MS        float64 `json:"ms"`
	Partition string  `json:"partition,omitempty"` // such as orders/3, as far as it is known
	Open      bool    `json:"open,omitempty"`      // no acknowledgement has ended it
}

// Process identifies the runner itself: a process id means nothing without its
// start time.
type Process struct {
	PID     int    `json:"pid"`
	Started string `json:"started"`
}

// Failure is why a run did not pass, in the words of its last line.
type Failure struct {
	Message  string   `json:"message"`
	Expected string   `json:"expected,omitempty"`
	Observed string   `json:"observed,omitempty"`
	Evidence []string `json:"evidence"` // files and directories
	Repro    string   `json:"repro"`
	// Check is the Key of the check that has not held; "" for any other failure.
	Check string `json:"check,omitempty"`
}

// Run is the record of a run.
type Run struct {
	SchemaVersion int               `json:"schema_version"`
	ID            string            `json:"run_id"`
	Scenario      string            `json:"scenario"`
	PartOf        string            `json:"part_of,omitempty"` // the shipped scenario that includes it
	Title         string            `json:"title"`
	Aspects       []string          `json:"aspects"`
	Setup         string            `json:"setup"`
	Verdict       Verdict           `json:"verdict"`
	ExitCode      int               `json:"exit_code"`
	Seed          int64             `json:"seed"`
	Params        map[string]string `json:"params"`
	StartedAt     time.Time         `json:"started_at"`
	EndedAt       time.Time         `json:"ended_at,omitzero"`
	TookMS        int64             `json:"took_ms"`
	// PreparedMS is the part before the first step, in which the broker may have
	// been built.
	PreparedMS int64   `json:"prepared_ms"`
	Criteria   []Check `json:"criteria"`
	Guards     []Check `json:"guards"`
	// Skipped are the criteria and guards that need a feature which the setup lacks. The verdict is without them.
	Skipped   []Check           `json:"skipped,omitempty"`
	Steps     []Step            `json:"steps"`
	Failures  []Failure         `json:"failures,omitempty"`
	Leftovers []string          `json:"leftovers,omitempty"`
	Kept      bool              `json:"kept,omitempty"` // the cluster was left running
	Versions  map[string]string `json:"versions"`
	Runner    Process           `json:"runner"`
	Repro     string            `json:"repro"`
	Directory string            `json:"directory"`
	// Notes are sentences that every report shows beside the verdict, such as that the scenario judges nothing.
	Notes []string `json:"notes,omitempty"`
	// LongestGap is of all that the runner has sent. It is nil if that is nothing.
	LongestGap *Gap `json:"longest_gap,omitempty"`
	// Obligations have the worst finding about each part of the run, beside its checks.
	Obligations []Obligation `json:"obligations,omitempty"`
	// What the evidence shows, once the run has ended. Both lists are bounded, and the counts say what they leave out.
	Programs          []Program   `json:"programs,omitempty"`
	Timeline          []Incident  `json:"timeline,omitempty"`
	TimelineOmitted   int         `json:"timeline_omitted,omitempty"`
	Violations        []Violation `json:"violations,omitempty"`
	ViolationsOmitted int         `json:"violations_omitted,omitempty"`
	// ViolationCounts are of the runner's own clients, the gravest kind first.
	ViolationCounts []ViolationCount `json:"violation_counts,omitempty"`
	// Cells are set only for a suite, whose checks and failures are those of its runs.
	Cells []Cell `json:"cells,omitempty"`
}

// exitOf maps a verdict to its exit code.
var exitOf = map[Verdict]int{
	Pass: ExitPass, Fail: ExitFail, Inconclusive: ExitInconclusive, Environment: ExitEnvironment, StepError: ExitStep, Interrupted: ExitInterrupted,
}

// Exit is the exit code of a run: that of the verdict, or ExitLeftovers when the
// cleanup left something and nobody interrupted the run.
func (r *Run) Exit() int {
	if len(r.Leftovers) > 0 && r.Verdict != Interrupted {
		return ExitLeftovers
	}
	if code, ok := exitOf[r.Verdict]; ok {
		return code
	}
	return ExitStep
}

// Passed counts the criteria that passed, and those that were judged.
func (r *Run) Passed() (passed, judged int) {
	for _, c := range r.Criteria {
		if c.Status == CheckPass {
			passed++
		}
	}
	return passed, len(r.Criteria)
}

// RunFile is the name of the record in a run's directory.
const RunFile = "run.json"

// Save writes the record in one step.
func (r *Run) Save(dir string) error {
	data, err := r.JSON()
	path := filepath.Join(dir, r.fileName())
	if err == nil {
		err = atomicfile.Write(path, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// JSON is the record as Save writes it.
func (r *Run) JSON() ([]byte, error) {
	data, err := json.MarshalIndent(r, "", "  ")
	return append(data, '\n'), err
}

// ErrNoRun says that a directory has no record.
var ErrNoRun = errors.New("is no run: it has no " + RunFile)

// LoadRun reads the record in the directory of a run or a suite.
func LoadRun(dir string) (*Run, error) {
	path := filepath.Join(dir, RunFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		path = filepath.Join(dir, SuiteFile)
		data, err = os.ReadFile(path)
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s %w", dir, ErrNoRun)
	}
	if err != nil {
		return nil, fmt.Errorf("read run: %w", err)
	}
	var r Run
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if r.SchemaVersion > SchemaVersion || r.SchemaVersion < 1 {
		return nil, fmt.Errorf("%s has schema version %d: this build reads %d", path, r.SchemaVersion, SchemaVersion)
	}
	r.linkFailures()
	return &r, nil
}

// linkFailures fills in Failure.Check in a record of an earlier release, which has the key only in the message.
func (r *Run) linkFailures() {
	for i, f := range r.Failures {
		key, _, _ := strings.Cut(f.Message, ":")
		isOfCheck := strings.HasPrefix(key, "criterion ") || strings.HasPrefix(key, "guard ")
		if f.Check == "" && isOfCheck {
			r.Failures[i].Check = key
		}
	}
}

// DefaultRunsDir is where runs go when nothing else is said.
const DefaultRunsDir = "runs"

// Name is what commands find the run by from where it was started: its id, or its
// directory where that is not in the default one.
func (r *Run) Name() string {
	if r.Directory == "" || filepath.Dir(filepath.Clean(r.Directory)) == DefaultRunsDir {
		return r.ID
	}
	return r.Directory
}
