package runfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
)

// StateFile is the name of the state in a run's directory.
const StateFile = "state.json"

// State is where a run stands, for those who want to go on with it.
type State struct {
	SchemaVersion int       `json:"schema_version"`
	RunID         string    `json:"run_id"`
	State         string    `json:"state"` // running, paused or ended
	Since         time.Time `json:"since"`
	Pause         *Pause    `json:"pause,omitempty"` // the present one
	StepsLeft     []string  `json:"steps_left"`      // in their order
	// WillPause says that it is on its way to a pause that was asked for.
	WillPause bool `json:"will_pause,omitempty"`
}

// The states of a run.
const (
	StateRunning = "running"
	StatePaused  = "paused"
	StateEnded   = "ended"
)

// Paused reports that the run waits for an order.
func (s *State) Paused() bool { return s.State == StatePaused && s.Pause != nil }

// LoadState reads the state of the run in dir.
func LoadState(dir string) (*State, error) {
	var s State
	data, err := os.ReadFile(filepath.Join(dir, StateFile))
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return nil, fmt.Errorf("read the state of the run: %w", err)
	}
	if s.SchemaVersion != 1 {
		return nil, fmt.Errorf("%s has schema version %d: this build reads 1", filepath.Join(dir, StateFile), s.SchemaVersion)
	}
	return &s, nil
}

// SaveState writes the state of a run in one step.
func SaveState(dir, id, state string, pause *Pause, left []string, willPause bool) error {
	s := State{1, id, state, time.Now().UTC(), pause, append([]string{}, left...), willPause}
	data, err := json.MarshalIndent(s, "", "  ")
	if err == nil {
		err = atomicfile.Write(filepath.Join(dir, StateFile), append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the state of the run: %w", err)
	}
	return nil
}

// Order is what a paused run is told.
type Order struct {
	// Do is "step": do the next step, or the failed one again; or "resume": go on,
	// and pause on failure only.
	Do string `json:"do"`
	// Until, with "step", is the last step before the next pause; "" the next one.
	Until string `json:"until,omitempty"`
}

// The orders.
const (
	DoStep   = "step"
	DoResume = "resume"
)

// StepOrder asks for the next step, or for all up to a step.
func StepOrder(until string) Order { return Order{Do: DoStep, Until: until} }

// ResumeOrder asks to go on.
func ResumeOrder() Order { return Order{Do: DoResume} }

func orderFile(dir string, pause int) string {
	return filepath.Join(dir, "orders", fmt.Sprintf("%d.json", pause))
}

// Give gives a paused run its order, for the pause of the given number. Each
// pause takes one order: a second is refused, whoever gives it.
func Give(dir string, pause int, order Order) error {
	path := orderFile(dir, pause)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err != nil {
		return fmt.Errorf("give an order: %w", err)
	}
	draft, err := os.CreateTemp(filepath.Dir(path), "draft-*")
	if err != nil {
		return fmt.Errorf("give an order: %w", err)
	}
	defer func() { _ = os.Remove(draft.Name()) }()
	err = json.NewEncoder(draft).Encode(order)
	if closeErr := draft.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = os.Link(draft.Name(), path) // whole, and only if there is none
	}
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("pause %d has been told already how to go on", pause)
	}
	if err != nil {
		return fmt.Errorf("give an order: %w", err)
	}
	return nil
}

// OrderOf reads the order that a pause has been given.
func OrderOf(dir string, pause int) (order Order, given bool, err error) {
	data, err := os.ReadFile(orderFile(dir, pause))
	if errors.Is(err, fs.ErrNotExist) {
		return Order{}, false, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &order)
	}
	if err != nil {
		return Order{}, false, fmt.Errorf("order for pause %d: %w", pause, err)
	}
	return order, true, nil
}
