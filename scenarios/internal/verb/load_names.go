package verb

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/load"
)

// defaultNames are the names that a starter gives when its step names none. They are the defaults of its input id.
var defaultNames = map[string]string{"load.start": "load", "transactions.start": "transfers"}

// chosen is the place of a name among those that a starter has started. No name stands for the only one, or among
// several for the one with the default name.
func chosen(starter, name string, started []string) (int, error) {
	wanted := name
	if name == "" && len(started) == 1 {
		return 0, nil
	} else if name == "" {
		wanted = defaultNames[starter]
	}
	at, all := slices.Index(started, wanted), strings.Join(started, ", ")
	switch {
	case at >= 0:
		return at, nil
	case len(started) == 0:
		return 0, fmt.Errorf("no %s has run yet: put one before this step", starter)
	case name == "":
		return 0, fmt.Errorf("%s has run several times: name one of %s", starter, all)
	}
	return 0, fmt.Errorf("no %s has started %s: name one of %s", starter, name, all)
}

// load finds a load by its name, which may be empty: see chosen.
func (e *TrafficEnv) load(id string) (*load.Load, error) {
	all := e.allLoads()
	at, err := chosen("load.start", id, xslices.Map(all, (*load.Load).ID))
	if err != nil {
		return nil, err
	}
	return all[at], nil
}

func (e *TrafficEnv) allLoads() []*load.Load {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.loads)
}

// LoadState says what the end of a run still has to do with a load.
type LoadState struct {
	ID string
	// IsWriting says that it has not been stopped, and that its producer may reach every broker.
	IsWriting bool
	// IsEndless says that it sends until it is stopped.
	IsEndless bool
}

// Loads lists the loads in the order of their start. No step may run meanwhile.
func (e *TrafficEnv) Loads() []LoadState {
	return xslices.Map(e.allLoads(), func(l *load.Load) LoadState {
		return LoadState{ID: l.ID(), IsWriting: l.Retries(), IsEndless: l.IsEndless()}
	})
}
