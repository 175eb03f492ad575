package schema

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// overlaps checks that no document of the writer fits two subschemas of the reader's oneOf. written are the subschemas
// of the writer's oneOf, or the writer alone, and partners maps each subschema of the reader to the written subschema
// that it accepts.
func (c *jsonComparison) overlaps(reader *jsonNode, written []*jsonNode, partners map[int]int) []difference {
	if reader.kind != "oneOf" {
		return nil
	}
	for r, part := range reader.parts {
		partner, hasPartner := partners[r]
		if hasPartner && c.reads(written[partner], part) {
			continue // It accepts no more than before.
		}
		for w := range written {
			if (!hasPartner || w != partner) && c.spend(1) && c.mayAccept(part, written, w) {
				return under(fmt.Sprint("oneOf/", r), differ("ONEOF_SUBSCHEMAS_OVERLAP",
					"The subschema at path PATH in the READER may accept a document of the WRITER that another one accepts too",
					"use anyOf, or tell them apart by a type or by a required property with a const"))
			}
		}
	}
	return nil
}

// mayAccept reports whether part may accept a document that fits the written subschema at index at, and no other
// written subschema.
func (c *jsonComparison) mayAccept(part *jsonNode, written []*jsonNode, at int) bool {
	if c.areDisjoint(part, written[at], 0) {
		return false
	}
	shared := c.restricted(part, written[at])
	for i, other := range written {
		if i != at && (c.reads(other, part) || c.reads(other, shared)) {
			return false
		}
	}
	return true
}

// restricted returns a node that accepts at least what both do: an object without the properties that other forbids.
func (c *jsonComparison) restricted(n, other *jsonNode) *jsonNode {
	n, other = c.unwrapped(n), c.unwrapped(other)
	if n.kind != "object" || other.kind != "object" || !contentOf(n.schema.AdditionalProperties).isClosed ||
		!c.spend(len(n.schema.Properties)) {
		return n
	}
	narrow := *n.schema
	narrow.Properties = maps.Clone(narrow.Properties)
	maps.DeleteFunc(narrow.Properties, func(name string, _ *jsonschema.Schema) bool {
		return c.contentsOfProperty(other.schema, name)[0].isClosed
	})
	return &jsonNode{kind: "object", schema: &narrow, isUntyped: n.isUntyped && other.isUntyped}
}

// areDisjoint reports that no document fits both. False means that this is not known.
func (c *jsonComparison) areDisjoint(a, b *jsonNode, depth int) bool {
	if depth > DepthMax/8 || !c.spend(1) {
		return false
	}
	a, b = c.unwrapped(a), c.unwrapped(b)
	if b.isSum() || b.isCombined() && !a.isCombined() {
		a, b = b, a
	}
	mayOverlap := func(part *jsonNode) bool { return !c.areDisjoint(part, b, depth+1) }
	switch {
	case a.kind == "never" || b.kind == "never":
		return true
	case a.isSum():
		return !slices.ContainsFunc(a.parts, mayOverlap)
	case a.kind == "allOf":
		return slices.ContainsFunc(a.parts, func(part *jsonNode) bool { return !mayOverlap(part) })
	case a.kind == "enum":
		return c.rejectsAll(b, a.values)
	case b.kind == "enum":
		return c.rejectsAll(a, b.values)
	case !a.isOfType() || !b.isOfType() || a.isUntyped && b.isUntyped:
		return false
	case a.kind != b.kind:
		return !a.isUntyped && !b.isUntyped
	case a.kind == "object":
		return c.requiresOther(a.schema, b.schema, depth) || c.requiresOther(b.schema, a.schema, depth)
	}
	return liesBelow(a, b) || liesBelow(b, a)
}

func (n *jsonNode) isOfType() bool { return n.schema != nil }

// rejectsAll reports that a node accepts none of the values of an enum. False means that this is not known.
func (c *jsonComparison) rejectsAll(n *jsonNode, values map[string]bool) bool {
	if !c.spend(len(values) / 4) {
		return false
	}
	for value := range values {
		kind := map[byte]string{'"': "string", '[': "array", '{': "object", 'n': "null", 't': "boolean",
			'f': "boolean"}[value[0]]
		if kind == "" {
			kind = "number"
		}
		switch {
		case n.kind == "enum" && !n.values[value] && kind != "array" && kind != "object":
		case n.isOfType() && !n.isUntyped && (n.kind != kind || n.isInteger && strings.Contains(value, ".")):
		default:
			return false
		}
	}
	return true
}

// requiresOther reports whether a requires a property for which a and b accept no common value.
func (c *jsonComparison) requiresOther(a, b *jsonschema.Schema, depth int) bool {
	return slices.ContainsFunc(a.Required, func(name string) bool {
		own, other := c.contentsOfProperty(a, name)[0], c.contentsOfProperty(b, name)[0]
		return other.isClosed || c.areDisjoint(c.node(own.rest), c.node(other.rest), depth+1)
	})
}

// liesBelow reports that the upper bound of a is below the lower bound of b, which is of the same kind.
func liesBelow(a, b *jsonNode) bool {
	low, high := a.schema, b.schema
	switch a.kind {
	case "string":
		return low.MaxLength != nil && high.MinLength != nil && *low.MaxLength < *high.MinLength
	case "array":
		return low.MaxItems != nil && high.MinItems != nil && *low.MaxItems < *high.MinItems
	case "number":
		return low.Maximum != nil && high.Minimum != nil && low.Maximum.Cmp(high.Minimum) < 0 ||
			low.Maximum != nil && high.ExclusiveMinimum != nil && low.Maximum.Cmp(high.ExclusiveMinimum) <= 0 ||
			low.ExclusiveMaximum != nil && high.Minimum != nil && low.ExclusiveMaximum.Cmp(high.Minimum) <= 0
	}
	return false
}
