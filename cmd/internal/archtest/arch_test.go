package archtest

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/ister-mq/ister/"

// layers lists every package, lowest first. A package imports only from lines
// above its own. One that is missing fails the test, so that a new package is
// always a decision about where it belongs.
var layers = [][]string{
	// words
	{"internal/leaf/plural", "internal/leaf/shellword"},
	{"internal/leaf/userinput", "internal/testkit/saved", "internal/testkit/sourcetree", "internal/leaf/xslices", "internal/leaf/names", "internal/leaf/rawkafka"},
	{"github.com/ister-mq/ister", "internal/leaf/certs", "internal/recordage", "internal/leaf/flagname", "internal/leaf/memlimit", "internal/leaf/platform", "internal/leaf/text"}, // skills, for the binaries
	{"internal/leaf/changenote", "internal/leaf/cleartext", "internal/leaf/practice", "internal/leaf/room"},
	{"internal/leaf/advice", "internal/leaf/invocation", "internal/leaf/probe", "internal/leaf/knownsettings", "internal/leaf/timeleft"},
	{"internal/leaf/atomicfile", "internal/leaf/sleep", "internal/leaf/parallel", "scenarios/internal/intern", "scenarios/internal/same", "scenarios/internal/nemesis", "internal/testkit/testissuer"},
	{"internal/objectstore", "internal/testkit/s3test", "internal/testkit/testwait", "internal/runfile", "scenarios/internal/children", "scenarios/internal/secret", "internal/schema", "internal/clientauth"},
	{"internal/kafkalogin", "internal/testkit/securedkafka"},
	{"broker/internal/model", "admin/adminv1", "scenarios/internal/history", "setups", "internal/testkit/chromium", "internal/leaf/spelling", "internal/leaf/awake"},
	{"broker/internal/refusal", "admin/adminv1/adminv1connect"},
	{"broker/internal/record", "broker/internal/trie", "broker/internal/placement/tuning"},
	// decisions
	{"broker/internal/share", "broker/internal/access", "broker/internal/admission", "broker/internal/bandwidth", "broker/internal/placement/home"},
	{"broker/internal/metadata", "broker/internal/replication", "broker/internal/group", "broker/internal/txn", "broker/internal/clientload"},
	{"broker/internal/placement", "broker/internal/registry", "broker/internal/tiering"},
	{"broker/internal/traffic"},
	{"broker/internal/loadcheck", "broker/internal/membership", "broker/planner"},
	{"broker/internal/operation", "broker/internal/verify"},
	{"broker/internal/sizing"},
	// storage
	{"broker/internal/vfs", "broker/internal/budget", "broker/internal/claim"},
	{"broker/internal/vfs/vfstest", "broker/internal/sim/simnet", "broker/internal/sim/seeded", "broker/internal/keyring"},
	{"broker/internal/oidc", "broker/internal/quorum/quorumtest"},
	{"broker/internal/segment"},
	{"broker/internal/replica", "broker/internal/dataapi", "broker/internal/tier"},
	// adapters that the planes use
	{"broker/internal/quorum", "broker/internal/peer", "broker/internal/telemetry"},
	// planes
	{"broker/internal/remote"},
	{"broker/internal/controlplane", "broker/internal/dataplane", "broker/internal/statemachine"},
	// adapters that serve clients
	{"broker/internal/kafka", "broker/internal/adminapi"},
	// shell
	{"broker/internal/group/coordinator", "broker/internal/share/leader", "broker/internal/txn/coordinator", "broker/internal/standby"},
	{"broker/internal/gateway", "broker/internal/share/queue", "broker/internal/registry/coordinator"},
	{"broker/internal/registry/rest", "broker/internal/httpapi", "broker/internal/mqtt"},
	{"broker/internal/node", "broker/internal/sim"},
	{"broker", "broker/internal/sim/cmd"},
	// tools, through the admin API and Kafka clients only
	{"admin/client", "scenarios/internal/spec", "scenarios/internal/byhand", "scenarios/internal/verdict", "setups/internal/build", "setups/internal/settings", "setups/porttest"},
	{"admin/records"},
	{"admin/ops", "admin/kafkaops", "admin/perf", "scenarios/internal/effect"},
	{"setups/process", "setups/apachekafka", "setups/internal/chart"},
	{"setups/internal/docker", "setups/kubernetes", "setups/kafka"},
	{"admin/health", "admin/backup", "admin/capacity", "admin/operate"}, // operate is a program of its own, beside the brokers on Kubernetes
	{"scenarios/internal/intercept", "scenarios/internal/driver", "admin/ports", "scenarios/internal/postgres"},
	{"scenarios/internal/explore", "scenarios/internal/dependency", "scenarios/internal/spotcheck"},
	{"scenarios/internal/shape"},
	{"admin/cli", "admin/console", "scenarios/internal/app", "scenarios/internal/load", "scenarios/internal/report", "setups/fault", "setups/attach"},
	{"setups/devcluster", "setups/container", "setups/netns", "setups/pods", "broker/internal/sim/realnode"}, // which asks for the cluster's health
	{"broker/internal/sim/histories", "broker/internal/sim/uptime"},
	{"setups/compose", "broker/internal/sim/realnode/cmd"},
	{"scenarios/internal/verb", "setups/setuptest"},
	{"scenarios/internal/run", "scenarios/internal/catalog"},
	{"scenarios/internal/skills", "scenarios/internal/apptest"},
	{"scenarios/internal/command", "scenarios/internal/fakecluster"},
	{"scenarios"},
	{"scenarios/scenariotest", "istertest"},
	{"mcp", "cmd/internal/rig", "cmd/internal/brokercmd"},
	{"cmd/ister", "cmd/scenario", "clients/go"},
	{"cmd/internal/testjobs", "cmd/internal/testreport", "deploy/kubetest/addons", "deploy/kubetest/pause"},
	{"cmd/internal/archtest", "cmd/internal/dist", "cmd/internal/bench", "cmd/internal/abuse", "cmd/internal/conformance", "cmd/internal/differential", "cmd/internal/promises"},
}

// decisions are the packages whose functions must replay identically.
var decisions = []string{
	"broker/internal/metadata", "broker/internal/placement", "broker/internal/operation", "broker/internal/verify",
	"broker/internal/replication", "broker/internal/group", "broker/internal/share", "broker/internal/txn", "scenarios/internal/verdict",
	"broker/internal/model", "broker/internal/refusal", "broker/internal/record", "broker/internal/access",
	"broker/internal/loadcheck", "broker/internal/clientload", "broker/internal/sizing", "internal/leaf/room",
	"broker/planner", "broker/internal/membership", "scenarios/internal/effect", "broker/internal/registry",
	"broker/internal/tiering", "broker/internal/admission", "broker/internal/bandwidth", "broker/internal/placement/home", "broker/internal/traffic",
}

var impure = map[string]string{
	"context": "decisions do not wait", "os": "decisions do no I/O", "net": "decisions do no I/O",
	"sync/atomic": "decisions are single-threaded",
	"log/slog":    "return an event instead", "crypto/rand": "take an ID generator",
}

// seeded are the names of math/rand that take their randomness from a seed;
// its other functions share a source that nobody seeded.
var seeded = []string{"New", "NewSource", "NewPCG", "NewChaCha8", "Rand", "Source", "PCG", "ChaCha8"}

// walls name who may not reach whom, whatever the layers say.
var walls = []struct{ from, to, why string }{
	{"admin/", "broker", "the contract does not know the broker"},
	{"mcp", "broker", "agents use the admin API"},
	{"scenarios", "broker", "a scenario that peeks inside proves nothing"},
	{"setups", "broker", "a setup starts binaries"},
	{"broker", "admin/cli", "the broker does not know its tools"},
	{"broker", "scenarios", "the broker does not know its tools"},
}

// adapters never import each other.
var adapters = []string{
	"broker/internal/quorum", "broker/internal/kafka", "broker/internal/peer",
	"broker/internal/adminapi", "broker/internal/telemetry",
}

type pkg struct {
	ImportPath, Dir string
	GoFiles         []string
	Imports         []string
}

var goList = sync.OnceValues(exec.Command("go", "list", "-json=ImportPath,Dir,GoFiles,Imports", "../../../...").Output)

func list(t *testing.T) []pkg {
	t.Helper()
	out, err := goList()
	if err != nil {
		t.Fatal(err)
	}
	var pkgs []pkg
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p pkg
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return pkgs
		} else if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, p)
	}
}

func TestImportsPointDown(t *testing.T) {
	level := map[string]int{}
	for i, l := range layers {
		for _, p := range l {
			level[p] = i
		}
	}
	for _, p := range list(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		mine, ok := level[name]
		if !ok {
			t.Errorf("%s has no layer: add it to layers", name)
			continue
		}
		for _, imp := range p.Imports {
			dep, ours := strings.CutPrefix(imp, module)
			if ours && level[dep] >= mine {
				t.Errorf("%s (layer %d) imports %s (layer %d): imports point down only", name, mine, dep, level[dep])
			}
		}
	}
}

func TestProductsKeepTheirWalls(t *testing.T) {
	for _, p := range list(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		for _, imp := range p.Imports {
			dep, _ := strings.CutPrefix(imp, module)
			if name == "broker/internal/sim/realnode" && dep == "admin/client" {
				continue // The simulator is no part of the broker, and runs the real backup and restore.
			}
			if name == "broker/internal/sim/histories" && strings.HasPrefix(dep, "admin/") {
				continue // It types the real commands, and follows their advice.
			}
			if name == "admin/kafkaops" && dep == "broker/planner" {
				continue // It is a function of plain values, and reaches no broker.
			}
			if strings.HasPrefix(name, "internal/") && dep != imp && !strings.HasPrefix(dep, "internal/") {
				t.Errorf("%s imports %s: what the broker and its tools share knows none of them", name, dep)
			}
			if strings.HasPrefix(name, "internal/leaf/") && dep != imp && !strings.HasPrefix(dep, "internal/leaf/") {
				t.Errorf("%s imports %s: a leaf knows only other leaves", name, dep)
			}
			for _, w := range walls {
				if strings.HasPrefix(name, w.from) && strings.HasPrefix(dep, w.to) {
					t.Errorf("%s imports %s: %s", name, dep, w.why)
				}
			}
			if slices.Contains(adapters, name) && slices.Contains(adapters, dep) {
				t.Errorf("%s imports %s: adapters never import each other", name, dep)
			}
		}
	}
}

func TestDecisionsArePure(t *testing.T) {
	for _, p := range list(t) {
		if slices.Contains(decisions, strings.TrimPrefix(p.ImportPath, module)) {
			for _, f := range p.GoFiles {
				checkPure(t, filepath.Join(p.Dir, f))
			}
		}
	}
}

func checkPure(t *testing.T, path string) {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, im := range file.Imports {
		name, _ := strconv.Unquote(im.Path.Value)
		if why, bad := impure[name]; bad {
			t.Errorf("%s imports %q: %s", fset.Position(im.Pos()), name, why)
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt, *ast.ChanType, *ast.SelectStmt:
			t.Errorf("%s: decisions start no goroutine and hold no channel", fset.Position(n.Pos()))
		case *ast.SelectorExpr:
			id, ok := n.X.(*ast.Ident)
			if ok && id.Name == "rand" && !slices.Contains(seeded, n.Sel.Name) {
				t.Errorf("%s: rand.%s: take a seeded source", fset.Position(n.Pos()), n.Sel.Name)
			}
			if ok && id.Name == "time" {
				switch n.Sel.Name {
				case "Now", "Since", "Until", "Sleep", "After", "NewTimer", "NewTicker", "Tick", "AfterFunc":
					t.Errorf("%s: time.%s: take now as a parameter", fset.Position(n.Pos()), n.Sel.Name)
				}
			}
		}
		return true
	})
}

// TestFileMapsAreTrue checks that a doc.go which names files names exactly
// those that are there.
func TestFileMapsAreTrue(t *testing.T) {
	named := regexp.MustCompile(`\b[a-z0-9_]+[*]?\.go\b`)
	for _, p := range list(t) {
		raw, err := os.ReadFile(filepath.Join(p.Dir, "doc.go"))
		if err != nil {
			continue
		}
		entries, err := os.ReadDir(p.Dir)
		if err != nil {
			t.Fatal(err)
		}
		present := map[string]bool{}
		for _, e := range entries {
			if n := e.Name(); strings.HasSuffix(n, ".go") && !strings.HasSuffix(n, "_test.go") && n != "doc.go" {
				present[n] = true
			}
		}
		seen := map[string]bool{}
		for _, n := range named.FindAllString(string(raw), -1) {
			if n != "doc.go" && !strings.HasSuffix(n, "_test.go") {
				seen[n] = true
			}
		}
		if len(seen) == 0 {
			continue
		}
		for n := range present {
			if !matches(seen, n) {
				t.Errorf("%s/doc.go does not name %s", p.ImportPath, n)
			}
		}
		for n := range seen {
			if !strings.Contains(n, "*") && !present[n] {
				t.Errorf("%s/doc.go names %s, which is not there", p.ImportPath, n)
			}
		}
	}
}

// matches reports whether a file is named, or meant by a pattern such as
// plant_*.go.
func matches(seen map[string]bool, file string) bool {
	for n := range seen {
		if ok, _ := filepath.Match(n, file); ok {
			return true
		}
	}
	return false
}
