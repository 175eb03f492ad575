package mcp

import (
	"context"
	"fmt"
	"slices"
	"strings"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"github.com/mark3labs/mcp-go/server"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The toolsets. The steps of a scenario are a toolset of its name.
const (
	toolsetScenario   = "scenario"
	toolsetCluster    = "cluster"
	toolsetBrokers    = "brokers"
	toolsetTopics     = "topics"
	toolsetChanges    = "topic-changes"
	toolsetScaling    = "scaling"
	toolsetNamespaces = "namespaces"
	toolsetGroups     = "groups"
	toolsetSchemas    = "schemas"
	toolsetDiagnose   = "diagnose"
	toolsetKafka      = "kafka"
	toolsetExplore    = "explore"

	// Of --toolsets: what is on without it, and everything.
	toolsetDefault = "default"
	toolsetAll     = "all"
)

// Toolsets lists the toolsets that are no scenario, in the order of the list.
var Toolsets = []string{toolsetScenario, toolsetCluster, toolsetScaling, toolsetBrokers, toolsetTopics, toolsetChanges, toolsetNamespaces, toolsetGroups, toolsetSchemas, toolsetDiagnose, toolsetKafka, toolsetExplore}

// optional are toolsets that are off unless they are asked for, besides those of
// scenarios: some clients take the first 40 tools only.
var optional = []string{toolsetScaling, toolsetChanges, toolsetNamespaces, toolsetGroups, toolsetSchemas, toolsetKafka, toolsetExplore}

const enableName = "toolsets_enable"

// toolsOfARun start a run, follow it and end it. They come with the toolset of any scenario.
var toolsOfARun = []string{
	startName, "scenario_wait", "scenario_report", "scenario_step", "scenario_resume", "scenario_status", "scenario_stop",
}

// isOfSteps reports the toolset of a scenario, or of one of its parts.
func isOfSteps(toolset string) bool { return !slices.Contains(Toolsets, toolset) }

// requireChosen keeps a server that starts runs only for the sake of their steps within its --toolsets: to those
// scenarios, on brokers of their own.
func (s *Server) requireChosen(in input) error {
	if s.config.Filter.toolsetOn(toolsetScenario) {
		return nil
	}
	for _, id := range append([]string{in.text("scenario")}, in.texts("more_scenarios")...) {
		isItsStep := func(t tool) bool { return t.isStep() && t.isIn(id) && s.lists(t.name) }
		if !slices.ContainsFunc(s.known, isItsStep) || shared(in.text("setup")) {
			return &failure{
				Code: codeInvalidArgument, Got: strings.TrimSpace(id + " " + in.text("setup")),
				Message:  "this server starts only the scenarios that its --toolsets names, on brokers of their own",
				Expected: strings.Join(xslices.Filter(s.config.Filter.Toolsets, isOfSteps), " or "),
				Advice:   "have a person add " + toolsetScenario + " to --toolsets",
			}
		}
	}
	return nil
}

func isDefault(name string) bool {
	return slices.Contains(Toolsets, name) && !slices.Contains(optional, name)
}

// toolsetOn reports whether a toolset is on at the start.
func (f Filter) toolsetOn(name string) bool {
	if len(f.Toolsets) == 0 {
		return isDefault(name)
	}
	return slices.Contains(f.Toolsets, name) || slices.Contains(f.Toolsets, toolsetAll) || slices.Contains(f.Toolsets, toolsetDefault) && isDefault(name)
}

type toolsetRow struct {
	Name  string `json:"toolset"`
	On    bool   `json:"on"`
	Tools int    `json:"tools"`
	Doc   string `json:"about"`
}

var toolsetDocs = map[string]string{
	toolsetScenario: "run scenarios and read their verdicts", toolsetCluster: "members of the cluster, and operations", toolsetScaling: "brokers that join and leave, by themselves or by stages, and upgrades", toolsetBrokers: "brokers: balance, unload, cordon",
	toolsetTopics: "topics and their records", toolsetChanges: "change topics that are used: settings, partitions, replicas, records", toolsetNamespaces: "groups of topics", toolsetDiagnose: "what is wrong, and what is in the way",
	toolsetGroups: "consumer groups: lag, offsets, deletion", toolsetSchemas: "the schema registry",
	toolsetKafka: "rebalance the cluster of Apache Kafka that --broker-addr or --command-config names, and decommission its brokers",

	toolsetExplore: "have scenarios written and run, and those that fail shrunk",
}

// toolsetTools is offered only where the toolsets were not chosen by who started
// the server: a client does not widen that choice.
func toolsetTools() []tool {
	return []tool{{
		name: enableName, title: "List toolsets, and switch one on", toolset: toolsetScenario, risk: ReadOnly,
		doc:       "List the toolsets, or add the tools of one to the list, for all clients of this server. Each scenario has a toolset with a tool for each step.",
		arguments: []argument{{name: "toolset", kind: kindString, doc: "the one to switch on; left out: only list them", pattern: patternScenario}},
		result: typeSchema[struct {
			Toolsets []toolsetRow `json:"toolsets"`
			Added    []string     `json:"added" doc:"tools that were added; list the tools again when the client does not by itself"`
		}](),
		run: enableToolset,
	}}
}

func enableToolset(_ context.Context, s *Server, in input) (*answer, error) {
	name, added := in.text("toolset"), []string{}
	if name != "" {
		if err := oneOf("toolset", name, s.toolsetNames()); err != nil {
			err.(*failure).Fix = &fix{Tool: in.tool.name, Args: map[string]any{}, Why: "lists them"}
			return nil, err
		}
		if s.hasFixedList {
			added = s.unlisted(name)
			// A client may wait for this before it goes on. It then lists the same tools.
			s.mcp.SendNotificationToAllClients(string(protocol.MethodNotificationToolsListChanged), nil)
		} else {
			added = s.enable(name)
		}
	}
	rows := []toolsetRow{}
	s.mu.RLock()
	for _, one := range s.toolsetNames() {
		row := toolsetRow{Name: one, On: true, Doc: toolsetDocs[one]}
		if row.Doc == "" {
			row.Doc = "the steps of the scenario " + one
		}
		for i := range s.known {
			if t := &s.known[i]; t.isIn(one) {
				row.Tools++
				row.On = row.On && (s.hasFixedList || s.tools[t.name] != nil)
			}
		}
		rows = append(rows, row)
	}
	s.mu.RUnlock()
	a := &answer{body: map[string]any{"toolsets": rows, "added": added}, summary: fmt.Sprintf("%s, %d on", plural.Count(len(rows), "toolset"), countOn(rows))}
	if name != "" {
		a.summary = fmt.Sprintf("Toolset %s is on, with %s more", name, plural.Count(len(added), "tool"))
		if isOfSteps(name) {
			a.next = []step{startPaused(name)}
		}
		if s.hasFixedList {
			a.summary = "The tools of " + name + " can be called by their names, or with tools_call; the list stays as it is"
			a.next = append(a.next, step{findName, map[string]any{"about": name}, "has their arguments"})
		}
	}
	return a, nil
}

// unlisted names the tools of a toolset that this client's list lacks.
func (s *Server) unlisted(toolset string) []string {
	names := []string{}
	for i := range s.known {
		if t := &s.known[i]; t.isIn(toolset) && !s.lists(t.name) {
			names = append(names, t.name)
		}
	}
	return names
}

func countOn(rows []toolsetRow) int {
	on := 0
	for _, row := range rows {
		if row.On {
			on++
		}
	}
	return on
}

// toolsetNames lists the toolsets that have a tool which the filter permits.
func (s *Server) toolsetNames() []string {
	names := []string{}
	for i := range s.known {
		names = withToolsetsOf(names, &s.known[i])
	}
	return names
}

// withToolsetsOf adds the toolsets of a tool to a list that lacks them.
func withToolsetsOf(names []string, t *tool) []string {
	for _, name := range append([]string{t.toolset}, t.parts...) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// enable offers the tools of a toolset, and says which are new. Clients are told
// that the list has changed.
func (s *Server) enable(names ...string) []string {
	return s.offer(func(t *tool) bool { return slices.ContainsFunc(names, t.isIn) })
}

// offer is enable for the tools that are chosen.
func (s *Server) offer(isChosen func(*tool) bool) []string {
	s.mu.Lock()
	added, entries := []string{}, []server.ServerTool{}
	for i := range s.known {
		t := &s.known[i]
		if s.tools[t.name] != nil || !isChosen(t) {
			continue
		}
		s.tools[t.name] = t
		added = append(added, t.name)
		definition := t.definition()
		if s.config.checkResults {
			definition.RawOutputSchema = t.outputSchema()
		}
		entries = append(entries, server.ServerTool{Tool: definition, Handler: func(ctx context.Context, request protocol.CallToolRequest) (*protocol.CallToolResult, error) {
			if request.Params.Task != nil && t.isLong() {
				return s.callAsTask(ctx, t, request)
			}
			request.Params.Task = nil // The library has made none of it.
			return s.call(ctx, t, request), nil
		}})
	}
	s.mu.Unlock()
	if len(entries) > 0 {
		s.mcp.AddTools(entries...)
	}
	return added
}

// checkToolsets says which names of a filter are no toolset.
func checkToolsets(names, known []string) error {
	all := append([]string{toolsetDefault, toolsetAll}, known...)
	for _, name := range names {
		if !slices.Contains(all, name) {
			return fmt.Errorf("toolset %q is not known%s; known: %s", name, didYouMean(name, all), strings.Join(all, ", "))
		}
	}
	return nil
}
