//go:build corpus

// Package corpus checks that `ister test` finds real bugs of Kafka clients and frameworks, and passes their fixes.
package corpus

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
	names      = flag.String("names", "", "regular expression for the bugs to run, such as '^kafkajs'")
	plan       = flag.String("plan", "default", "default: ister test chooses the faults; named: each bug's own faults")
	only       = flag.String("only", "", "buggy or fixed: run only that version")
	seeds      = flag.Int("seeds", 1, "how many seeds each version runs with")
	sideBySide = flag.Int("side-by-side", 3, "how many runs go on at once")
	cacheDir   = flag.String("cache", "", "directory of the packages; default: ister-corpus in the user's cache")
	keep       = flag.String("keep", "", "directory that keeps the runs; by default they are removed")
	extra      = flag.String("flags", "", "further flags of `ister test`, separated by spaces")
)

const (
	// findWithin is the promised time to a verdict on a bug.
	findWithin = 3 * time.Minute
	// runMax ends a run that hangs.
	runMax = 10 * time.Minute
	// foundPercentMin is the promised share of the bugs that the default plan finds.
	foundPercentMin = 80
)

// version is one half of a bug, with its runs by seed.
type version struct {
	bug
	number  string
	isFixed bool
	command []string
	runs    []outcome
}

// outcome is one run.
type outcome struct {
	took  time.Duration
	code  int
	kinds []string // of its violations
	// stalled is also set if the verdict is inconclusive, since the machine was too busy to be sure of that.
	stalled bool
}

func (o outcome) String() string {
	verdict := map[int]string{0: "pass", 1: "stall", 3: "inconclusive"}[o.code]
	if o.code == 1 && len(o.kinds) > 0 {
		verdict = strings.Join(o.kinds, "+")
	} else if o.code == 3 && o.stalled {
		verdict = "inconclusive (a stall on a busy machine)"
	} else if verdict == "" {
		verdict = "exit " + strconv.Itoa(o.code)
	}
	return fmt.Sprintf("%s in %.0f s", verdict, o.took.Seconds())
}

func TestCorpus(t *testing.T) {
	if *seeds < 1 || *sideBySide < 1 || !slices.Contains([]string{"default", "named"}, *plan) ||
		!slices.Contains([]string{"", "buggy", "fixed"}, *only) {
		t.Fatal("expected -seeds and -side-by-side of 1 or more, -plan default or named, and -only buggy or fixed")
	}
	versions, ister, root := installed(t), absolute(t, *isterBin), t.TempDir()
	if *keep != "" {
		root = absolute(t, *keep)
	}
	var group errgroup.Group
	group.SetLimit(*sideBySide)
	for i := range *seeds {
		for _, v := range versions {
			group.Go(func() (err error) {
				if v.runs[i], err = v.run(t.Context(), ister, root, i+1); err != nil {
					t.Errorf("%s %s, seed %d: %v", v.name, v.number, i+1, err)
				}
				t.Logf("%s %s, seed %d: %s", v.name, v.number, i+1, v.runs[i])
				return nil
			})
		}
	}
	_ = group.Wait() // Failures are reported through t.
	judge(t, versions)
}

func installed(t *testing.T) (versions []*version) {
	t.Helper()
	wanted, err := regexp.Compile(*names)
	if err != nil {
		t.Fatalf("-names: %v", err)
	}
	cache := *cacheDir
	if cache == "" {
		if cache, err = os.UserCacheDir(); err != nil {
			t.Fatalf("%v; give -cache", err)
		}
		cache = filepath.Join(cache, "ister-corpus")
	}
	for _, b := range bugs {
		halves := map[string]*version{"buggy": {number: b.buggy}, "fixed": {number: b.fixed, isFixed: true}}
		for _, half := range []string{"buggy", "fixed"} {
			if v := halves[half]; wanted.MatchString(b.name) && (*only == "" || *only == half) {
				v.bug, v.runs = b, make([]outcome, *seeds)
				if v.command, err = b.install(t.Context(), absolute(t, cache), v.number); err != nil {
					t.Errorf("install %s %s: %v", b.pkg, v.number, err)
					continue
				}
				versions = append(versions, v)
			}
		}
	}
	if len(versions) == 0 {
		t.Fatalf("no bug that matches -names %q is installed", *names)
	}
	return versions
}

// run tests the version in a new working directory.
func (v *version) run(ctx context.Context, ister, root string, seed int) (outcome, error) {
	dir := filepath.Join(root, fmt.Sprintf("%s-%s-%d", v.name, v.number, seed))
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return outcome{code: -1}, err
	}
	ctx, cancel := context.WithTimeout(ctx, runMax)
	defer cancel()
	args := []string{"test", "--input", "orders", "--brokers", "1", "--no-shrink", "--stop-early", "-o", "json"}
	if args = append(args, "--seed", strconv.Itoa(seed)); *plan == "named" || v.isFixed && v.hasOtherBug {
		args = append(args, "--faults", v.faults)
	}
	cmd := exec.CommandContext(ctx, ister,
		slices.Concat(args, v.promise, strings.Fields(*extra), []string{"--"}, v.command)...)
	var stdout, stderr bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 30 * time.Second
	began := time.Now()
	if err := cmd.Run(); cmd.ProcessState == nil {
		return outcome{code: -1}, err
	}
	o := outcome{took: time.Since(began), code: cmd.ProcessState.ExitCode()}
	var result struct {
		Violations []struct{ Kind string }
		Criteria   []struct{ ID, Observed string }
	}
	if err := json.Unmarshal(stdout.Bytes(), &result); err != nil {
		return o, fmt.Errorf("%s, and no JSON (%w):\n%s%s", cmd.ProcessState, err, &stdout, &stderr)
	}
	for _, c := range result.Criteria {
		o.stalled = o.stalled || c.ID == "stalled" && c.Observed != "0" && c.Observed != ""
	}
	for _, violation := range result.Violations {
		if !slices.Contains(o.kinds, violation.Kind) {
			o.kinds = append(o.kinds, violation.Kind)
		}
	}
	return o, os.WriteFile(filepath.Join(dir, "result.json"), stdout.Bytes(), 0o644)
}

// judge prints the table. Every fixed version must pass. Named faults must show every bug, and the default plan must
// show most bugs.
func judge(t *testing.T, versions []*version) {
	t.Helper()
	rows, tried, found := []string{"BUG\tVERSION\tEXPECTED\tSEEDS\tFIRST RUN"}, 0, 0
	for _, v := range versions {
		expected, good := v.effect, 0
		for _, o := range v.runs {
			if v.isFixed && o.code == 0 || !v.isFixed && o.code == 1 && o.took <= findWithin {
				good++
			}
		}
		if v.isFixed {
			expected = "pass"
		} else {
			tried, found = tried+len(v.runs), found+good
		}
		if good < len(v.runs) && (v.isFixed || *plan == "named") {
			t.Errorf("%s %s: %s for %d of %d seeds", v.name, v.number, expected, good, len(v.runs))
		}
		rows = append(rows,
			fmt.Sprintf("%s\t%s\t%s\t%d of %d\t%s", v.name, v.number, expected, good, len(v.runs), v.runs[0]))
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, err := fmt.Fprintf(table, "%s\nfound in %d of %d runs\n", strings.Join(rows, "\n"), found, tried)
	if err := errors.Join(err, table.Flush()); err != nil {
		t.Error(err)
	}
	if 100*found < foundPercentMin*tried {
		t.Errorf("found a bug in %d of %d runs, expected %d %%", found, tried, foundPercentMin)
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
