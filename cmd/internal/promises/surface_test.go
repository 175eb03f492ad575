//go:build promises

package promises

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	helpCommands = regexp.MustCompile(`(?m)^[A-Z][A-Za-z ,]*:\n((?:  [a-z][a-z0-9-]* +\S.*\n)+)`)
	helpFlag     = regexp.MustCompile(`(?m)^ {2,6}(?:(-\w), )?(--[a-z0-9-]+)`)
)

// hasStep reports whether the changelog names something that is gone, in backquotes.
func hasStep(t *testing.T, name string) bool {
	return bytes.Contains(must(os.ReadFile(filepath.Join(root, "CHANGELOG.md")))(t), []byte("`"+name+"`"))
}

// manualWords are the words on the baseline's pages for users.
func manualWords(t *testing.T) map[string]bool {
	text := must(output(root, "git", "grep", "-h", "", baseline.commit, "--",
		"README.md", "*SKILL.md", "docs/*.md", ":!docs/decisions"))(t)
	words := map[string]bool{}
	for _, word := range regexp.MustCompile(`[\w.]*\w`).FindAllString(text, -1) {
		words[word] = true
	}
	return words
}

// The manual has the help of every command. Each command and flag in it is taken by this source, also where the help no
// longer shows it.
func TestCommandsAndFlagsStay(t *testing.T) {
	commands, flags := 0, 0
	var walk func(path []string)
	walk = func(path []string) {
		commands++
		ask := slices.Concat(path, []string{"--help"})
		before, now := must(output("", baseline.binary, ask...))(t), must(output("", current, ask...))(t)
		_, usage, _ := strings.Cut(before, "Usage:\n")
		if len(path) > 0 && !strings.Contains(now, "Usage:\n  ister "+strings.Join(path, " ")) &&
			!regexp.MustCompile(`Aliases:\n.*\b`+path[len(path)-1]+`\b`).MatchString(now) {
			if !hasStep(t, "ister "+strings.Join(path, " ")) {
				t.Errorf("the command %q is gone", path)
			}
			return
		}
		for _, match := range helpFlag.FindAllStringSubmatch(usage, -1) {
			for _, flag := range match[1:] {
				flags++
				if flag == "" || strings.Contains(now, " "+flag+" ") || strings.Contains(now, " "+flag+", ") {
					continue
				}
				// With --help nothing is carried out, but an unknown flag is still refused.
				_, err := output("", current, append(ask, flag)...)
				if err != nil && strings.Contains(err.Error(), "unknown") && !hasStep(t, flag) {
					t.Errorf("%s of %q is gone: %v", flag, path, err)
				}
			}
		}
		for _, section := range helpCommands.FindAllStringSubmatch(usage, -1) {
			for line := range strings.Lines(section[1]) {
				if name := strings.Fields(line)[0]; name != "help" && !strings.HasPrefix(section[0], "Examples") {
					walk(slices.Concat(path, []string{name}))
				}
			}
		}
	}
	walk(nil)
	if commands < 50 || flags < 200 {
		t.Errorf("only %d commands and %d flags were found in the help", commands, flags)
	}
}

// keys lists the path of every property of the JSON schemas below value.
func keys(path string, value any, into map[string]bool) {
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			if path == "" || strings.HasSuffix(path, "/properties") {
				into[path+"/"+name] = true
			}
			keys(path+"/"+name, inner, into)
		}
	case []any:
		for _, inner := range value {
			keys(path, inner, into)
		}
	}
}

// fileKeys collects the keys that a schema allows, by their paths in a file, however the schema is put together.
// entered has the references that are being followed, since steps hold steps.
func fileKeys(root, schema any, path string, entered []string, into map[string]bool) {
	if alternatives, isList := schema.([]any); isList {
		for _, one := range alternatives {
			fileKeys(root, one, path, entered, into)
		}
	}
	object, _ := schema.(map[string]any)
	if ref, isRef := object["$ref"].(string); isRef && !slices.Contains(entered, ref) {
		target := root
		for _, name := range strings.Split(ref, "/")[1:] {
			target = target.(map[string]any)[name]
		}
		fileKeys(root, target, path, append(slices.Clip(entered), ref), into)
	}
	properties, _ := object["properties"].(map[string]any)
	for name, inner := range properties {
		into[path+"/"+name] = true
		fileKeys(root, inner, path+"/"+name, entered, into)
	}
	for _, word := range []string{"allOf", "anyOf", "oneOf", "then", "else", "items", "additionalProperties"} {
		if inner := object[word]; inner != nil {
			fileKeys(root, inner, path, entered, into)
		}
	}
}

// The MCP tools that the manual names are there, with the arguments and results that it names. So are the keys of
// scenario files.
func TestToolsAndScenarioKeysStay(t *testing.T) {
	isShown := manualWords(t)
	for _, line := range []string{"mcp --list-tools --toolsets all", "scenario schema"} {
		read := func(binary string) map[string]bool {
			var value any
			check(t, json.Unmarshal([]byte(must(output("", binary, strings.Fields(line)...))(t)), &value))
			found := map[string]bool{}
			if line == "scenario schema" {
				fileKeys(value, value, "", nil, found)
			} else {
				keys("", value, found)
			}
			return found
		}
		before, now := read(baseline.binary), read(current)
		if len(before) < 100 {
			t.Errorf("ister %s has only %d keys", line, len(before))
		}
		for key := range before {
			names := strings.Split(key, "/")
			outer, inner := names[1], names[len(names)-1]
			isPromised := isShown[outer] && isShown[inner] && !hasStep(t, inner)
			if isPromised && !now[key] {
				t.Errorf("ister %s: %s is gone", line, key)
			}
		}
	}
}

func TestScenarioFilesStayValid(t *testing.T) {
	files := must(filepath.Glob(filepath.Join(baseline.source, "scenarios", "*", "scenario.yaml")))(t)
	out := must(output("", current, append([]string{"scenario", "lint"}, files...)...))(t)
	if len(files) == 0 || !strings.Contains(out, fmt.Sprint(len(files), " scenarios")) {
		t.Errorf("of %d files, lint says: %s", len(files), out)
	}
}
