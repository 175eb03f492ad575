package byhand

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/testkit/sourcetree"
)

// zshComments is what the quick start tells its reader before the first comment. Without that option, an interactive
// zsh takes a comment for arguments and further commands.
const zshComments = "setopt interactive_comments"

// trap is shell text that does something else on a Mac than in bash on Linux.
type trap struct {
	pattern *regexp.Regexp
	advice  string
}

var (
	// zshTraps are matched against a command without its quoted parts.
	zshTraps = []trap{
		{regexp.MustCompile(`\b(kill|wait|fg)\b[^;&|]* %`), "zsh numbers jobs differently: keep the process id of $!"},
		{regexp.MustCompile(`\]=\$!`), "zsh stores the text $! in an array: assign it to a plain variable first"},
		{regexp.MustCompile(`\$\(jobs\b`), "zsh prints no bare process ids there: keep the process id of $!"},
		{regexp.MustCompile(`\?|[^ $\w]\[|\b[a-z]+\[|[:=]\S*\*`), "zsh refuses a pattern that matches no file: quote it"},
		{regexp.MustCompile(`\$\w+(:[a-zA-Z&]|\[)`), "zsh reads a modifier or a subscript: write ${NAME}"},
		{regexp.MustCompile(`<[a-z]+>`), "a shell reads redirections: write a placeholder in capitals"},
	}
	// gnuTraps need bash 4 or GNU's tools.
	gnuTraps = []trap{
		{
			regexp.MustCompile(`\b(mapfile|readarray|(declare|local) -[An]|wait -n)\b|\|&|&>>|\$\{\w+(,,|\^\^)`),
			"macOS has bash 3.2",
		},
		{
			regexp.MustCompile(`\b(sed -i|grep -\w*P|date -d|stat -c|base64 -w|xargs -r|head -n -|readlink -f)|` +
				`(^|[;&|(] *)(timeout|nproc|sha256sum|setsid|tac|realpath)([ )]|$)`),
			"not every macOS has this tool or option",
		},
	}
	quoted       = regexp.MustCompile(`'[^']*'|"(\\.|[^"\\])*"`)
	singleQuoted = regexp.MustCompile(`'[^']*'`)
	historyMark  = regexp.MustCompile(`![^ =;]`)
	severalSet   = regexp.MustCompile(`(?:^|[; ])(\w+)=(?:'[^']* [^']*'|"[^"]* [^"]*")`)
	shellFence   = regexp.MustCompile("^```(bash|sh|shell|zsh)\\b")
	endsInZsh    = regexp.MustCompile(`; *(exit|exec|kill|rm)\b`)
	hereDocument = regexp.MustCompile(` <<'(\w+)'$`)
	removesLast  = regexp.MustCompile(`\brm [^;&|]*$`)
)

func sprung(traps []trap, command string) (found []string) {
	bare := quoted.ReplaceAllString(command, "Q")
	for _, t := range traps {
		if match := t.pattern.FindString(bare); match != "" {
			found = append(found, fmt.Sprintf("%q: %s", match, t.advice))
		}
	}
	return found
}

// unportable lists the lines in the shell blocks of a page that would not do the same on a Mac.
func unportable(page string) (problems []string) {
	inShell, several := false, []string{}
	documentEnd := "" // of a here-document, whose lines are no shell text
	for i, line := range strings.Split(page, "\n") {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, fenceMarker) {
			inShell = shellFence.MatchString(line)
			documentEnd = ""
			continue
		}
		if line == documentEnd {
			documentEnd = ""
		}
		if !inShell || documentEnd != "" {
			continue
		}
		if begun := hereDocument.FindStringSubmatch(line); begun != nil {
			documentEnd = begun[1]
		}
		command, remark := splitRemark(line)
		found := append(sprung(zshTraps, command), sprung(gnuTraps, command)...)
		// A reader may not have set zshComments, and must not lose a terminal or files for it.
		if endsInZsh.MatchString(remark) || remark != "" && removesLast.MatchString(command) {
			found = append(found, "this comment does harm where it is taken for shell text; write `exits with N`")
		}
		if historyMark.MatchString(singleQuoted.ReplaceAllString(command, "Q")) {
			found = append(found, "an interactive shell expands ! from its history: use single quotes, or a bare $!")
		}
		for _, name := range several {
			if regexp.MustCompile(`\$` + name + `\b`).MatchString(quoted.ReplaceAllString(command, "Q")) {
				found = append(found, "zsh does not split $"+name+" into words: use an array")
			}
		}
		for _, set := range severalSet.FindAllStringSubmatch(command, -1) {
			several = append(several, set[1])
		}
		for _, problem := range found {
			problems = append(problems, fmt.Sprintf("%d: %s", i+1, problem))
		}
	}
	return problems
}

func TestEveryShellBlockCanBePastedOnAMac(t *testing.T) {
	for name, page := range sourcetree.Read(t, "*.md", "!*/testdata") {
		for _, problem := range unportable(page) {
			t.Errorf("%s:%s", name, problem)
		}
	}
}

func TestOnlyTheQuickStartPreparesZsh(t *testing.T) {
	for name, page := range sourcetree.Read(t, "*.md") {
		prose, _, _ := strings.Cut(page, fenceMarker)
		if name == "docs/start.md" && !strings.Contains(prose, zshComments) {
			t.Errorf("%s has to say `%s` before its first example", name, zshComments)
		}
		if name != "docs/start.md" && strings.Contains(page, zshComments) {
			t.Errorf("%s repeats `%s`, which the quick start says", name, zshComments)
		}
	}
}

// On a page with a bash block, make byhand also types the blocks that are marked sh.
func TestPagesThatAreTypedMarkOtherBlocksAsShell(t *testing.T) {
	for name, page := range sourcetree.Read(t, "docs/start.md", "docs/operate/*.md") {
		if strings.Contains(page, "\n```bash") && strings.Contains(page, "\n```sh\n") {
			t.Errorf("%s: mark its sh blocks as bash if they are to be typed, and else as shell", name)
		}
	}
}

func TestScriptsOfSkillsRunOnAMac(t *testing.T) {
	for name, script := range sourcetree.Read(t, "scenarios/*/scripts/*", "setups/*.sh", "clients/kcat/*.sh") {
		for i, line := range strings.Split(script, "\n") {
			command, _ := splitRemark(line)
			for _, problem := range sprung(gnuTraps, command) {
				t.Errorf("%s:%d: %s", name, i+1, problem)
			}
		}
	}
}

func TestUnportableLinesAreFound(t *testing.T) {
	page := func(lines string) string { return "```bash\n" + lines + "\n```\n" }
	for lines, want := range map[string]string{
		"kill -9 %3 && wait":           "numbers jobs",
		"kill $(jobs -p)":              "bare process ids",
		"a & PID[1]=$!":                "plain variable",
		`kill "$!"`:                    "its history",
		"curl http://h/p?a=b":          "matches no file",
		"acls allow a read group:*":    "matches no file",
		"jq .topics[0]":                "matches no file",
		"curl $HOST:http":              "modifier",
		"clean runs/<id>/":             "placeholder",
		"A='--x 1'\nrun $A":            "does not split",
		"false # expect: gone; exit 1": "does harm",
		"rm -r b1 # the disk is lost":  "does harm",
		"a <<'E'\nb[0]\nE\njq .c[0]":   "5: ",
		"mapfile -t lines":             "bash 3.2",
		"a | timeout 5 b":              "this tool",
	} {
		if got := unportable(page(lines)); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%q: got %q, want %q", lines, got, want)
		}
	}
	fine := "a & P=$!; PID[$1]=$P\nkill ${PID[@]} # expect: x; exits with 1\n[ -f a ] && curl 'h?a=%1' --timeout 5\nls a_*.deb"
	if got := unportable(page(fine)); len(got) != 0 {
		t.Errorf("got %q", got)
	}
}
