package archtest

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// testSupport matches packages that exist for tests.
var testSupport = regexp.MustCompile(`^testing(/|$)|/httptest$|/testify(/|$)|/testcontainers-go(/|$)|` +
	`/(kfake|datadriven|testkit|fakecluster|sim|vfstest|porttest|setuptest|scenariotest|istertest)(/|$)`)

// forced names the only packages that may bring test support into a shipped binary, what they bring, and why.
var forced = map[string]struct{ imports, why string }{
	"github.com/hashicorp/raft":       {"testing", "it has its test helpers in ordinary files"},
	module + "setups/container":       {testcontainers, findsTheEngine},
	module + "setups/internal/docker": {testcontainers, findsTheEngine},
	module + "scenarios/internal/verb": {
		module + "internal/testkit/s3test", "scenarios start a remote store of the kind s3",
	},
}

// Testcontainers brings testify, httptest and testing.
const (
	testcontainers = "github.com/testcontainers/testcontainers-go"
	findsTheEngine = "the setups container and compose find their engine by its rules and its settings"
)

func TestBinariesLinkOnlyForcedTestSupport(t *testing.T) {
	const format = `{{.ImportPath}} {{join .Imports " "}}`
	out, err := exec.Command("go", "list", "-deps", "-f", format, module+"cmd/ister", module+"cmd/scenario").Output()
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		from := words[0]
		for _, to := range words[1:] {
			if testSupport.MatchString(from) || !testSupport.MatchString(to) {
				continue
			}
			if pin, ok := forced[from]; ok && (to == pin.imports || strings.HasPrefix(to, pin.imports+"/")) {
				used[from] = true
			} else {
				t.Errorf("%s links %s, which is test support, into the binaries: import it from tests only", from, to)
			}
		}
	}
	for from, pin := range forced {
		if !used[from] {
			t.Errorf("%s no longer imports %s (%s): take it out of forced", from, pin.imports, pin.why)
		}
	}
}
