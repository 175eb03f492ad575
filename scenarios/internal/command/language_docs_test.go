package command

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

const languagePage = "reference/language.md"

func docsPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

// firstColumn lists the words of the first column of a section's first table that has this heading, sorted.
func firstColumn(page, section, heading string) []string {
	_, text, _ := strings.Cut(page, "# "+section+"\n")
	_, text, _ = strings.Cut(text, "| "+heading+" |")
	table, _, _ := strings.Cut(text, "\n\n")
	var words []string
	for _, row := range strings.Split(table, "\n")[1:] {
		for _, m := range codeSpan.FindAllStringSubmatch(strings.Split(row, " | ")[0], -1) {
			words = append(words, m[1])
		}
	}
	slices.Sort(words)
	return words
}

func TestTheLanguagePageHasWhatTheSchemaHas(t *testing.T) {
	t.Parallel()
	page := docsPage(t, languagePage)
	raw, err := spec.Schema(verb.Registry{})
	if err != nil {
		t.Fatal(err)
	}
	var schema any
	if err := json.Unmarshal(raw, &schema); err != nil {
		t.Fatal(err)
	}
	at := func(path string) any {
		node := schema
		for _, key := range strings.Fields(path) {
			if list, isList := node.([]any); isList {
				node = list[0]
			}
			node = node.(map[string]any)[key]
		}
		return node
	}
	for section, path := range map[string]string{
		"The file": "", "The cluster": "properties cluster", "Steps": "$defs use", "Waiting": "$defs until",
		"Loops": "$defs loop", "Included files": "$defs include", "Checks": "$defs check", "Aspects": "$defs aspect",
		"Included scenarios": "$defs included_scenario", "Parameters": "$defs param anyOf",
	} {
		var keys []string
		for key := range at(path + " properties").(map[string]any) {
			if _, isVerb := verb.Lookup(key); !isVerb {
				keys = append(keys, key)
			}
		}
		slices.Sort(keys)
		same(t, section, strings.Join(firstColumn(page, section, "Key"), " "), strings.Join(keys, " "))
	}
	same(t, "functions", strings.Join(firstColumn(page, "Expressions", "Function"), " "), strings.Join(spec.Functions(), " "))
	for _, path := range []string{
		"$defs check properties op", "$defs check properties feature", "properties risk", "$defs param anyOf properties type",
	} {
		for _, word := range at(path + " enum").([]any) {
			if !strings.Contains(page, "`"+word.(string)+"`") {
				t.Errorf("the page lacks %s of %s", word, path)
			}
		}
	}
}

var yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// A block is a scenario, or its steps, or a file for later blocks to include that begins with its path in a comment.
func TestTheScenariosOfTheManualPassLintAndTheSchema(t *testing.T) {
	t.Parallel()
	for _, name := range []string{languagePage, "operate/own-scenarios.md", "operate/cookbook.md"} {
		var included []string
		linted := 0
		for _, block := range yamlBlock.FindAllStringSubmatch(docsPage(t, name), -1) {
			first, rest, _ := strings.Cut(block[1], "\n")
			switch {
			case strings.HasPrefix(first, "# ") && strings.HasSuffix(first, ".yaml"):
				included = append(included, first[2:], rest)
				continue
			case first == "steps:":
				rest = block[1]
			case first == "on: push": // a workflow
				continue
			}
			if code, out, errOut := scenario(t, fakecluster.Setup{}, "lint", shortFile(t, rest, included...)); code != 0 {
				t.Errorf("%s:\n%s%s%s", name, block[1], out, errOut)
			}
			if err := validate(t, schemaOf(t), "apiVersion: scenario/v1\n"+rest); err != nil {
				t.Errorf("%s:\n%s%v", name, block[1], err)
			}
			linted++
		}
		if linted == 0 {
			t.Errorf("%s has no scenario", name)
		}
	}
}
