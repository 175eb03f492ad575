package realnode

import (
	"slices"
	"strings"
	"testing"
)

// A node that is only cut off would log that it has lost its leaders. One that is paused notices nothing.
func TestPausedProcessDoesNothingUntilItGoesOn(t *testing.T) {
	t.Parallel()
	worker, err := LinkWorker(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	r := worker.Run(Setup{Seed: 2, Kinds: []string{pauseKind.name}, Parts: []string{rollingPart}, Traced: true})
	line := func(end string) int {
		return slices.IndexFunc(r.Trace, func(line string) bool { return strings.HasSuffix(line, end) })
	}
	from, to := line(" is paused"), line(" goes on")
	if r.Violation != nil || from < 0 || to < from {
		t.Fatalf("%v\n%s", r.Violation, strings.Join(r.Trace, "\n"))
	}
	words := strings.Fields(r.Trace[from]) // the time, "machine", and its number
	during := strings.Join(r.Trace[from:to], "\n")
	if strings.Contains(during, "machine "+words[2]+":") || !strings.Contains(during, "node was fenced") {
		t.Errorf("want no line of the paused machine, and its fence:\n%s", during)
	}
	if r.Counts.Named["offsets listed"] == 0 {
		t.Errorf("no offsets were compared: %v", r.Counts)
	}
}
