package verb

import (
	"maps"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

func TestALoadThatIsNotNamedIsTheOnlyOneOrTheDefaultOne(t *testing.T) {
	for _, c := range []struct{ name, started, want string }{
		{"", "x", "x"},
		{"", "x load", "load"},
		{"y", "x y", "y"},
		{"", "", "no load.start has run yet"},
		{"", "x y", "name one of x, y"},
		{"z", "x", "has started z"},
	} {
		started := strings.Fields(c.started)
		at, err := chosen("load.start", c.name, started)
		if err != nil && (!strings.Contains(c.want, " ") || !strings.Contains(err.Error(), c.want)) ||
			err == nil && started[at] != c.want {
			t.Errorf("%+v: got %d, %v", c, at, err)
		}
	}
}

func TestTheLastFaultIncludesWhatOverlapsIt(t *testing.T) {
	fault := func(start, end int64) history.Disturbance {
		return history.Disturbance{Kind: "broker.kill", Start: start, End: end}
	}
	for want, all := range map[int64][]history.Disturbance{
		0: nil,
		5: {fault(1, 2), fault(5, 6)},
		3: {fault(1, 2), fault(3, 9), fault(4, 5), fault(7, 8)},
		1: {fault(1, 0), fault(5, 6)},
	} {
		if start, lasts := lastFault(all); start != want || lasts != (want == 1) {
			t.Errorf("%v: from %d, lasts %v", all, start, lasts)
		}
	}
}

func TestADeletionExplainsNoMoreThanWasAskedFor(t *testing.T) {
	answer := map[string]any{"json": map[string]any{"partitions": []any{
		map[string]any{"log_start_after": "50"},
		map[string]any{"partition": int64(1), "log_start_after": int64(20)},
		map[string]any{"partition": int64(2), "log_start_after": nil},
	}}}
	for command, want := range map[string]map[int32]int64{
		"topics delete-records orders --before latest":           {0: 50, 1: 20},
		"topics delete-records --before 30 /default/orders":      {0: 30, 1: 20},
		"topics delete-records orders --before=30":               {0: 30, 1: 20},
		"topics delete-records orders --dry-run --before latest": nil,
		"topics delete-records other --before latest":            nil,
		"topics delete-records orders --before 1h":               {0: 7, 1: 20},
		"topics describe orders":                                 nil,
	} {
		env := NewEnv(Config{Recorder: history.NewRecorder()})
		sent := env.Recorder.BeginSend(history.Send{Slot: history.Slot{Topic: "orders"}})
		env.Recorder.EndSend(sent, history.OK, 0, 7, -1, -1, nil)
		err := env.Traffic.watchTopics(t.Context(), map[string]any{"command": command})(answer)
		if got := env.Recorder.Removals().Of("orders").DeletedBelow; err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %v, %v", command, got, err)
		}
	}
}
