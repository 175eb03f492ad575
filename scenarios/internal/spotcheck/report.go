package spotcheck

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// Outcome is what the comparison of a partition has shown.
type Outcome string

// The outcomes.
const (
	// Same: its end has not gone back, and each sample is as it was or was removed by the topic's rules.
	Same Outcome = "same"
	// EndOnly: its end has not gone back, and it has no sample to compare: it had none, or its rules have removed all.
	EndOnly Outcome = "end_only"
	// Lost: it lacks a record that consumers could read.
	Lost Outcome = "lost"
	// Unknown: something has happened to it, and it cannot be told whether records were lost by that.
	Unknown Outcome = "unknown"
	// NotRead: nothing could be compared, but neither did it move.
	NotRead Outcome = "not_read"
)

// isDoubt reports an outcome that shows no loss, and rules none out.
func (o Outcome) isDoubt() bool { return o == Unknown || o == NotRead }

// Result is that of one partition.
type Result struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Moved     bool    `json:"moved"` // its leader, its leader epoch or its replicas have changed
	Outcome   Outcome `json:"outcome"`
	Why       string  `json:"why,omitempty"`
	Sampled   int     `json:"sampled"` // records
	Same      int     `json:"same"`    // of those
	// Outage is its longest one. One that began before the first look does not count; if that never ended, WasNeverUp.
	Outage      *Outage `json:"outage,omitempty"`
	IsStillDown bool    `json:"still_down,omitempty"`
	WasNeverUp  bool    `json:"never_up,omitempty"`

	isFinal bool // asking again would not change it
}

// GroupResult is that of one consumer group. Its Outcome is Same or Unknown.
type GroupResult struct {
	Group   string  `json:"group"`
	Offsets int     `json:"offsets"` // how many it has committed in the compared topics
	Outcome Outcome `json:"outcome"`
	Why     string  `json:"why,omitempty"`
}

// Report has every partition and every group, in the order of their names.
type Report struct {
	Partitions []Result      `json:"partitions"`
	Groups     []GroupResult `json:"groups,omitempty"`
	// BlindMS is the longest time between two looks for outages.
	BlindMS int64 `json:"blind_ms"`
}

// Count is the number of partitions with an outcome.
func (r *Report) Count(outcome Outcome) (n int64) {
	for _, p := range r.Partitions {
		if p.Outcome == outcome {
			n++
		}
	}
	return n
}

// Moved is the number of partitions that have moved.
func (r *Report) Moved() (n int64) {
	for _, p := range r.Partitions {
		if p.Moved {
			n++
		}
	}
	return n
}

// First says why the first partition with an outcome has it; "" if there is none.
func (r *Report) First(outcome Outcome) string {
	at := slices.IndexFunc(r.Partitions, func(p Result) bool { return p.Outcome == outcome })
	if at < 0 {
		return ""
	}
	p := r.Partitions[at]
	return fmt.Sprintf("%s/%d: %s", p.Topic, p.Partition, p.Why)
}

func (r *Report) groupsWith(outcome Outcome) []GroupResult {
	return xslices.Filter(r.Groups, func(g GroupResult) bool { return g.Outcome == outcome })
}

// Doubts is the number of partitions and groups that are Unknown or NotRead.
func (r *Report) Doubts() int64 {
	return r.Count(Unknown) + r.Count(NotRead) + int64(len(r.groupsWith(Unknown)))
}

// Doubt says why the first of them is; "" if there is none.
func (r *Report) Doubt() string { return cmp.Or(r.First(Unknown), r.First(NotRead), r.doubtOfGroups()) }

func (r *Report) doubtOfGroups() string {
	unknown := r.groupsWith(Unknown)
	if len(unknown) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d groups may have lost committed offsets (group %s: %s); --compare takes %sID "+
		"for a group that is meant to change", len(unknown), len(r.Groups), text.Show(unknown[0].Group), unknown[0].Why,
		runfile.ExceptGroup)
}

// Summary says in one line what was compared, and what was not.
func (r *Report) Summary() string {
	if len(r.Partitions) == 0 {
		return "nothing was compared: the cluster shows this login no other topic"
	}
	records := 0
	for _, p := range r.Partitions {
		records += p.Same
	}
	var parts []string
	for _, kind := range []struct {
		outcome Outcome
		words   string
	}{{Lost, "lost records"}, {Unknown, "unknown"}, {NotRead, "not read"}, {EndOnly, "compared by end offset only"}} {
		if n := r.Count(kind.outcome); n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s (%s)", n, kind.words, r.First(kind.outcome)))
		}
	}
	parts = append(parts, fmt.Sprintf("%d of %d partitions are the same, by %d sampled records; %d moved",
		r.Count(Same), len(r.Partitions), records, r.Moved()))
	if len(r.Groups) > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d groups have kept their committed offsets",
			len(r.groupsWith(Same)), len(r.Groups)))
	}
	return strings.Join(parts, "; ")
}

// The names of the Report and of the Marks in a run's directory.
const (
	File      = "compared.json"
	MarksFile = "marks.json"
)

// Save writes the report into a run's directory.
func (r *Report) Save(dir string) error { return save(filepath.Join(dir, File), r) }

// Save writes the marks into a run's directory.
func (m *Marks) Save(dir string) error { return save(filepath.Join(dir, MarksFile), m) }

// Load reads the report of a run. The error is fs.ErrNotExist if the run compared nothing.
func Load(dir string) (*Report, error) { return load[Report](filepath.Join(dir, File)) }

// LoadMarks reads the marks of a run. The error is fs.ErrNotExist if the run has not come to its comparison.
func LoadMarks(dir string) (*Marks, error) { return load[Marks](filepath.Join(dir, MarksFile)) }

func save(file string, content any) error {
	data, err := json.MarshalIndent(content, "", "  ")
	if err == nil {
		err = atomicfile.Write(file, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the comparison: %w", err)
	}
	return nil
}

func load[T any](file string) (*T, error) {
	var content T
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &content)
	}
	if err != nil {
		return nil, fmt.Errorf("read the comparison: %w", err)
	}
	return &content, nil
}
