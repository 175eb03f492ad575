package byhand

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/internal/testkit/sourcetree"
)

var (
	startsBrokers = regexp.MustCompile(
		`(\bister|\$\{?\w+\}?)"? broker( +[->&"$\\]|$)|\bister"? dev\b.*&|\bdocker[- ]compose\b.* up\b`)
	// fixedPort matches an address on this machine that does not come from a variable.
	fixedPort = regexp.MustCompile(`(127\.0\.0\.1|localhost):(\d|\$\(\()|-(addr|exporter|port|dport)[ =]:?\d+([^.\d]|$)`)
	// hasDefaultPort matches the clients that connect to a port of their own choice unless they are given one.
	hasDefaultPort = regexp.MustCompile(
		`\bmosquitto_pub |go run \./clients|java example|\./\w+\.py\b|ister-\w+-example `)
	bindsScript = regexp.MustCompile(`(?m)^binding=\$\(ISTER_PRACTICE='' .* practice\b.*\)\neval "\$binding"$`)
)

// unbound lists how a page that starts brokers could reach another cluster.
func unbound(page string) (problems []string) {
	parse := ParsePage
	if strings.Contains(page, "\n"+Section+"\n") {
		parse = Parse
	}
	blocks, _ := parse(page)
	var lines []Line
	for _, block := range blocks {
		lines = append(lines, block.Lines...)
	}
	if !slices.ContainsFunc(lines, func(l Line) bool { return startsBrokers.MatchString(l.Command) }) {
		return nil
	}
	// Only the build of ister may come before the binding.
	first := lines[slices.IndexFunc(lines, func(l Line) bool { return !strings.Contains(l.Command, "$WORK/bin") })]
	if first.Command != practice.Line {
		problems = append(problems, fmt.Sprintf("%d: begin with: %s", first.Number, practice.Line))
	}
	for _, line := range lines {
		usesDefault := hasDefaultPort.MatchString(line.Command) && !practiceVariable.MatchString(line.Command)
		if usesDefault || fixedPort.MatchString(line.Command) {
			problems = append(problems, fmt.Sprintf("%d: give the address by a variable such as $KAFKA1", line.Number))
		}
	}
	return problems
}

func TestEveryPageThatStartsBrokersIsBoundToThem(t *testing.T) {
	for name, page := range sourcetree.Read(t, "*.md", "!*/testdata") {
		for _, problem := range unbound(page) {
			t.Errorf("%s:%s", name, problem)
		}
	}
}

func TestEveryScriptThatStartsBrokersIsBoundToThem(t *testing.T) {
	// example-brokers.sh runs no client. It starts brokers for a cluster that its caller names.
	for name, script := range sourcetree.Read(t, "*.sh", ".ci", "!*/testdata", "!setups/attach/example-brokers.sh") {
		if at := bindsScript.FindStringIndex(script); at != nil {
			script = script[:at[0]]
		}
		for i, line := range strings.Split(script, "\n") {
			command, _ := splitRemark(line)
			isHelpText := strings.HasSuffix(command, "...")
			if startsBrokers.MatchString(command) && !isHelpText {
				t.Errorf("%s:%d: first bind the script, as clients/kcat/roundtrip.sh does", name, i+1)
			}
		}
	}
}

func TestUnboundPagesAreFound(t *testing.T) {
	const bound = practice.Line + "\nister broker >b1.log &\n"
	for lines, want := range map[string]int{
		"ister broker &":                         1,
		"b() { $NEXT broker --join & }":          1,
		"docker compose up -d":                   1,
		"ister admin topics delete a\n" + bound:  1,
		bound + "kcat -P -b localhost:6650 -t a": 1,
		bound + "ister health --admin-addr 5005": 1,
		bound + "./roundtrip.py":                 1,
		bound + "kcat -P -b $KAFKA1 -t a":        0,
		"ister admin brokers list":               0,
	} {
		if got := unbound("```bash\n" + lines + "\n```\n"); len(got) != want {
			t.Errorf("%q: got %q, want %d problems", lines, got, want)
		}
	}
}

func TestAPageThatChangesTheDecoyFails(t *testing.T) {
	// This ister keeps records in a file, and does nothing else.
	const ister = "#!/bin/sh\ncase $1 in produce) cat >>\"$HOME/records\" ;; consume) cat \"$HOME/records\" ;; esac\n"
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "ister"), []byte(ister), 0o700); err != nil {
		t.Fatal(err)
	}
	tryer := New(Options{Bin: bin, Decoy: true})
	for line, want := range map[string]State{"ister consume orders": Pass, "echo x | ister produce orders": Fail} {
		if r := tryer.Try(t.Context(), "page.md", "page", []Block{{Lines: []Line{{Command: line}}}}); r.State != want {
			t.Errorf("%s: got %s (%s), want %s", line, r.State, r.Problem, want)
		}
	}
}
