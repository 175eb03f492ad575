package catalog

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// The method: each figure in a fault's columns Bound and Scope of docs/guarantees.md must belong to one of the bounds
// below. Each bound says where a test of that fault has the figure. So neither the page nor a test can change alone.

const repository = "../../.."

// bound is one promise in the column Bound or Scope.
type bound struct {
	// words are those of the page, with %s in place of the figure. test is listed for the same fault.
	words, test string
	// gapsOf chooses the steps of the scenario test whose produce gap is promised. The figure is in seconds.
	gapsOf func(*spec.Step) bool
	// file has the figure of a Go test, in the source text code, which has %s in its place.
	file, code string
}

// changes chooses the steps that move partitions or restart brokers in order.
func changes(s *spec.Step) bool {
	return slices.Contains([]string{
		"broker.join", "broker.unload", "brokers.rebalance", "cluster.decommission", "cluster.remove", "cluster.roll",
		"cluster.transfer", "topic.move",
	}, s.Use)
}

// cuts chooses the steps that cut a broker off in one direction, or in both. The steps of the aspect without a majority
// are left out, since the page promises no gap for that.
func cuts(oneWay bool) func(*spec.Step) bool {
	return func(s *spec.Step) bool {
		return s.Use == "network.cut_off" && (s.With["direction"] != nil) == oneWay && !strings.HasPrefix(s.ID, "split_")
	}
}

func freezes(s *spec.Step) bool { return s.Use == "broker.pause" }

var bounds = []bound{
	{words: "no gap above %s s", test: "broker-scaling", gapsOf: changes},
	{words: "no gap above %s s", test: "rolling-restart", gapsOf: changes},
	{words: "%s s if packets are lost in one direction", test: "one-way-loss", gapsOf: cuts(true)},
	{words: "%s s if packets are lost in one direction", test: "partition-and-heal", gapsOf: cuts(true)},
	{words: "%s s if in both", test: "partition-and-heal", gapsOf: cuts(false)},
	{words: "%s s if the broker is frozen", test: "partition-and-heal", gapsOf: freezes},
	{
		words: "within %s ms if its kernel closes", test: "TestKilledNodeIsFencedAtOnce",
		file: "broker/internal/controlplane/liveness_test.go", code: "if took > %s*time.Millisecond {\n\t\t\tt.Errorf(\"took",
	},
	{
		words: "(%s ms for the controller)", test: "TestKilledControllerIsReplacedAndFenced",
		file: "broker/internal/controlplane/liveness_test.go", code: "id(old)).Sub(start); took > %s*time.Millisecond",
	},
	{
		words: "its lease of %s ms", test: "TestSilentNodeIsFencedWhenItsLeaseIsOut",
		file: "broker/internal/metadata/node_lease.go", code: "const UsualLease = %s * time.Millisecond",
	},
	{
		words: "and %s heartbeats", test: "TestSilentNodeIsFencedWhenItsLeaseIsOut",
		file: "broker/internal/controlplane/virtual_test.go", code: "took > lease+%s*heartbeat",
	},
	{
		words: "heartbeats of %s ms", test: "TestSilentNodeIsFencedWhenItsLeaseIsOut",
		file: "broker/internal/controlplane/types.go", code: "set(&t.Heartbeat, %s*time.Millisecond)",
	},
	{
		words: "min ISR is at least %s", test: "TestLastReplicaStandingWaitsForAnEligibleOne",
		file: "broker/internal/dataplane/unclean_test.go", code: `metadata.KeyMinISR: "%s"`,
	},
	{
		words: "no gap above %s s", test: "TestWritesResumeOverSlowLinks",
		file: "broker/internal/node/slow_links_test.go", code: "bound := %s*time.Second +",
	},
	{
		words: "%s round trips", test: "TestWritesResumeOverSlowLinks",
		file: "broker/internal/node/slow_links_test.go", code: "+ %s*2*c.delay",
	},
	{
		words: "delays of %s ms", test: "TestWritesResumeOverSlowLinks",
		file: "broker/internal/node/slow_links_test.go", code: `"the survivors", %s * time.Millisecond`,
	},
	{
		words: "to %s s in each direction", test: "TestWritesResumeOverSlowLinks",
		file: "broker/internal/node/slow_links_test.go", code: `"all", %s * time.Second`,
	},
	{
		words: "within %s s of the hung sync", test: "TestLeaderWhoseSyncHangsIsReplacedInTime",
		file: "broker/internal/node/hung_disk_test.go", code: "took > %s*time.Second",
	},
	{
		words: "%s s if another broker leads", test: "TestNoClientWaitsForTheHungReadOfAFormerLeader",
		file: "broker/internal/node/hung_disk_test.go", code: "d.elect(d.controller()) }, %s * time.Second, true}",
	},
	{
		words: "%s s if the broker gets no metadata", test: "TestNoClientWaitsForTheHungReadOfAFormerLeader",
		file: "broker/internal/node/hung_disk_test.go", code: "d.cut(d.leader) }, %s * time.Second, true}",
	},
	{
		words: "is replaced within %s s", test: "TestControllerWhoseDiskHangsIsReplaced",
		file: "broker/internal/controlplane/virtual_test.go", code: "if took > %s*time.Second {\n\t\t\tt.Errorf(\"it took %%v until others",
	},
	{
		words: "stalls of up to %s s", test: "stalls-harmless",
		file: "broker/internal/sim/histories/steps_stalls.go", code: "time.Millisecond, %s * time.Second}",
	},
	{
		words: "by at most %s hour", test: "TestNodeTimeGoesOnOverAStop",
		file: "internal/recordage/recordage.go", code: "const DowntimeMax = %s * time.Hour",
	},
	{
		words: "(%s s) if it hangs", test: "TestLagLimitIsASetting",
		file: "broker/internal/node/overload_test.go", code: "LeavesAfter(t, %s*time.Second, \"\")",
	},
	{
		words: "more than %s syncs", test: "TestBulkWorkDelaysNoOtherTopic",
		file: "broker/internal/dataplane/bystander_test.go", code: "bystanderSyncs = %s\n",
	},
	{
		words: "within %s s if it limps", test: "TestSickFollowerLeavesAndHoldsNobodyBack",
		file: "broker/internal/node/overload_test.go", code: "if took > %s*time.Second {\n\t\t\t\t\tt.Error(\"that is more",
	},
	{
		words: "up to %s times", test: "TestPatienceGrowsWithElectionsAndGoesAgain",
		file: "broker/internal/quorum/patience_test.go", code: `"and still does not", time.Minute, time.Second, %s}`,
	},
	{
		words: "a stall of %s ms", test: "TestStallsOfTheControllerStopCausingElections",
		file: "broker/internal/node/slow_disks_test.go", code: "%s * time.Millisecond: 0, time.Second",
	},
	{
		words: "stalls of %s ms that recur", test: "TestStallsOfTheControllerStopCausingElections",
		file: "broker/internal/node/slow_disks_test.go", code: "%s * time.Millisecond: 1,",
	},
	{
		words: "usual timeout of %s ms", test: "TestPatienceGrowsWithElectionsAndGoesAgain",
		file: "broker/internal/quorum/patience_test.go", code: "time.Duration(c.want)*%s*time.Millisecond",
	},
	{
		words: "no gap above %s s", test: "TestWritesResumeOverSlowDisks",
		file: "broker/internal/node/slow_disks_test.go", code: "bound := %s*time.Second +",
	},
	{
		words: "and %s syncs", test: "TestWritesResumeOverSlowDisks",
		file: "broker/internal/node/slow_disks_test.go", code: "+ %s*c.sync",
	},
	{
		words: "%s ms more if", test: "TestWritesResumeOverSlowDisks",
		file: "broker/internal/node/slow_disks_test.go", code: "bound += %s * time.Millisecond",
	},
	{
		words: "syncs of %s ms", test: "TestWritesResumeOverSlowDisks",
		file: "broker/internal/node/slow_disks_test.go", code: "survivors\", %s * time.Millisecond",
	},
	{
		words: "ms to %s ms", test: "TestWritesResumeOverSlowDisks",
		file: "broker/internal/node/slow_disks_test.go", code: "survivors\", %s * time.Millisecond",
	},
	{
		words: "gets %s %%", test: "TestStoppedPartitionHoldsNothingThatOthersNeed",
		file: "broker/internal/node/overload_faults_test.go", code: "rate < narrowRate*%s/100",
	},
	{
		words: "rate after %s s", test: "TestStoppedPartitionHoldsNothingThatOthersNeed",
		file: "broker/internal/node/overload_faults_test.go", code: "c.wait(%s * time.Second)\n\t\t\t\t\tif acks",
	},
	{
		words: "take %s s more", test: "TestStoppedPartitionHoldsNothingThatOthersNeed",
		file: "broker/internal/node/overload_faults_test.go", code: "c.wait(%s * time.Second) // The flood",
	},
}

const figure = `(\d+(?:\.\d+)?)`

var (
	anyFigure  = regexp.MustCompile(figure)
	linkTarget = regexp.MustCompile(`\]\([^)]*\)`)
	// boldName begins the row or the paragraph of a guarantee or a fault. The tables of tests repeat the name.
	boldName = regexp.MustCompile(`(?m)^\|? ?\*\*([^*]+?)\.?\*\*`)
)

func textOf(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// guaranteesUnder returns the page's text from a heading to the next one of the same level.
func guaranteesUnder(t *testing.T, heading string) string {
	t.Helper()
	_, text, ok := strings.Cut(textOf(t, "docs/guarantees.md"), "\n"+heading+"\n")
	if !ok {
		t.Fatalf("guarantees.md has no heading %q", heading)
	}
	level, _, _ := strings.Cut(heading, " ")
	text, _, _ = strings.Cut(text, "\n"+level+" ")
	return text
}

// rowsUnder returns the cells of the tables under a heading, without their headers.
func rowsUnder(t *testing.T, heading string, columns int) [][]string {
	t.Helper()
	var rows [][]string
	for line := range strings.Lines(guaranteesUnder(t, heading)) {
		switch {
		case strings.HasPrefix(line, "|-"):
			rows = rows[:len(rows)-1] // The row before it was a header.
		case strings.HasPrefix(line, "|"):
			cells := strings.Split(line, "|")
			if len(cells) != columns+2 {
				t.Fatalf("%s: expected %d columns in %s", heading, columns, line)
			}
			rows = append(rows, cells[1:columns+1])
		}
	}
	return rows
}

// nameOfRow returns the name in bold with which a row begins.
func nameOfRow(t *testing.T, cells []string) string {
	t.Helper()
	name := boldName.FindStringSubmatch(cells[0])
	if name == nil {
		t.Fatalf("%s: begin the row with a name in bold, and list its tests under that name", cells[0])
	}
	return name[1]
}

// A promise and its tests are in different tables, so neither may be added or removed alone.
func TestEveryPromiseHasItsTestsListed(t *testing.T) {
	for _, part := range []struct {
		promises, tests string
		columns         int
	}{
		{"## What holds", "### Tests of the guarantees", 2},
		{"## Under faults", "### Tests of the faults", 3},
	} {
		for _, cells := range rowsUnder(t, part.promises, part.columns) {
			nameOfRow(t, cells) // A row without a name would escape the comparison.
		}
		var promised, tested []string
		for _, name := range boldName.FindAllStringSubmatch(guaranteesUnder(t, part.promises), -1) {
			promised = append(promised, name[1])
		}
		for _, cells := range rowsUnder(t, part.tests, 3) {
			if strings.TrimSpace(cells[2]) != "" {
				tested = append(tested, strings.TrimSpace(cells[0]))
			}
		}
		tested = slices.Compact(tested)
		if !slices.Equal(promised, tested) {
			t.Errorf("%q names\n%q, but %q names\n%q", part.promises, promised, part.tests, tested)
		}
	}
}

func TestEveryPromisedBoundIsThatOfItsTest(t *testing.T) {
	scopeOf, testsOf := map[string]string{}, map[string]string{}
	for _, cells := range rowsUnder(t, "### Tests of the faults", 3) {
		fault := strings.TrimSpace(cells[0])
		scopeOf[fault] += cells[1]
		testsOf[fault] += cells[2]
	}
	found := map[int]bool{}
	for _, cells := range rowsUnder(t, "## Under faults", 3) {
		fault := nameOfRow(t, cells)
		promise, tests := linkTarget.ReplaceAllString(cells[2]+scopeOf[fault], "]"), testsOf[fault]
		compared := map[int]bool{} // by where the figure begins
		for i, b := range bounds {
			words := regexp.MustCompile(fmt.Sprintf(regexp.QuoteMeta(b.words), figure))
			at := words.FindStringSubmatchIndex(promise)
			if at == nil || !strings.Contains(tests, b.test+"`") {
				continue
			}
			found[i], compared[at[2]] = true, true
			b.compare(t, promise[at[2]:at[3]])
		}
		for _, at := range anyFigure.FindAllStringIndex(promise, -1) {
			if !compared[at[0]] {
				t.Errorf("%s: no test is compared with %s: add it to bounds", fault, promise[at[0]:at[1]])
			}
		}
	}
	for i, b := range bounds {
		if !found[i] {
			t.Errorf("no row promises %q and names %s", b.words, b.test)
		}
	}
}

func (b bound) compare(t *testing.T, promised string) {
	t.Helper()
	if b.gapsOf != nil {
		b.compareGaps(t, promised)
		return
	}
	// Go leaves out a factor of 1.
	code := strings.Replace(fmt.Sprintf(b.code, promised), "= 1 * ", "= ", 1)
	if !strings.Contains(textOf(t, b.file), code) {
		t.Errorf("the page says %q, but %s does not have %q", fmt.Sprintf(b.words, promised), b.file, code)
	}
}

// compareGaps checks that a criterion bounds the produce gap of each chosen step, by what the page promises.
func (b bound) compareGaps(t *testing.T, seconds string) {
	t.Helper()
	s, err := Shipped(b.test)
	if err != nil {
		t.Fatal(err)
	}
	chosen := 0
	for _, a := range s.Aspects {
		for _, step := range spec.Flatten(a.Steps) {
			if !b.gapsOf(step) {
				continue
			}
			chosen++
			if got := gapBound(s, a, step); got != seconds {
				t.Errorf("%s: the gap of step %s is promised at %s s, and bounded by %s", b.test, step.ID, seconds, got)
			}
		}
	}
	if chosen == 0 {
		t.Errorf("%s has no step that tests %q", b.test, fmt.Sprintf(b.words, seconds))
	}
}

// settlesInto reports a load.during whose settle time is computed from the last of some steps, so that it reaches into
// the step after them.
func settlesInto(look *spec.Step, before []*spec.Step) bool {
	settle := look.With["settle"]
	if settle == nil || len(before) == 0 {
		return false
	}
	return slices.Contains(settle.Reads(), spec.Ref{Step: before[len(before)-1].ID, Output: "took_ms"})
}

// gapBound is the bound, in seconds, that an aspect puts on the produce gap during a step: by a load.during of
// that step, or else by a later load.verify, which measures the whole load.
func gapBound(s *spec.Scenario, a *spec.Aspect, step *spec.Step) string {
	params, _ := s.ResolveParams(nil)
	steps := spec.Flatten(a.Steps)
	for _, look := range steps[slices.Index(steps, step):] {
		measures := look.Use == "load.verify"
		if look.Use == "load.during" {
			of, _ := look.With["step"].Constant()
			measures = spec.Format(of) == step.ID || settlesInto(look, steps[:slices.Index(steps, step)])
		}
		if !measures {
			continue
		}
		for _, c := range a.Criteria {
			if c.Metric.String() != look.ID+".produce_gap_ms" || c.Op != "<" {
				continue
			}
			if ms, err := c.Value.Eval(spec.Values{"params": params}); err == nil {
				return spec.Format(ms.(float64) / 1000)
			}
		}
	}
	return "nothing"
}
