package catalog

import "slices"

// Whole is the shipped scenario that is made of others. Those Parts lead the list, and its MCP tools do their steps.
const Whole = "broker-scaling"

// Parts lists the scenarios that Whole includes, in its order.
func Parts() []string { return []string{"scale-up", "scale-down", "reliable-topic-move"} }

// WholeOf is the shipped scenario that includes this one, or "".
func WholeOf(name string) string {
	if slices.Contains(Parts(), name) {
		return Whole
	}
	return ""
}
