package run

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// notesOnRounds judges a condition in one of three rounds. In one of them, a record has waited 4 s for its
// acknowledgement and 3 s for its delivery.
func notesOnRounds(t *testing.T, condition string, stalled, judged int) string {
	t.Helper()
	const second = int64(time.Second)
	source := "apiVersion: scenario/v1\nsteps: [{id: look, load.during: {}, expect: '" + condition + "'}]"
	file, err := spec.Parse("gaps.yaml", []byte(source), verb.Registry{})
	if err != nil {
		t.Fatal(err)
	}
	e := &engine{progress: newProgress(), record: &runfile.Run{}, env: verb.NewEnv(verb.Config{Recorder: history.NewRecorder()})}
	e.values = spec.Values{"look": map[string]any{"produce_gap_ms": 4.0, "consume_gap_ms": 4.0, "errors": int64(0)}}
	for round := 1; round <= 3; round++ {
		e.rounds["look"] = round
		from := int64(round) * 10 * second
		e.env.Traffic.Timetable.NoteMeasured(verb.Measured{Step: e.recordID("look"), Load: "load", From: from, To: from + 9*second})
		if round == judged {
			e.noteGapsRead(checksOf(file.Aspects)[0])
		}
	}
	sent := int64(stalled) * 10 * second
	h := &history.History{
		Sends:    []history.Send{{Load: "load", Call: sent, Return: sent + 4*second, Outcome: history.OK}},
		Receives: []history.Receive{{Load: "load", At: sent + 7*second}},
	}
	e.findGapsIn(h, verdict.CoverageOf(h))
	return fmt.Sprint(e.record.Failures)
}

func TestAGapIsToldExactlyIfABoundWouldFailAndHasNotSeenIt(t *testing.T) {
	t.Parallel()
	for condition, says := range map[string]string{
		"produce_gap_ms < 2000":                 "for 4000 ms",
		"2000 >= produce_gap_ms":                "for 4000 ms",
		"produce_gap_ms / 1000 < 2":             "for 4000 ms",
		"errors == 0 and produce_gap_ms < 2000": "for 4000 ms",
		"consume_gap_ms < 2000":                 "for 3000 ms",
		"consume_gap_ms < 3500":                 "[]",
		"produce_gap_ms < 5000":                 "[]",
		"produce_gap_ms > 1":                    "[]",
		"errors == 0":                           "[]",
	} {
		for stalled := 1; stalled <= 3; stalled++ {
			for judged := 1; judged <= 3; judged++ {
				want := says
				if stalled == judged {
					want = "[]"
				}
				if got := notesOnRounds(t, condition, stalled, judged); !strings.Contains(got, want) {
					t.Errorf("%s in round %d, a stall in round %d: got %s, want %s", condition, judged, stalled, got, want)
				}
			}
		}
	}
}
