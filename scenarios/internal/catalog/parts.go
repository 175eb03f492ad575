package catalog

import (
	"slices"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Part is an aspect of a shipped scenario that also runs, and is listed, under its own name.
type Part struct {
	Name     string // the id of the aspect
	Scenario string
}

var parts = []Part{
	{"scale-up", "broker-scaling"},
	{"scale-down", "broker-scaling"},
	{"reliable-topic-move", "broker-scaling"},
}

// Parts lists the parts in the order in which their scenario runs them.
func Parts() []Part { return slices.Clone(parts) }

// PartNamed finds a part by its name.
func PartNamed(name string) (Part, bool) {
	return xslices.Find(parts, func(p Part) bool { return p.Name == name })
}

// PartsAmong keeps those aspects of a scenario that are parts.
func PartsAmong(scenario string, aspects []string) []string {
	return xslices.Filter(aspects, func(aspect string) bool { return slices.Contains(parts, Part{aspect, scenario}) })
}
