package archtest

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/testkit/sourcetree"
)

// notChecks are the targets of the Makefile that need no place in the gate or the search, each with the reason.
var notChecks = map[string]string{
	"help": "lists", "install": "builds", "clean": "removes", "proto": "generates", "pictures": "generates",
	"bench": "measures", "bench-kafka": "measures", "bench-overload": "measures", "bench-partitions": "measures",
	"bench-tiering": "measures", "sim-node": "looks into one seed", "deep": "is the search",
	"test": "is check and check-long", "words": "is part of check", "scenarios-all": "is the search's scenarios",
	"run": "is the gate's broker-scaling",
}

var (
	checkLine   = regexp.MustCompile(`(?m)^ *(?:check "(.*)"|(scenarios .*))$`)
	makeRule    = regexp.MustCompile(`(?m)^([a-z][a-z0-9-]*):([^#=\n]*)## .*\n((?:(?:\t|ifeq|else|endif).*\n)*)`)
	makeCall    = regexp.MustCompile(`(?:\bmake|\$\(MAKE\)) (?:-o \S+ )?((?:[a-z][a-z0-9-]* ?)+)`)
	buildLine   = regexp.MustCompile(`(?m)^//go:build (.*)$`)
	buildTag    = regexp.MustCompile(`!?\w+`)
	partOfCheck = regexp.MustCompile(`(make \S+ [A-Z]+=)\d+/(\d+)`)
	// ofEveryRun are the build tags that a plain `go test` has on Linux, or that planted bugs set.
	ofEveryRun = regexp.MustCompile(`^(!.*|linux|unix|darwin|windows|plant_.*)$`)
)

// checks is what the gate and the search run.
type checks struct {
	commands []string        // their own lines, and the recipes of the targets that they reach
	isRun    map[string]bool // by target of the Makefile
}

func readChecks(t *testing.T) checks {
	t.Helper()
	files := sourcetree.Read(t, ".ci/run", ".ci/deep", "Makefile")
	c := checks{isRun: map[string]bool{}}
	recipes := map[string][]string{}
	for _, rule := range makeRule.FindAllStringSubmatch(files["Makefile"], -1) {
		target, prerequisites, recipe := rule[1], strings.TrimSpace(rule[2]), rule[3]
		c.isRun[target] = false
		recipes[target] = append(strings.Split(recipe, "\n"), "make "+prerequisites)
	}
	for _, line := range checkLine.FindAllStringSubmatch(files[".ci/run"]+files[".ci/deep"], -1) {
		c.commands = append(c.commands, line[1]+line[2])
	}
	for i := 0; i < len(c.commands); i++ { // The list grows while it is read.
		for _, call := range makeCall.FindAllStringSubmatch(c.commands[i], -1) {
			for target := range strings.FieldsSeq(call[1]) {
				if recipes[target] == nil {
					t.Errorf("%q calls the target %s, which the Makefile does not describe", c.commands[i], target)
				}
				if !c.isRun[target] {
					c.isRun[target] = true
					c.commands = append(c.commands, recipes[target]...)
				}
			}
		}
	}
	return c
}

// has reports whether one command has all of these words.
func (c checks) has(words ...string) bool {
	return slices.ContainsFunc(c.commands, func(command string) bool {
		given := strings.Fields(command)
		return !slices.ContainsFunc(words, func(word string) bool { return !slices.Contains(given, word) })
	})
}

func TestEveryTargetThatChecksIsInTheGateOrTheSearch(t *testing.T) {
	c := readChecks(t)
	for target, isRun := range c.isRun {
		if !isRun && notChecks[target] == "" {
			t.Errorf("make %s runs nowhere: add it to .ci/run or .ci/deep, or to notChecks with a reason", target)
		}
	}
	for target := range notChecks {
		if _, exists := c.isRun[target]; !exists {
			t.Errorf("notChecks has %s, which is no target", target)
		}
	}
}

func TestEveryScenarioIsInTheGateOrTheSearch(t *testing.T) {
	c := readChecks(t)
	for file := range sourcetree.Read(t, "scenarios/*/scenario.yaml", "!*/testdata") {
		name := path.Base(path.Dir(file))
		if !c.has("scenarios", name) && !c.has("$scenario", name) && !c.has("run", name) {
			t.Errorf("the scenario %s runs nowhere: add it to a slice of .ci/deep", name)
		}
	}
}

// `make check check-long` and `make fuzz` find every test and fuzz target of the main module that needs no build tag.
// Any other has to be named.
func TestEveryTestAndFuzzTargetIsInTheGateOrTheSearch(t *testing.T) {
	c := readChecks(t)
	for _, command := range c.commands {
		narrows := strings.Contains(command, "FUZZ=") || strings.Contains(command, "PACKAGES=")
		if narrows && strings.HasPrefix(command, "make ") {
			t.Errorf("%q leaves tests or fuzz targets out", command)
		}
	}
	modules := slices.Collect(maps.Keys(sourcetree.Read(t, "*/go.mod")))
	for file, text := range sourcetree.Read(t, "*_test.go", "!*/testdata") {
		dir := path.Dir(file)
		var needs []string
		if slices.ContainsFunc(modules, func(module string) bool { return strings.HasPrefix(file, path.Dir(module)+"/") }) {
			needs = []string{"go", "test", dir}
		}
		for _, tag := range buildTag.FindAllString(strings.TrimPrefix(buildLine.FindString(text), "//go:build"), -1) {
			if !ofEveryRun.MatchString(tag) {
				needs = []string{"-tags", tag, "./" + dir}
			}
		}
		if needs != nil && !c.has(needs...) {
			t.Errorf("%s runs nowhere: no command of .ci/run or .ci/deep has %q", file, needs)
		}
		if needs != nil && strings.Contains(text, "\nfunc Fuzz") {
			t.Errorf("make fuzz cannot build the fuzz target in %s", file)
		}
	}
}

func TestACheckThatIsSplitHasEveryPart(t *testing.T) {
	c := readChecks(t)
	for _, split := range partOfCheck.FindAllStringSubmatch(strings.Join(c.commands, "\n"), -1) {
		parts, _ := strconv.Atoi(split[2]) // It has only digits.
		for part := 1; part <= parts; part++ {
			if command := fmt.Sprintf("%s%d/%d", split[1], part, parts); !slices.Contains(c.commands, command) {
				t.Errorf(".ci/deep has %s, but not %s", split[0], command)
			}
		}
	}
}
