package archtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// startsEmpty is advice to start a broker on an empty data directory, or a command line for a broker of a cluster.
var startsEmpty = regexp.MustCompile("(with|on) an? (new, )?empty (data directory|--data-dir)|`ister broker --[^`]*%s")

// A broker with an empty data directory and no --join founds a cluster, which takes what clients send to its address.
func TestAdviceToStartAnEmptyBrokerSaysJoin(t *testing.T) {
	const root = "../../.."
	out, err := exec.Command("git", "-C", root, "ls-files", "*.go", "*.js", "*.md", "*.yaml").Output()
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(string(out)) {
		if strings.HasSuffix(name, "_test.go") || name == "CHANGELOG.md" {
			continue
		}
		raw, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			continue // deleted in the work tree, not committed yet
		}
		lines := strings.Split(string(raw), "\n")
		for i, line := range lines {
			mayMatch := strings.Contains(line, "empty") || strings.Contains(line, "`ister broker")
			if !mayMatch || !startsEmpty.MatchString(line) {
				continue
			}
			sentence := strings.Join(lines[i:min(i+2, len(lines))], " ")
			if !strings.HasPrefix(strings.TrimSpace(line), "//") && !strings.Contains(sentence, "join") {
				t.Errorf("%s:%d: this advice founds a second cluster on a wiped disk; add --join", name, i+1)
			}
		}
	}
}
