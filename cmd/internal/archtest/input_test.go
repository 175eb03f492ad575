package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// rawParsers read a value or a file in ways of their own. What a user typed or saved goes through userinput instead.
var rawParsers = []string{
	"time.ParseDuration", "time.Parse", "time.ParseInLocation", "strconv.ParseBool", "humanize.ParseBytes",
	"humanize.ParseBigBytes", "yaml.Unmarshal", "yaml.NewDecoder", "os.ReadFile", "os.Open", "tls.LoadX509KeyPair",
}

// notFromUsers are the places whose calls of rawParsers read something else. A key that ends in a slash is a directory
// with all below it; any other is a pattern of files.
var notFromUsers = map[string]string{
	"internal/leaf/userinput/": "it is the parser",
	"clients/":                 "examples that stand alone",
	"cmd/internal/":            "tools of this repository",
	"internal/leaf/memlimit/":  "files of the system",
	"internal/leaf/platform/":  "directories and files of the system",
	"internal/leaf/practice/":  "its own logs and directories",
	"internal/testkit/":        "files that tests have made",
	"setups/":                  "ledgers, logs and files of the system",

	"cmd/ister/practice.go":                  "the logs of brokers",
	"admin/backup/":                          "objects of a backup",
	"internal/objectstore/":                  "objects, and the files of the AWS tools",
	"admin/cli/health.go":                    "its own JSON, on the way to YAML",
	"admin/cli/output.go":                    "its own JSON, on the way to YAML",
	"admin/cli/login.go":                     "opens the file for userinput.FirstLine, since it may be a terminal",
	"admin/operate/before_start.go":          "its own mark",
	"admin/operate/secrets.go":               "its own annotation",
	"broker/internal/adminapi/balancing.go":  "the time of day in a request",
	"broker/internal/node/ports.go":          "files of the system",
	"broker/internal/node/resources*.go":     "files of the system",
	"broker/internal/quorum/":                "the data directory",
	"broker/internal/sim/seeded/":            "the source of Go",
	"broker/internal/vfs/":                   "the data directory",
	"mcp/run*.go":                            "files of a run",
	"scenarios/internal/app/stacks*.go":      "files of the system, and the reports of Node.js",
	"scenarios/internal/catalog/":            "reads bounded files for spec.Parse, which decodes them",
	"scenarios/internal/children/":           "files of a run and of the system",
	"scenarios/internal/command/detached.go": "the log of a run",
	"scenarios/internal/command/load.go":     "reads a bounded file for spec.Parse, which decodes it",
	"scenarios/internal/driver/process.go":   "the log of a driver",
	"scenarios/internal/explore/":            "files of its own in the runs directory",
	"scenarios/internal/report/logs.go":      "times in the logs of brokers",
	"scenarios/internal/secret/files.go":     "files of a run",
	"scenarios/internal/skills/install.go":   "compares what it installed",
	"scenarios/internal/spotcheck/report.go": "a file of a run",
	"scenarios/internal/byhand/":             "what commands printed",
	"scenarios/internal/history/":            "files of a run",
	"internal/runfile/":                      "files of a run",
	"scenarios/internal/run/":                "files of a run and of the system",
	"scenarios/internal/verb/":               "logs of a run",
}

func isExempt(file string) bool {
	for place := range notFromUsers {
		isMatch, _ := path.Match(place, file) // The patterns are constant.
		if isMatch || strings.HasSuffix(place, "/") && strings.HasPrefix(file, place) {
			return true
		}
	}
	return false
}

func TestUsersInputGoesThroughOnePackage(t *testing.T) {
	for _, p := range list(t) {
		for _, name := range p.GoFiles {
			file := path.Join(strings.TrimPrefix(p.ImportPath, module), name)
			if isExempt(file) {
				continue
			}
			syntax, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(syntax) {
				selector, isSelector := node.(*ast.SelectorExpr)
				if !isSelector {
					continue
				}
				if from, ok := selector.X.(*ast.Ident); ok && slices.Contains(rawParsers, from.Name+"."+selector.Sel.Name) {
					t.Errorf("%s uses %s.%s: read users' values and files with internal/leaf/userinput; "+
						"if it reads something else, say what in notFromUsers", file, from.Name, selector.Sel.Name)
				}
			}
		}
	}
}
