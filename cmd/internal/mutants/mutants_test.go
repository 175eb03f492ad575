package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
)

const program = `package main

import "fmt"

const folded = 2 * 3

func main() {
	calls := 0
	next := func() int {
		calls++
		return calls
	}
	for a := range 4 {
		fmt.Print(a < 2 && next()+1 > 2 ||
			a%3 == 0, folded-a, "a"+fmt.Sprint(a), " ")
	}
	fmt.Println(calls)
}
`

// The reference is the plain way: the operator is replaced in the text, which is compiled for each mutant.
func TestASwitchDoesWhatTheEditedSourceDoes(t *testing.T) {
	root, work := t.TempDir(), t.TempDir()
	tree := fstest.MapFS{"go.mod": {Data: []byte("module tiny\ngo 1.27\n")}, "main.go": {Data: []byte(program)}}
	if err := os.CopyFS(root, tree); err != nil {
		t.Fatal(err)
	}
	all, err := list(t.Context(), root, work, []string{"*.go"})
	if err != nil {
		t.Fatal(err)
	}
	drawn := draw(all, "1", len(all))
	if len(all) != 11 || len(drawn) != 9 {
		t.Fatalf("%d mutants at %d operators, expected 11 at 9", len(all), len(drawn))
	}
	overlay, err := writeOverlay(work, drawn)
	if err != nil {
		t.Fatal(err)
	}
	run := func(chosen string, args ...string) string {
		cmd := exec.Command("go", append([]string{"run"}, args...)...)
		cmd.Dir, cmd.Env = root, append(os.Environ(), chosenVariable+"="+chosen)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
	if got, want := run("", "-overlay", overlay, "."), run("", "."); got != want {
		t.Errorf("without a mutant: got %q, expected %q", got, want)
	}
	for _, m := range drawn {
		edited := program[m.left.start:m.left.end] + m.to.String()
		if m.right != (span{}) {
			left, right := program[m.left.start:m.left.end], program[m.right.start:m.right.end]
			edited = "((" + left + ")" + m.to.String() + "(" + right + "))"
		}
		file := filepath.Join(t.TempDir(), "main.go")
		if err := os.WriteFile(file, []byte(program[:m.whole.start]+edited+program[m.whole.end:]), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, want := run(strconv.Itoa(m.number), "-overlay", overlay, "."), run("", file); got != want {
			t.Errorf("%s: got %q, expected %q", m.name, got, want)
		}
	}
}

func TestAMutantIsCaughtOnlyByFailuresThatComeAndGoWithIt(t *testing.T) {
	for script, isCaught := range map[string]bool{
		`test "$` + chosenVariable + `" != 7`: true,
		`test "$` + chosenVariable + `" != 8`: false,
		`false`:                               false,
		`test -e ran || ! touch ran`:          false, // It fails once.
	} {
		c := &check{name: "a test", dir: t.TempDir(), command: []string{"sh", "-c", script}}
		if got := (bench{work: t.TempDir()}).try(t.Context(), c, "7"); (got != "") != isCaught {
			t.Errorf("%s: caught by %q", script, got)
		}
	}
}

func TestSurvivorsNeedAReasonAndMustBeFew(t *testing.T) {
	for _, one := range []struct {
		caught  int
		reasons string
		holds   bool
	}{
		{9, "#\nlucky\n\tIt changes nothing.\n", true},
		{8, "#\nlucky\n\tIt changes nothing.\n", false},
		{9, "#\nlucky #2\n\tIt changes nothing.\n", false},
		{9, "#\nlucky\n", false},
	} {
		tried := []*mutant{{name: "lucky", site: &site{}}}
		for range one.caught {
			tried = append(tried, &mutant{caughtBy: "a test"})
		}
		if got := report(io.Discard, tried, one.reasons); got != one.holds {
			t.Errorf("%d caught, reasons %q: holds is %t", one.caught, strings.TrimSpace(one.reasons), got)
		}
	}
}
