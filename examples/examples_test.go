//go:build examples

// Package examples checks that `ister test` catches each bug in this directory and passes each fixed program.
package examples

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"
)

var (
	isterBin   = flag.String("ister-bin", "../bin/ister", "the ister binary")
	seeds      = flag.Int("seeds", 10, "how many seeds each program runs with")
	firstSeed  = flag.Int("first-seed", 1, "the first of these seeds")
	names      = flag.String("names", "", "regular expression for the programs to run, such as 'no_flush|_fixed$'")
	sideBySide = flag.Int("side-by-side", 1, "how many runs go on at once")
	quick      = flag.Bool("quick", false, "only the pairs that CI runs, with one seed and a short budget")
	keep       = flag.String("keep", "", "directory that keeps the runs; by default they are removed")
	extra      = flag.String("flags", "", "further flags of `ister test`, separated by spaces")
)

const (
	// catchWithin is the promised time to a verdict on a bug.
	catchWithin = 60 * time.Second
	// runMax ends a run that hangs.
	runMax = 5 * time.Minute
)

// pair is a program with a bug and its fixed twin, which make the same promise.
type pair struct {
	language, name string
	promise        []string // flags of `ister test`
	violation      string   // the kind that the bug must be reported as
	isQuick        bool
}

func toTopic(expect string, more ...string) []string {
	return append([]string{"--output", "invoices", "--expect", expect}, more...)
}

var pairs = []pair{
	{"python", "commit_before_processing", toTopic("at-least-once"), "lost", true},
	{"python", "auto_commit_async", toTopic("at-least-once"), "lost", false},
	{"python", "no_flush_before_commit", toTopic("at-least-once"), "lost", false},
	{"python", "no_idempotence", toTopic("minimal-duplicates"), "duplicated", false},
	{"python", "non_idempotent_sink", []string{
		"--output-command", `sqlite3 -cmd '.timeout 10000' invoices.db 'SELECT id FROM invoices'`,
		"--expect", "exactly-once",
	}, "duplicated", false},
	{"python", "windowed_count", []string{"--output", "totals", "--expect", "same-result", "--no-shrink"}, "lost", false},
	{"python", "join", toTopic("same-result", "--input", "payments", "--no-shrink"), "lost", false},
	{"python", "outbox", toTopic("at-least-once", "--postgres", "local", "--no-shrink"), "lost", false},
	{"python", "payment", []string{
		"--http", "payments", "--output-http", "payments", "--expect", "exactly-once",
	}, "duplicated", false},
	{"python", "chain", toTopic("at-least-once", "--no-shrink"), "lost", false},
	{"go", "ignored_delivery_error", toTopic("at-least-once"), "lost", false},
	{"go", "retry_reorders", toTopic("at-least-once", "--ordered"), "reordered", false},
	{"go", "read_uncommitted", toTopic("exactly-once"), "aborted", true},
	{"java", "OffsetsOutsideTransaction", toTopic("exactly-once"), "duplicated", false},
	{"java", "NoCommitOnRevocation", toTopic("minimal-duplicates"), "duplicated", false},
}

// within is the promised time to a verdict on the bug.
func (p pair) within() time.Duration {
	switch p.name {
	case "windowed_count", "join": // It comes after the whole plan and the runs without faults.
		return runMax
	case "outbox", "chain": // An input may wait between two stages for the stall timeout.
		return 3 * catchWithin
	}
	return catchWithin
}

// program is one half of a pair, with its runs by seed.
type program struct {
	pair
	isFixed bool
	command []string
	runs    []outcome
}

// outcome is one run. An empty problem means that it ended as it must.
type outcome struct {
	took    time.Duration
	problem string
}

func TestExamples(t *testing.T) {
	if *quick {
		*seeds, *extra = 1, "--budget 45s --no-shrink "+*extra
	}
	if *seeds < 1 || *sideBySide < 1 {
		t.Fatalf("got -seeds %d and -side-by-side %d, expected 1 or more of each", *seeds, *sideBySide)
	}
	programs := selected(t)
	ister, root := absolute(t, *isterBin), t.TempDir()
	if *keep != "" {
		root = absolute(t, *keep)
	}
	launchers := map[string]launcher{}
	for _, p := range programs {
		if launchers[p.language] == nil {
			launchers[p.language] = build(t, p.language)
		}
		p.command, p.runs = launchers[p.language](p.name), make([]outcome, *seeds)
	}
	var group errgroup.Group
	group.SetLimit(*sideBySide)
	for i := range *seeds {
		for _, p := range programs {
			group.Go(func() error {
				seed, start := *firstSeed+i, time.Now()
				err := p.run(t.Context(), ister, root, seed)
				p.runs[i].took = time.Since(start)
				if err == nil && !p.isFixed && p.runs[i].took > p.within() {
					err = fmt.Errorf("caught after %.0f s, expected within %s", p.runs[i].took.Seconds(), p.within())
				}
				if err != nil {
					p.runs[i].problem = err.Error()
					t.Errorf("%s, seed %d: %v", p.name, seed, err)
				} else {
					t.Logf("%s, seed %d: as expected, in %.0f s", p.name, seed, p.runs[i].took.Seconds())
				}
				return nil
			})
		}
	}
	_ = group.Wait() // Failures are reported through t.
	printTable(t, programs)
}

func selected(t *testing.T) []*program {
	t.Helper()
	wanted, err := regexp.Compile(*names)
	if err != nil {
		t.Fatalf("-names: %v", err)
	}
	var programs []*program
	for _, bug := range pairs {
		fixed := bug
		if fixed.name += "_fixed"; bug.language == "java" {
			fixed.name = bug.name + "Fixed"
		}
		for _, p := range []*program{{pair: bug}, {pair: fixed, isFixed: true}} {
			if wanted.MatchString(p.name) && (p.isQuick || !*quick) {
				programs = append(programs, p)
			}
		}
	}
	if len(programs) == 0 {
		t.Fatalf("no program matches -names %q", *names)
	}
	return programs
}

// launcher gives the command line of a program.
type launcher func(name string) []string

// build compiles all programs of a language.
func build(t *testing.T, language string) launcher {
	t.Helper()
	source, out := absolute(t, language), t.TempDir()
	do := func(command ...string) {
		cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
		cmd.Dir = source
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, output)
		}
	}
	switch language {
	case "go":
		do("go", "build", "-o", out, "./...")
		return func(name string) []string { return []string{filepath.Join(out, name)} }
	case "java":
		classPath := out + string(os.PathListSeparator) + filepath.Join(out, "*")
		files, _ := filepath.Glob(filepath.Join(source, "*.java")) // The pattern is well-formed.
		do("mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory="+out)
		do(append([]string{"javac", "-d", out, "-cp", classPath}, files...)...)
		// Each restart is a new JVM, which the optimizing compiler only makes costlier.
		return func(name string) []string { return []string{"java", "-XX:TieredStopAtLevel=1", "-cp", classPath, name} }
	}
	// A distribution installs confluent_kafka for its own interpreter, which need not be first on the PATH.
	for _, python := range []string{"python3", "/usr/bin/python3"} {
		if exec.Command(python, "-c", "import confluent_kafka").Run() == nil {
			return func(name string) []string { return pythonProgram(python, filepath.Join(source, name)) }
		}
	}
	t.Fatal("python3 cannot import confluent_kafka: install it (on Debian: python3-confluent-kafka)")
	return nil
}

// pythonProgram is a script, or the flags for a file of services, whose commands begin with python3.
func pythonProgram(python, name string) []string {
	if _, err := os.Stat(name + ".yaml"); err != nil {
		return []string{python, name + ".py"}
	}
	flags := []string{"--services", name + ".yaml"}
	if filepath.IsAbs(python) {
		flags = append(flags, "--env", "PATH="+filepath.Dir(python)+string(os.PathListSeparator)+os.Getenv("PATH"))
	}
	return flags
}

// run tests the program in a new working directory, and says how the result differs from the expected one.
func (p *program) run(ctx context.Context, ister, root string, seed int) error {
	dir := filepath.Join(root, fmt.Sprintf("%s-%d", p.name, seed))
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return err
	}
	if *keep == "" {
		defer func() { _ = os.RemoveAll(dir) }() // The end of the test tries again, and reports a failure.
	}
	ctx, cancel := context.WithTimeout(ctx, runMax)
	defer cancel()
	common := []string{"test", "--input", "orders", "--seed", strconv.Itoa(seed), "-o", "json", "--stop-early"}
	command := p.command
	if command[0] != "--services" {
		command = append([]string{"--"}, command...)
	}
	cmd := exec.CommandContext(ctx, ister, slices.Concat(common, p.promise, strings.Fields(*extra), command)...)
	var stdout, stderr bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 30 * time.Second
	if err := cmd.Run(); cmd.ProcessState == nil {
		return err
	}
	var result struct{ Violations []struct{ Kind string } }
	if err := json.Unmarshal(stdout.Bytes(), &result); err != nil {
		return fmt.Errorf("%s, and no JSON (%w):\n%s%s", cmd.ProcessState, err, &stdout, &stderr)
	}
	var kinds []string
	for _, violation := range result.Violations {
		if !slices.Contains(kinds, violation.Kind) {
			kinds = append(kinds, violation.Kind)
		}
	}
	switch code := cmd.ProcessState.ExitCode(); {
	case p.isFixed && code != 0:
		return fmt.Errorf("exit %d %v, expected exit 0\n%.2000s%s", code, kinds, &stdout, &stderr)
	case !p.isFixed && (code != 1 || !slices.Contains(kinds, p.violation)):
		return fmt.Errorf("exit %d %v, expected exit 1 [%s]\n%.2000s%s", code, kinds, p.violation, &stdout, &stderr)
	}
	return nil
}

func printTable(t *testing.T, programs []*program) {
	t.Helper()
	rows := []string{"PROGRAM\tLANGUAGE\tEXPECTED\tSEEDS\tMEDIAN\tSLOWEST\tFIRST PROBLEM"}
	for _, p := range programs {
		expected, good, problem := p.violation, 0, ""
		if p.isFixed {
			expected = "pass"
		}
		var seconds []float64
		for i, run := range p.runs {
			seconds = append(seconds, run.took.Seconds())
			if run.problem == "" {
				good++
			} else if problem == "" {
				problem, _, _ = strings.Cut(fmt.Sprintf("seed %d: %s", *firstSeed+i, run.problem), "\n")
			}
		}
		slices.Sort(seconds)
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%d of %d\t%.0f s\t%.0f s\t%s",
			p.name, p.language, expected, good, len(p.runs), seconds[len(seconds)/2], slices.Max(seconds), problem))
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, err := fmt.Fprintln(table, strings.Join(rows, "\n"))
	if err := errors.Join(err, table.Flush()); err != nil {
		t.Error(err)
	}
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}
