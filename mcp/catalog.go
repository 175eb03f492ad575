package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	findName = "tools_find"
	callName = "tools_call"
	// foundMax bounds the tools that words find.
	foundMax = 6
	// wholeSchemaMax bounds an output schema that tools_find shows whole, in bytes.
	wholeSchemaMax = 4 << 10
)

// searchWords are words that operators use for a tool and that its description lacks. They count as its name does.
var searchWords = map[string]string{
	"brokers_unload":        "drain",
	"topics_describe":       "hot skew uneven",
	"topics_delete_records": "purge truncate",
	"groups_reset_offsets":  "replay rewind reprocess seek",
	"records_read":          "tail peek browse",
	"records_write":         "publish send",
	"scenario_report":       "junit",
}

type foundTool struct {
	Tool         string          `json:"tool"`
	Risk         Risk            `json:"risk"`
	Description  string          `json:"description"`
	InputSchema  json.RawMessage `json:"input_schema,omitempty"`
	OutputSchema json.RawMessage `json:"output_schema,omitempty" doc:"only of a tool that is asked for by its name"`
}

type foundTools struct {
	Tools     []foundTool         `json:"tools"`
	Toolsets  map[string][]string `json:"toolsets,omitempty" doc:"without about: the names of all tools but steps"`
	Scenarios []string            `json:"scenarios,omitempty" doc:"without about: each has a tool for each step"`
}

// catalogTools reach the tools that are not listed. Like toolsets_enable, they do not widen a choice of --toolsets.
func catalogTools(f Filter) []tool {
	if len(f.Toolsets) > 0 {
		return nil
	}
	worst := Destructive // of the tools that it can call
	if f.ReadOnly {
		worst = ReadOnly
	} else if f.NoDestructive {
		worst = Additive
	}
	return []tool{{
		name: findName, title: "Find more tools", toolset: toolsetScenario, risk: ReadOnly, list: "tools",
		doc: "Find unlisted tools, with their arguments: for brokers, topics, groups, schemas, " +
			"upgrades, logs, and scenario steps.",
		arguments: []argument{{
			name: "about", kind: kindString, doc: "a task in words, or a tool, toolset or scenario; left out: all names",
		}},
		result: typeSchema[foundTools](), run: findTools,
	}, {
		name: callName, title: "Call any tool", toolset: toolsetScenario, risk: worst,
		doc: "Call a tool that tools_find, next or fix names. The result is that tool's.",
		arguments: []argument{
			{name: "tool", kind: kindString, doc: "its name", required: true},
			{name: "args", kind: kindObject, doc: "its arguments"},
		},
		result: schema{}, // Server.call runs the named tool in its place.
	}}
}

// unwrap finds the tool that a call of tools_call names, and its arguments. These may also stand beside the name.
func (s *Server) unwrap(raw json.RawMessage) (*tool, json.RawMessage, error) {
	given, err := argumentsOf(raw)
	if err != nil {
		return nil, nil, err
	}
	take := func(names ...string) json.RawMessage {
		for _, name := range names {
			if value, isGiven := given[name]; isGiven {
				delete(given, name)
				return value
			}
		}
		return nil
	}
	name, _ := textOf(take("tool", "tool_name", "name"))
	t := s.find(name)
	if t == nil || name == callName {
		return nil, nil, s.unknownTool(name)
	}
	args, err := argumentsOf(take("args", "arguments"))
	if err != nil {
		return nil, nil, err
	}
	take("why") // An entry of next may be passed as it is.
	take("via")
	maps.Copy(given, args)
	return t, mustJSON(given), nil
}

func (s *Server) unknownTool(name string) *failure {
	var names []string
	for i := range s.known {
		if t := &s.known[i]; t.name != name && (s.reachesAll() || s.lists(t.name)) {
			names = append(names, t.name)
		}
	}
	name = abridge(name)
	f := &failure{
		Code: codeToolUnknown, Message: fmt.Sprintf("no tool is called %q%s", name, didYouMean(name, names)),
		Got: cmp.Or(name, "no name"), Expected: "a tool of tools/list",
	}
	if s.reachesAll() {
		f.Expected += " or of " + findName
		f.Fix = &fix{Tool: findName, Args: map[string]any{"about": name}, Why: "finds tools by these words"}
	}
	return f
}

func findTools(_ context.Context, s *Server, in input) (*answer, error) {
	about := strings.TrimSpace(in.text("about"))
	out, a := foundTools{Tools: []foundTool{}}, &answer{}
	found := s.toolsAbout(about)
	for _, t := range found {
		row := foundTool{Tool: t.name, Risk: t.risk, Description: t.description()}
		switch {
		case t.name == about:
			row.InputSchema, row.OutputSchema = inputSchema(t.allArguments()), t.outputSchema()
			if len(row.OutputSchema) > wholeSchemaMax {
				row.OutputSchema = t.outputOutline()
			}
		case t.isStep() && t.isIn(about): // All steps take the same arguments.
			row.Description = t.title
		default:
			row.InputSchema = inputSchema(t.allArguments())
		}
		out.Tools = append(out.Tools, row)
	}
	a.summary = plural.Count(len(found), "tool") + "; " + callName + " calls each"
	switch {
	case len(found) == 0:
		out.Toolsets, out.Scenarios = s.toolIndex(), xslices.Filter(s.toolsetNames(), isOfSteps)
		a.summary = "The names of all tools; give one as about for its arguments"
		if about != "" {
			a.summary = "No tool fits these words. " + a.summary
		}
	case found[0].isStep():
		a.summary += ", in a run that is paused before that step"
		scenario := found[0].toolset
		if found[0].isIn(about) {
			scenario = about
		}
		a.next = []step{startPaused(scenario)}
	}
	if len(a.next) == 0 { // The id of a scenario is no task.
		a.summary += commandsAbout(about)
	}
	a.body = out
	return a, nil
}

func startPaused(scenario string) step {
	return step{startName, map[string]any{"scenario": scenario, "pause": "each"}, "a run that waits before every step"}
}

// toolIndex has the names of the tools of each toolset that is no scenario.
func (s *Server) toolIndex() map[string][]string {
	index := map[string][]string{}
	for i := range s.known {
		if t := &s.known[i]; !t.isStep() {
			index[t.toolset] = append(index[t.toolset], t.name)
		}
	}
	return index
}

// toolsAbout finds a tool or a toolset by its name, or else tools by words, the best first. Words find steps only if
// one of them is the id of the scenario, since there are more than a thousand.
func (s *Server) toolsAbout(about string) []*tool {
	if t := s.find(about); t != nil {
		return []*tool{t}
	}
	var ofToolset, candidates []*tool
	words := splitNames(about)
	for i := range s.known {
		t := &s.known[i]
		if t.isIn(about) {
			ofToolset = append(ofToolset, t)
		}
		isMeant := !t.isStep() || slices.Contains(words, t.toolset) || slices.Contains(words, t.name)
		if isMeant && t.name != findName && t.name != callName {
			candidates = append(candidates, t)
		}
	}
	if len(ofToolset) > 0 {
		return ofToolset
	}
	scores := s.scoresOf(candidates, about)
	found := slices.DeleteFunc(candidates, func(t *tool) bool { return scores[t] == 0 })
	slices.SortStableFunc(found, func(a, b *tool) int { return cmp.Compare(scores[b], scores[a]) })
	found = s.withBalance(found, about)
	return found[:min(len(found), foundMax)]
}

// scoresOf rates tools for some words. A word counts more in a name than in a description, and the less the more tools
// have it.
func (s *Server) scoresOf(tools []*tool, about string) map[*tool]float64 {
	weights := map[string]map[*tool]float64{}
	for _, term := range termsOf(about) {
		weights[term] = map[*tool]float64{}
	}
	scores := map[*tool]float64{}
	for _, t := range tools {
		names := t.name + " " + searchWords[t.name]
		for weight, text := range map[float64]string{weightID: names, weightTitle: t.title, weightDetail: t.doc} {
			for _, term := range termsOf(text) {
				if having := weights[term]; having != nil {
					having[t] = max(having[t], weight)
				}
			}
		}
		if slices.Contains(splitNames(about), t.name) || strings.EqualFold(about, t.title) {
			scores[t] = math.Inf(1)
		}
	}
	for _, term := range slices.Sorted(maps.Keys(weights)) {
		for t, weight := range weights[term] {
			scores[t] += weight * math.Log(1+float64(len(tools))/float64(len(weights[term])))
		}
	}
	for t := range scores {
		if t.toolset == toolsetKafka && !s.config.hasKafka() { // They would only say that there is no such cluster.
			scores[t] /= 4
		}
	}
	return scores
}
