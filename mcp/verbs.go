package mcp

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/ister-mq/ister/scenarios"
)

const verbsName = "scenario_verbs"

// scenarioFormat is all that an agent has to know beside the example and the verbs.
var scenarioFormat = []string{
	"setup runs once. Then each aspect runs its steps in order, and is judged by its guards and criteria.",
	"A step is {id, use: VERB, with: {inputs}}, and may have title, timeout (1m), until and meanwhile.",
	`"${STEP.OUTPUT}", "${STEP.LIST[0]}" and "${params.NAME}" refer to earlier values, with + - * /. Quote them.`,
	"until: {path: OUTPUT, op, value, within} reads again until it holds. op is one of == != < <= > >=.",
	"meanwhile: steps that run beside this step of an aspect. A guard that they overlapped is added.",
	"A criterion or guard is {id, title, metric: STEP.OUTPUT, op, value}. An unmet guard makes the run inconclusive.",
	"Optional: params: {NAME: {type, default, doc}}, deadline, cluster: {tls, links (network.*), disk (disk.*)}.",
	"app.* and hand.run start programs: they need a server with --allow-commands.",
}

// scenarioExample uses each part of the format that most scenarios need.
const scenarioExample = `apiVersion: scenario/v1
id: controller-dies-in-rebalance
title: A rebalance survives the controller's crash
description: Replicas move to a new broker under load.
risk: destructive
setups: [process]
cluster: {brokers: 3}
setup:
- {id: cluster, use: cluster.start}
- {id: topic, use: topic.create, with: {name: orders, partitions: 12}}
- {id: load, use: load.start, with: {id: steady, topics: '${topic.kafka_names}', rate: 100}}
- {id: warm, use: load.wait, with: {load: steady, more: 100}}
- {id: new, use: broker.start}
- {id: added, use: cluster.add_node, with: {address: '${new.admin}'}}
- {id: active, use: broker.activate, with: {node_id: '${added.node_id}'}}
aspects:
- id: main
  title: Nothing is lost
  steps:
  - {id: victim, use: broker.pick, with: {role: controller}}
  - id: rebalance
    use: brokers.rebalance
    meanwhile:
    - {id: kill, use: broker.kill, with: {broker: '${victim.name}'}}
    - {id: back, use: broker.restart, with: {broker: '${victim.name}'}}
  - {id: synced, use: cluster.status, until: {path: under_replicated, op: ==, value: 0, within: 30s}}
  - {id: verify, use: load.verify, with: {load: steady}}
  criteria:
  - {id: safe, title: violations, metric: verify.violations, op: ==, value: 0}
`

const (
	// verbsFound bounds the verbs that words find.
	verbsFound = 6
	// verbBytes bounds the verbs of a result that also teaches the format.
	verbBytes = 3 << 10
)

type taught struct {
	Format []string                `json:"format,omitempty"`
	Index  []string                `json:"all_verbs,omitempty"`
	Verbs  []scenarios.VerbSummary `json:"verbs"`
}

func verbsTool() tool {
	return tool{
		name: verbsName, title: "How to write a scenario", toolset: toolsetScenario, risk: ReadOnly,
		doc:       "Teach the YAML format of scenarios: its rules, an example, and the verbs that steps use.",
		arguments: []argument{{name: "about", kind: kindString, doc: "what is to happen, or names of verbs"}},
		result:    typeSchema[taught](), run: teachScenarios,
	}
}

// teachScenarios gives the format once: a call that only names verbs gets only these.
func teachScenarios(_ context.Context, s *Server, in input) (*answer, error) {
	all := scenarios.Verbs()
	asked := strings.Fields(strings.ReplaceAll(in.text("about"), ",", " "))
	var found []scenarios.VerbSummary
	for _, name := range asked {
		if i := slices.IndexFunc(all, func(v scenarios.VerbSummary) bool { return v.Name == name }); i >= 0 {
			found = append(found, all[i])
		}
	}
	out, a, room := taught{Verbs: []scenarios.VerbSummary{}}, &answer{}, 2*verbBytes
	if len(asked) == 0 || len(found) < len(asked) {
		out.Format, out.Index, room = scenarioFormat, verbIndex(all), verbBytes
		found = s.verbsAbout(all, in.text("about"))
		a.summary = "The format, with an example in next, and "
		a.next = []step{{writeName, map[string]any{"yaml": scenarioExample}, "an example that runs: change it first"}}
	}
	var more []string
	for _, v := range found {
		if size := len(mustJSON(v)); size <= room || len(out.Verbs) == 0 {
			out.Verbs, room = append(out.Verbs, v), room-size
		} else {
			more = append(more, v.Name)
		}
	}
	if len(more) > 0 {
		a.next = append(a.next, step{verbsName, map[string]any{"about": strings.Join(more, " ")}, "more that fit"})
	}
	a.body, a.summary = out, a.summary+plural(len(out.Verbs), "verb", "verbs")+"; name others in about"
	return a, nil
}

// verbIndex has one entry for each family of verbs, such as disk.{fill,free}.
func verbIndex(all []scenarios.VerbSummary) []string {
	var index []string
	for _, v := range all {
		family, name, _ := strings.Cut(v.Name, ".")
		if last := len(index) - 1; last >= 0 && strings.HasPrefix(index[last], family+".") {
			index[last] = strings.TrimSuffix(index[last], "}") + "," + name + "}"
		} else {
			index = append(index, family+".{"+name+"}")
		}
	}
	return index
}

// verbsAbout finds verbs by words, the best first. A word counts more in a name than in the rest, and the less the more
// verbs have it. Of two that fit alike, the one that the shipped scenarios use more often is more likely meant.
func (s *Server) verbsAbout(all []scenarios.VerbSummary, words string) []scenarios.VerbSummary {
	const stem = 6 // letters, so that "rebalancing" finds "rebalance"
	scores, uses := map[string]float64{}, map[string]float64{}
	for _, steps := range s.stepTable {
		for _, one := range steps {
			uses[one.Use]++
		}
	}
	for _, word := range wordsOf(words) {
		if len(word) <= 3 || slices.Contains([]string{"during", "while", "with", "that", "when"}, word) {
			continue
		}
		word = strings.TrimSuffix(word[:min(len(word), stem)], "s")
		has := func(text string) bool {
			return slices.ContainsFunc(wordsOf(text), func(w string) bool { return strings.HasPrefix(w, word) })
		}
		weights := map[string]float64{}
		for _, v := range all {
			if has(v.Name) {
				weights[v.Name] = 4
			} else if action, _, _ := strings.Cut(v.Doc, " "); has(action) { // "Freeze a broker"
				weights[v.Name] = 2
			} else if has(v.Doc + " " + strings.Join(v.With, " ")) {
				weights[v.Name] = 1
			}
		}
		for name, weight := range weights {
			scores[name] += weight * math.Log(4+uses[name]) / math.Sqrt(float64(len(weights)))
		}
	}
	found := slices.DeleteFunc(slices.Clone(all), func(v scenarios.VerbSummary) bool { return scores[v.Name] == 0 })
	slices.SortStableFunc(found, func(a, b scenarios.VerbSummary) int {
		return cmp.Compare(scores[b.Name], scores[a.Name])
	})
	return found[:min(len(found), verbsFound)]
}
