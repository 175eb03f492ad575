package verdict

import (
	"bytes"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// The runner is stopped at each moment of a record's life in turn, which delays all that it sees from then on.
func TestAStopOfTheRunnerIsInNoWait(t *testing.T) {
	const length = 15_000 * millisecond
	measure := func(h *history.History) [4]float64 {
		w := Observe(h, legalLoad, 0, 0, 0)
		return [4]float64{w.ProduceGapMS, w.ConsumeGapMS, w.P999MS, Pauses(h, legalLoad, 0, h.End())["jobs"]}
	}
	want := measure(newTimeline().History)
	for _, after := range []int64{millisecond / 2, 3 * millisecond / 2, 3 * millisecond} {
		h := newTimeline().History
		from := h.Sends[10].Call + after
		delay := func(at *int64) {
			if *at > from {
				*at += length
			}
		}
		for i := range h.Sends {
			delay(&h.Sends[i].Call)
			delay(&h.Sends[i].Return)
		}
		for i := range h.Receives {
			delay(&h.Receives[i].At)
		}
		h.Stops = history.Stops{{From: from, To: from + length}}
		var file bytes.Buffer
		if err := history.Write(&file, h); err != nil {
			t.Fatal(err)
		}
		read, err := history.Decode(&file)
		if err != nil {
			t.Fatal(err)
		}
		if got := measure(read); got != want {
			t.Errorf("stopped %d ns after a send: got %v, want %v", after, got, want)
		}
	}
}
