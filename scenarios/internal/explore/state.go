package explore

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/setups/process"
)

// Folder is the one of the runs directory in which explorations keep their state, and the pairs that were tried.
const Folder = ".explore"

// State is how far an exploration is, for other processes.
type State struct {
	Result
	Runner runfile.Process `json:"runner"`
}

// IsAbandoned reports that the runner has ended without a verdict.
func (s State) IsAbandoned() bool {
	r := s.Runner
	return s.Verdict == runfile.Running &&
		(r.PID <= 1 || process.Elsewhere(r.Started) || !platform.MayRun(r.PID, r.Started))
}

// StateFile is where the state of an exploration is.
func StateFile(runsDir, id string) string { return filepath.Join(runsDir, Folder, id+".json") }

// CoverageFile is where the pairs of a setup are. No id of an exploration has a dot.
func CoverageFile(runsDir, setup string) string {
	return filepath.Join(runsDir, Folder, "pairs."+setup+".json")
}

// Save writes the state in one step.
func (s State) Save(runsDir string) error { return save(StateFile(runsDir, s.ID), s) }

// LoadState reads what Save wrote. The error for an id that no exploration has is fs.ErrNotExist.
func LoadState(runsDir, id string) (State, error) {
	var s State
	data, err := os.ReadFile(StateFile(runsDir, id))
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return s, fmt.Errorf("read the exploration %s: %w", id, err)
	}
	return s, nil
}

func save(file string, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(file, append(data, '\n'), 0o644)
}
