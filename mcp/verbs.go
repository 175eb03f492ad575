package mcp

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/scenarios"
)

const verbsName = "scenario_verbs"

// scenarioFormat is all that an agent has to know beside the example and the verbs.
var scenarioFormat = []string{
	"The cluster, a topic and a load start by themselves. At the end, faults are undone and every load is judged.",
	"A step is VERB, VERB: MAIN_INPUT or VERB: {inputs}. Beside the verb it may have id, timeout (1m) and these:",
	"for: 3s or while: [steps] has a fault last, then undoes it. meanwhile: [steps] run during an operation.",
	`expect, until and when take a condition: status == "healthy" and offline == 0. refused: CODE expects a refusal.`,
	"A broker is b1, b2, or a role: controller, other, leader, follower, newest, all, rack:a.",
	`"${STEP.OUTPUT}" and "${params.NAME}" are values. {repeat: N or each: LIST, steps} loops, with "${item}".`,
	"Optional: cluster: {brokers, racks, settings}, params: {NAME: DEFAULT}, criteria: [conditions], deadline.",
	"app.* and hand.run start programs: they need a server with --allow-commands.",
}

// scenarioExample uses each part of the format that most scenarios need.
const scenarioExample = `apiVersion: scenario/v1
id: controller-dies-in-rebalance
title: A rebalance survives the controller's crash
topics: {orders: {partitions: 12}}
load: {rate: 100}
steps:
- broker.join
- brokers.rebalance:
  meanwhile:
  - broker.kill: controller
    for: 3s
- cluster.status:
  until: under_replicated == 0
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
	a.body, a.summary = out, a.summary+plural.Count(len(out.Verbs), "verb")+"; name others in about"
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
			action, _, _ := strings.Cut(v.Doc, " ") // "Freeze a broker"
			if has(v.Name) || has(action) {
				weights[v.Name] = 4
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
