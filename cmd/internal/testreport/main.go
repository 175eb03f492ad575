// Command testreport reads the output of `go test -json`. It prints each package as soon as it has ended, and
// repeats the failures at the end. Plain `go test` prints packages in the order given, so it is silent until the
// slowest has ended.
//
// It imports only the standard library, so that `make check` fetches and compiles nothing else for it.
package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

// lineBytesMax is far above the length of an event, since go test splits long output.
const lineBytesMax = 16 << 20

// event is a line of `go test -json`. Test is empty if the event is about the whole package.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds, without the time in which a parallel test waited for its turn
}

// report holds the events of the packages that still run, and the results of those that have ended.
type report struct {
	running  map[string][]event
	tests    map[string]int // by their last action
	failed   []string       // packages
	failures strings.Builder

	slowFrom time.Duration // 0: no test is slow
	slow     []event
}

func main() {
	log.SetFlags(0)
	slowFrom := flag.Duration("slow", 0, "name the tests that take this long; that fails nothing, since the machine may be busy")
	flag.Parse()
	if err := summarize(os.Stdin, os.Stdout, *slowFrom); err != nil {
		log.Fatal(err)
	}
}

// summarize returns an error unless every package that has begun has passed.
func summarize(in io.Reader, out io.Writer, slowFrom time.Duration) error {
	r := report{running: map[string][]event{}, tests: map[string]int{}, slowFrom: slowFrom}
	printer := log.New(out, "", 0)
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, lineBytesMax)
	for lines.Scan() {
		var e event
		switch err := json.Unmarshal(lines.Bytes(), &e); {
		case err != nil:
			printer.Print(lines.Text())
		case e.Package == "": // the compiler's messages
			r.failures.WriteString(e.Output)
		case e.Test == "" && isEnd(e.Action):
			printer.Print(r.end(e.Package, e.Action == "fail"))
		default:
			r.running[e.Package] = append(r.running[e.Package], e)
		}
	}
	for name := range r.running {
		r.end(name, true)
	}
	slices.SortFunc(r.slow, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range r.slow {
		printer.Printf("SLOW %3.0fs %s %s", e.Elapsed, path.Base(e.Package), e.Test)
	}
	if len(r.slow) > 0 {
		printer.Print("Run a slow test under testing/synctest if it waits, and else list it in cmd/internal/long-tests.txt.")
	}
	printer.Printf("\n%sDONE %d tests passed, %d skipped, %d failed",
		&r.failures, r.tests["pass"], r.tests["skip"], r.tests["fail"])
	if err := lines.Err(); err != nil {
		return fmt.Errorf("read the output of go test: %w", err)
	}
	if len(r.failed) > 0 {
		return fmt.Errorf("FAIL %s", strings.Join(r.failed, " "))
	}
	return nil
}

// noteIfSlow puts a slow subtest in the place of its parent, which has been noted before it.
func (r *report) noteIfSlow(e event) {
	if r.slowFrom == 0 || e.Elapsed < r.slowFrom.Seconds() {
		return
	}
	isParent := func(other event) bool { return other.Package == e.Package && strings.HasPrefix(e.Test, other.Test+"/") }
	r.slow = append(slices.DeleteFunc(r.slow, isParent), e)
}

func isEnd(action string) bool { return action == "pass" || action == "skip" || action == "fail" }

// end counts the tests of a package, and returns the line with its result, after the output of any failures.
func (r *report) end(name string, hasFailed bool) (result string) {
	events := r.running[name]
	delete(r.running, name)
	// Going backwards meets a test's outcome before its output, also if -count repeats the test. After a panic or a
	// timeout a test has no outcome, so its output is kept.
	isSound := map[string]bool{}
	var kept []string
	for _, e := range slices.Backward(events) {
		switch {
		case isEnd(e.Action):
			r.tests[e.Action]++
			isSound[e.Test] = e.Action != "fail"
			r.noteIfSlow(e)
		case e.Output != "" && !isSound[e.Test] && !isProgress(e.Output):
			kept = append(kept, e.Output)
		}
	}
	if len(kept) > 0 {
		result = kept[0]
	}
	if hasFailed {
		slices.Reverse(kept)
		r.failed = append(r.failed, name)
		result = strings.Join(kept, "")
		r.failures.WriteString(result + "\n")
	}
	return result
}

// isProgress reports a line such as "=== RUN".
func isProgress(output string) bool { return strings.HasPrefix(output, "=== ") }
