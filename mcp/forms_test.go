package mcp

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// exampleOf is a value of an argument in the form of its schema, and other forms of the same value.
func exampleOf(t *testing.T, a argument) (right string, others []string) {
	quoted := func(text string) string { return string(mustJSON(text)) }
	switch a.kind {
	case kindInteger:
		n := fmt.Sprint(max(a.min, 1))
		others = []string{quoted(n), quoted(" " + n + " "), n + ".0", quoted(n + ".0")}
		if strings.HasSuffix(a.name, "_s") {
			others = append(others, quoted(n+"s"))
		}
		return n, others
	case kindBoolean:
		return "true", []string{`"true"`, `"True"`, `"yes"`, `1`}
	case kindStrings:
		return `["7"]`, []string{quoted(`["7"]`), `[7]`, `"7"`, `7`}
	case kindMap:
		return `{"a":"7","b":"true"}`, []string{
			`{"a":7,"b":true}`, `{"a":7.0,"b":["true"]}`, quoted(`{"a": 7, "b": "true"}`), `["a=7","b=true"]`,
		}
	}
	if len(a.oneOf) > 0 {
		last := a.oneOf[len(a.oneOf)-1]
		hyphens := strings.ReplaceAll(last, "_", "-")
		return quoted(last), []string{quoted(strings.ToUpper(last)), quoted(strings.ToLower(hyphens))}
	}
	if a.isDocument {
		return quoted(`{"a":1}`), []string{`{"a": 1}`}
	}
	if a.checkText("7") == "" {
		return `"7"`, []string{`7`}
	}
	for _, text := range []string{"a", "1:2"} {
		if a.checkText(text) == "" {
			return quoted(text), nil
		}
	}
	t.Fatalf("no example of %s", a.name)
	return "", nil
}

// Each argument of each tool means the same in every form.
func TestEveryArgumentIsTakenAsAgentsSendIt(t *testing.T) {
	t.Parallel()
	s, tried := newTestServer(t, nil), 0
	seen := map[string]bool{} // Steps have few different lists of arguments.
	for i := range s.known {
		row := &s.known[i]
		if row.name == callName || row.isStep() && seen[string(row.risk)] {
			continue
		}
		seen[string(row.risk)] = seen[string(row.risk)] || row.isStep()
		required := map[string]json.RawMessage{}
		for _, a := range row.allArguments() {
			if right, _ := exampleOf(t, a); a.required {
				required[a.name] = json.RawMessage(right)
			}
		}
		for _, a := range row.allArguments() {
			read := func(name, value string) map[string]any {
				given := maps.Clone(required)
				delete(given, a.name)
				if value != "" {
					given[name] = json.RawMessage(value)
				}
				in, err := validate(row, mustJSON(given))
				if err != nil {
					t.Errorf("%s %s: %v", row.name, mustJSON(given), err)
				}
				if asText, _ := validate(row, mustJSON(string(mustJSON(given)))); !reflect.DeepEqual(asText.values, in.values) {
					t.Errorf("%s: %s as text is %v", row.name, mustJSON(given), asText.values)
				}
				tried++
				return in.values
			}
			same := func(want map[string]any, name, value string) {
				if got := read(name, value); !reflect.DeepEqual(got, want) {
					t.Errorf("%s: %s=%s is %v, expected %v", row.name, name, value, got, want)
				}
			}
			right, others := exampleOf(t, a)
			want := read(a.name, right)
			for _, other := range others {
				same(want, a.name, other)
			}
			if !a.required {
				same(read(a.name, ""), a.name, `""`)
				same(read(a.name, ""), a.name, `null`)
			}
		}
	}
	if tried < 1000 {
		t.Errorf("only %d forms were tried", tried)
	}
}

func TestFormsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, nil)
	for _, c := range []struct{ tool, args, name, want string }{ // want "" is a refusal
		{"scenario_plan", `{"scenario":"a","aspects":"b, c"}`, "aspects", `["b","c"]`},
		{"scenario_wait", `{"run_id":"a","max_wait_s":"10m"}`, "max_wait_s", `45`},
		{"scenario_list", `{"limit":0}`, "limit", `50`},
		{startName, `{"scenario":"a","keep":true}`, "keep", `"always"`},
		{startName, `{"scenario":"a","seed":"9007199254740993"}`, "seed", `9007199254740993`},
		{"records_write", `{"name":"a","values":"b, c"}`, "values", `["b, c"]`},
		{"records_write", `{"name":"a","values":[{"id": 1.50}]}`, "values", `["{\"id\":1.50}"]`},
		{"records_write", `{"name":"a","values":""}`, "", ""},
		{programName, `{"input":"a","command":"python3 app.py"}`, "command", `["python3","app.py"]`},
		{programName, `{"input":"a","command":"a 'b c'"}`, "command", `["sh","-c","a 'b c'"]`},
		{"brokers_unload", `{"node_id":3}`, "", ""},
		{"topics_delete", `{"namespace":"a"}`, "", ""},
		{"records_write", `{"name":"a","values":["b"],"dry_run":true}`, "", ""},
		{"topics_create", `{"name":"a","partitions":100000}`, "", ""},
		{"topics_create", `{"name":"a","config":"a=1,b=2"}`, "", ""},
	} {
		in, err := validate(s.find(c.tool), []byte(c.args))
		if got := string(mustJSON(in.values[c.name])); (err != nil) != (c.want == "") || err == nil && got != c.want {
			t.Errorf("%s %s: got %s and %v, expected %s", c.tool, c.args, got, err, cmp.Or(c.want, "a refusal"))
		}
	}
}

func TestEveryArgumentHasADescription(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, nil)
	for i := range s.known {
		var listed struct {
			Properties map[string]struct{ Description string }
		}
		must(t, json.Unmarshal(inputSchema(s.known[i].allArguments()), &listed))
		for _, name := range slices.Sorted(maps.Keys(listed.Properties)) {
			if listed.Properties[name].Description == "" {
				t.Errorf("%s: %s has none", s.known[i].name, name)
			}
		}
	}
}
