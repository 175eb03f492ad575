package mcp

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// Every command that the cluster or health advises becomes a tool that is offered, or is marked as a person's.
func TestAdviceNamesOnlyWhatAToolCanDo(t *testing.T) {
	t.Parallel()
	command := regexp.MustCompile("`(?:ister admin )?(?:" + strings.Join(advice.Groups, "|") + ") [a-z][^`\"\n]*`")
	var advised []string
	for _, pattern := range []string{"../broker/internal/*/*.go", "../admin/health/*.go", "../admin/ops/*.go"} {
		files, _ := filepath.Glob(pattern)
		for _, file := range files {
			source, err := os.ReadFile(file)
			must(t, err)
			advised = append(advised, command.FindAllString(string(source), -1)...)
		}
	}
	if len(advised) < 100 {
		t.Fatalf("found only %d commands", len(advised))
	}
	for _, filter := range []Filter{{}, {ReadOnly: true}, {Toolsets: []string{toolsetDiagnose}}} {
		s := newTestServer(t, func(c *Config) { c.Filter = filter })
		for _, line := range advised {
			got := s.inTools(line)
			name := strings.Fields(strings.ReplaceAll(got, "`", " "))[0]
			canEnable := strings.Contains(got, "(after toolsets_enable") && s.offers("toolsets_enable")
			if !s.offers(name) && !canEnable && !strings.HasSuffix(got, byPerson) {
				t.Errorf("%+v: %s becomes %s", filter, line, got)
			}
		}
	}
	s := newTestServer(t, nil)
	for advice, want := range map[string]string{
		"`brokers replace 3 --with a:1 --wait`": "`brokers_replace broker_id=3 node_addr=a:1`",
		"`ister admin brokers remove 3`":        "`cluster_decommission node_id=3`",
		"`topics recover t --dry-run`":          "`ister admin topics recover t --dry-run`" + byPerson,
		"group \"`topics list`\" is unknown":    "group \"`topics list`\" is unknown",
		"repeat with --force":                   "repeat with --force (flags are for a person at a terminal)",
	} {
		if got := s.adviceInTools(advice); got != want {
			t.Errorf("%s becomes %s, expected %s", advice, got, want)
		}
	}
}

func TestAStepThatLosesDataSaysSoToAnAgent(t *testing.T) {
	t.Parallel()
	steps := advice.Advice{advice.Say("wait"), advice.Run("or run %s", "store", "purge", "a").Losing()}
	result, err := object(health.Finding{Remedy: steps.String(), Steps: steps})
	must(t, err)
	newTestServer(t, nil).reword(result)
	if remedy, _ := result["remedy"].(string); !strings.HasSuffix(remedy, byConsent) || result["steps"] != nil {
		t.Errorf("got %v", result)
	}
}

// A null in a list or an object would be read as an empty string.
func TestNullIsNoString(t *testing.T) {
	t.Parallel()
	for _, row := range table() {
		for _, a := range row.arguments {
			raw := map[kind]string{kindStrings: `[null]`, kindMap: `{"a": null}`}[a.kind]
			if _, problem := a.parse([]byte(raw)); raw != "" && problem == "" {
				t.Errorf("%s takes %s for %s", row.name, raw, a.name)
			}
		}
	}
}
