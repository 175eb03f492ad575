package spec

import (
	"fmt"

	"gopkg.in/yaml.v3"
)

// The limits of a file, which docs/reference/language.md states. Below them, reading takes a time in proportion to the
// text.
const (
	// A few files that include each other twice stand for billions of steps.
	includesMax = 500
	stepsMax    = 5000
	// entriesMax bounds each list and each mapping, and depthMax how deep they are nested.
	entriesMax, depthMax = 5000, 64
	brokersMax           = 256
	stableMax            = 10_000
	// ProblemsMax is the number of mistakes after which nothing more is looked at. Each hint compares a name with all
	// others.
	ProblemsMax = 200
)

// sectionsMax bounds the sections of a file whose entries are compared with each other, or with each step.
var sectionsMax = map[string]int{"aspects": 100, "params": 200, "table": 1000, "topics": 500}

// giveUp notes the last problem of a file.
func (r *reader) giveUp(node *yaml.Node, message, hint string) {
	if !r.hasGivenUp {
		r.problems = append(r.problems, r.problemOf(node, RuleValue, message, hint))
	}
	r.hasGivenUp = true
}

// refuseSize gives up on a document that is past a limit, before anything in it is read.
func (r *reader) refuseSize(root *yaml.Node) {
	for key, value := range pairs(root) {
		if most, isBounded := sectionsMax[key.Value]; isBounded && entriesOf(value) > most {
			r.giveUp(key, fmt.Sprintf("%s has %d entries, at most %d", key.Value, entriesOf(value), most), "split the file")
		}
	}
	r.refuseExtent(root, 1)
}

func (r *reader) refuseExtent(node *yaml.Node, depth int) {
	switch {
	case r.hasGivenUp:
	case depth > depthMax:
		r.giveUp(node, fmt.Sprintf("lists and mappings are nested more than %d deep", depthMax), "")
	case entriesOf(node) > entriesMax:
		message := fmt.Sprintf("%s with %d entries, at most %d", nodeKind(node), entriesOf(node), entriesMax)
		r.giveUp(node, message, "use a loop")
	default:
		for _, child := range node.Content {
			r.refuseExtent(child, depth+1)
		}
	}
}

func entriesOf(node *yaml.Node) int {
	if node.Kind == yaml.MappingNode {
		return len(node.Content) / 2
	}
	return len(node.Content)
}
