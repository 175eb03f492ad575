package seeded

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
)

// Two processes with one seed do not have the same heap, since the runtime's own goroutines allocate by the real clock.
func TestLayoutOfTheHeapDoesNotDecideARun(t *testing.T) {
	program, err := Link("./testdata/layout", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, work := range []string{"timers", "crowd"} {
		t.Run(work, func(t *testing.T) {
			run := func(seed uint64, layout int) string {
				cmd := exec.CommandContext(t.Context(), program, work, strconv.Itoa(layout))
				cmd.Env = append(os.Environ(), Environment(seed)...)
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%v: %s", err, out)
				}
				return string(out)
			}
			want := run(1, 0)
			for layout := 1; layout < 20; layout++ {
				if got := run(1, layout); got != want {
					t.Fatalf("layout %d gave the order\n%sand layout 0 gave\n%s", layout, got, want)
				}
			}
			if work == "timers" && run(2, 0) == want {
				t.Error("another seed fired the timers in the same order")
			}
		})
	}
}
