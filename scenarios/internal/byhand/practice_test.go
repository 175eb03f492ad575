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
		`(\bister|\$\{?\w+\}?)"? broker( +[->&"$\\]|$)|\bister"? dev\b.*&|\bdocker[- ]compose\b.* up\b|^` + startLine)
	// client and broker match one command, in a line without its quoted parts.
	client = regexp.MustCompile(`\bister (admin|produce|consume|prove|perf|top)\b.*?( -- |[|;&]|$)`)
	broker = regexp.MustCompile(`\bister broker\b[^|;&]*`)
	// harmsAnyShell matches what needs no practice to do harm. In a zsh without jobs, $! is 0: the whole process group.
	harmsAnyShell = regexp.MustCompile(`\b(rm|mv|touch) (-\w+ )?\w|\bkill (-\w+ )?(\$\w+ )*\$!|\bdocker-compose \w`)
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
	if first := lines[0]; first.Command != practice.Line && !strings.HasPrefix(first.Command, startLine) {
		problems = append(problems, fmt.Sprintf("%d: begin with `%s`, or with: %s", first.Number, startLine, practice.Line))
	}
	for _, line := range lines {
		if advice := needsItsShell(line.Command); advice != "" {
			problems = append(problems, fmt.Sprintf("%d: %s", line.Number, advice))
		}
		usesDefault := hasDefaultPort.MatchString(line.Command) && !practiceVariable.MatchString(line.Command)
		if usesDefault || fixedPort.MatchString(line.Command) {
			problems = append(problems, fmt.Sprintf("%d: give the address by a variable such as $KAFKA1", line.Number))
		}
	}
	return problems
}

// needsItsShell says how to mend a line that would reach something else if it were pasted alone.
func needsItsShell(command string) string {
	bare := quoted.ReplaceAllString(command, "''")
	for _, one := range client.FindAllString(bare, -1) {
		if !strings.Contains(one, " --"+practice.Flag) {
			return "add --" + practice.Flag
		}
	}
	for _, one := range broker.FindAllString(bare, -1) {
		if !strings.Contains(one, "--admin-addr $") && !strings.Contains(command, practice.Variable+":?") {
			return "give the broker --admin-addr $ADMIN1"
		}
	}
	if harmsAnyShell.MatchString(bare) {
		return `name its object by a variable, such as $B1 or "${ISTER_PRACTICE:?}"/b1`
	}
	return ""
}

// A zsh as it ships takes a comment for arguments.
func TestTheFirstPagesAreShortAndNeedNothingOfAShell(t *testing.T) {
	pages := sourcetree.Read(t, "*.md")
	variableOrComment := regexp.MustCompile(`\$[^(]|\w=|#|\bcd `)
	for _, name := range []string{"README.md", "SKILL.md"} {
		blocks, _ := Parse(pages[name])
		text, count := strings.Split(pages[name], "\n"), 0
		for _, block := range blocks {
			for _, line := range block.Lines {
				count++
				if found := variableOrComment.FindString(text[line.Number-1]); found != "" {
					t.Errorf("%s:%d has %q", name, line.Number, found)
				}
			}
		}
		if count == 0 || count > 15 {
			t.Errorf("%s has %d lines to type, want 1 to 15", name, count)
		}
	}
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
	const bound = practice.Line + "\nister broker --admin-addr $ADMIN1 >b1.log &\n"
	for lines, want := range map[string]int{
		"ister broker &":                       2,
		bound + "ister admin brokers remove 4": 1,
		bound + "ister prove -- ister admin brokers remove 4 --practice": 1,
		bound + "rm -r b1":        1,
		bound + "kill $! && wait": 1,
		startLine + "\nister consume a --practice | ister produce b": 1,
		startLine + "\nister produce b --practice":                   0,
		"b() { $NEXT broker --join & }":                              1,
		"docker compose up -d":                                       1,
		"ister admin topics delete a --practice\n" + bound:           1,
		bound + "kcat -P -b localhost:6650 -t a":                     1,
		bound + "ister health --admin-addr 5005":                     1,
		bound + "./roundtrip.py":                                     1,
		bound + "kcat -P -b $KAFKA1 -t a":                            0,
		"ister admin brokers list":                                   0,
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
	const ifUnbound = `[ "$ISTER_CONTEXT" = unbound ] || echo x | ister produce orders`
	for page, want := range map[string]State{ // Each line is a block.
		"ister consume orders":           Pass,
		"echo x | ister produce orders":  Fail,
		practice.Line + "\n" + ifUnbound: Fail,
		practice.Line + "\nA=1\ntest $A": Pass,
		startLine + "\nA=1\ntest $A":     Broken,
	} {
		var blocks []Block
		for line := range strings.SplitSeq(page, "\n") {
			blocks = append(blocks, Block{Lines: []Line{{Command: line}}})
		}
		if r := tryer.Try(t.Context(), "page.md", "page", blocks); r.State != want {
			t.Errorf("%s: got %s (%s), want %s", page, r.State, r.Problem, want)
		}
	}
}
