package command

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// numberedLines repeats a line, with its number in place of each N.
func numberedLines(n int, line string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(line, "N", fmt.Sprint(i)) + "\n")
	}
	return all.String()
}

func lintText(body string) spec.Problems {
	return new(common).lint([]catalog.File{catalog.Parse("s.yaml", []byte("apiVersion: scenario/v1\n"+body))})
}

// growingSteps are steps whose reading could look at all earlier ones.
var growingSteps = map[string]string{
	"without ids":  "  - cluster.status",
	"with checks":  "  - {id: sN, cluster.status: {}, expect: under_replicated == 0}",
	"loads":        "  - load.start: {id: lN}",
	"faults":       "  - {broker.kill: b1, for: 1ms}",
	"loops":        "  - {repeat: 2, steps: [cluster.status]}",
	"side by side": "  - {brokers.rebalance: {}, meanwhile: [cluster.status]}",
	"mistakes":     "  - {id: sN, cluster.status: {}, expect: nobodyN.x == 0}",
}

func allocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// It does not run in parallel, since it counts all memory of the process.
func TestLintGrowsAsTheFileDoes(t *testing.T) {
	for name, step := range growingSteps {
		cost := func(steps int) uint64 {
			body := "steps:\n" + numberedLines(steps, step)
			return allocatedBy(func() {
				if problems := lintText(body); len(problems) > 0 != (name == "mistakes") {
					t.Errorf("%s: %d problems: %.300v", name, len(problems), problems)
				}
			})
		}
		if few, many := cost(200), cost(2000); many > 12*few {
			t.Errorf("%s: 200 steps take %d bytes, and 2,000 take %d", name, few, many)
		}
	}
}

func BenchmarkLint(b *testing.B) {
	for name, step := range growingSteps {
		for _, steps := range []int{200, 2000} {
			body := "steps:\n" + numberedLines(steps, step)
			b.Run(fmt.Sprint(name, "/", steps), func(b *testing.B) {
				for b.Loop() {
					_ = lintText(body)
				}
			})
		}
	}
}

func TestLintRefusesEachCountPastItsLimit(t *testing.T) {
	t.Parallel()
	const steps = "steps: [cluster.status]\n"
	for want, body := range map[string]string{
		"5001 entries, at most 5000":           "steps:\n" + numberedLines(5001, "  - cluster.status"),
		"more than 5000 steps":                 "steps:\n" + numberedLines(2600, growingSteps["loops"]),
		"aspects has 101 entries, at most 100": "aspects:\n" + numberedLines(101, "  - {id: aN, steps: [run.wait: 1s]}"),
		"params has 201 entries, at most 200":  steps + "params:\n" + numberedLines(201, "  pN: 1"),
		"topics has 501 entries, at most 500":  steps + "topics:\n" + numberedLines(501, "  - tN"),
		"table has 1001 entries, at most 1000": steps + "table:\n" + numberedLines(1001, "  - {p: N}"),
		"nested more than 64 deep":             "steps: " + strings.Repeat("[", 70) + strings.Repeat("]", 70),
		"100000000 is above the limit of 256":  steps + "cluster: {brokers: 100000000}",
		"has 257 brokers, at most 256":         steps + "cluster:\n  racks:\n" + numberedLines(257, "    - rN"),
		"has 3000 brokers, at most 256":        steps + "params: {count: 3000}\ncluster: {brokers: '${params.count}'}",
		"10001 is above the limit of 10000":    "steps: [{cluster.status: {}, until: {that: under_replicated == 0, stable: 10001}}]",
		"more than 200 problems":               "steps:\n" + numberedLines(300, growingSteps["mistakes"]),
	} {
		if problems := lintText(body); !strings.Contains(problems.Error(), want) || len(problems) > spec.ProblemsMax+1 {
			t.Errorf("want %q, got %d problems: %.300v", want, len(problems), problems)
		}
	}
}
