//go:build unix

package main

import (
	"html"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// reading are the names of admin commands that change nothing.
	reading = strings.Fields("describe explain health lag list members settings show status verify whoami")
	// elsewhere matches flags and commands that reach beyond the cluster, or that do not end by themselves.
	elsewhere = regexp.MustCompile(`addr|url|file|from|follow|with\b|watch|wait|backup|store|context|login|standby|add-node`)
	// missing matches the errors for an example that names what this test does not have.
	missing = regexp.MustCompile(`there is no broker|no such file`)
	// samples fill in open values, by the name of the flag or by the word for the argument in the command's usage.
	samples = map[string]string{
		"broker-id": "1", "node-id": "1", "partition": "0", "topic": "orders",
		"ID": "1", "TOPIC": "orders", "GROUP": "billing", "NAME": "orders",
	}
)

// runnable returns a printed admin command as a line that changes nothing, or "" if there is no such line.
func (p parsed) runnable() string {
	words := strings.Fields(p.command.CommandPath())
	if len(words) < 3 || words[1] != "admin" || p.command.HasSubCommands() || p.command.ValidateArgs(p.arguments) != nil {
		return ""
	}
	fill := func(value, name string) string {
		if openValue.MatchString(value) {
			return samples[strings.Trim(name, "[].")]
		}
		return value
	}
	usage := strings.Fields(strings.Replace(p.command.Use, " [ID]", "", 1))
	for i, argument := range p.arguments {
		words = append(words, fill(argument, usage[min(i+1, len(usage)-1)]))
	}
	for _, name := range slices.Sorted(maps.Keys(p.flags)) {
		if name != "wait" && name != "dry-run" {
			words = append(words, "--"+name+"="+fill(p.flags[name], name))
		}
	}
	isUnfit := func(word string) bool {
		return word == "" || strings.HasSuffix(word, "=") || strings.ContainsAny(word, " :$") || elsewhere.MatchString(word)
	}
	switch {
	case slices.ContainsFunc(words, isUnfit):
		return ""
	case p.command.Flag("dry-run") != nil:
		words = append(words, "--dry-run")
	case !slices.Contains(reading, p.command.Name()):
		return ""
	}
	return strings.Join(words, " ")
}

// The cluster may refuse a command, as when it has no such group. The command must not be wrong usage.
func TestPrintedAdminCommandsRun(t *testing.T) {
	c := newCrew(t, 1)
	c.do("ister admin topics create orders")
	root, tried := wholeTree(), map[string]bool{"": true}
	for _, p := range commandsInSource(t) {
		command, err := p.parse(root)
		isOnlyNamed := len(command.arguments)+len(command.flags) == 0
		if err != nil || p.isInProse || tried[command.runnable()] {
			continue
		}
		line := command.runnable()
		tried[line] = true
		out, status := c.quiet(line)
		isWrongUsage := strings.Contains(out, "[USAGE]") && !isOnlyNamed && !missing.MatchString(out)
		if isWrongUsage || strings.Contains(out, "[INTERNAL]") {
			t.Errorf("%s\n$ %s\n%s(%d)", p, line, out, status)
		}
	}
	if len(tried) < 80 {
		t.Errorf("only %d commands were run", len(tried))
	}
}

const failingScenario = `apiVersion: scenario/v1
id: mine
title: Mine
description: One broker, and a criterion that fails.
risk: additive
setups: [process]
cluster: {brokers: 1}
setup: [{id: cluster, use: cluster.start}]
aspects:
  - id: main
    title: Main
    steps: []
    criteria: [{id: count, title: brokers, metric: cluster.count, op: "==", value: 2}]
`

// A run fails and keeps its cluster, in a directory whose name needs quotes. Then a person who has only ister on the
// PATH types each command of the runner that the terminal or a report shows.
func TestWhatARunPrintsWorksWithOnlyIster(t *testing.T) {
	bin, dir := t.TempDir(), t.TempDir()
	ister, link := filepath.Join(bin, "ister"), filepath.Join(t.TempDir(), "scenario")
	if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", ister, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	dirname, _ := exec.LookPath("dirname") // for repro.sh
	for _, err := range []error{
		os.Symlink(ister, link), os.Symlink(dirname, filepath.Join(bin, "dirname")),
		os.WriteFile(filepath.Join(dir, "mine.yaml"), []byte(failingScenario), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	typeIn := func(words ...string) (string, int) {
		shell := exec.Command("/bin/sh", append([]string{"-c", `"$@"`, "sh"}, words...)...)
		shell.Dir, shell.Env = dir, []string{"PATH=" + bin, "HOME=" + dir, "NO_COLOR=1"}
		out, _ := shell.CombinedOutput()
		return string(out), shell.ProcessState.ExitCode()
	}
	const run = "my runs/first"
	t.Cleanup(func() { typeIn("ister", "scenario", "stop", run) })
	shown, status := typeIn(link, "run", "mine.yaml", "--runs-dir", "my runs", "--run-id", "first", "--keep", "always")
	if status != 1 {
		t.Fatalf("status %d:\n%s", status, shown)
	}
	for _, name := range []string{"summary.md", "report.html"} {
		report, err := os.ReadFile(filepath.Join(dir, run, name))
		if err != nil {
			t.Fatal(err)
		}
		shown += "\n" + html.UnescapeString(string(report))
	}
	if out, status := typeIn(filepath.Join(run, "repro.sh")); status != 1 || !strings.Contains(out, "FAIL") {
		t.Errorf("repro.sh: status %d:\n%s", status, out)
	}
	typed := map[string]bool{}
	for _, p := range commandsIn("the run", shown) {
		line := strings.Join(p.words, " ")
		if typed[line] || !slices.Contains(p.words, "scenario") {
			continue
		}
		typed[line] = true
		// The verdict is a failure, or inconclusive for verify, since the run has no load.
		if out, status := typeIn(p.words...); !slices.Contains([]int{0, 1, 3}, status) {
			t.Errorf("%s: status %d:\n%s", line, status, out)
		}
	}
	if len(typed) < 4 {
		t.Errorf("expected run, stop, verify and report, got %v in:\n%s", typed, shown)
	}
}
