package schema

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonNode is a subschema reduced to one kind, which is how Confluent's registry compares them: a list of types is an
// anyOf, and keywords of several kinds, such as a type with an enum, are an allOf.
//
// Like that registry, the comparison does not look at if, contains, propertyNames and unevaluated*.
type jsonNode struct {
	kind      string             // a type but "integer", or: any, never, enum, not, allOf, anyOf, oneOf
	schema    *jsonschema.Schema // with the keywords of a type
	isInteger bool
	isUntyped bool            // it has the keywords of its kind without the type, so it accepts all values of other types
	values    map[string]bool // of an enum
	parts     []*jsonNode     // of not, allOf, anyOf and oneOf
}

func (n *jsonNode) isSum() bool      { return n.kind == "anyOf" || n.kind == "oneOf" }
func (n *jsonNode) isCombined() bool { return n.isSum() || n.kind == "allOf" }

// jsonComparison decides whether the reader accepts every document that the writer does.
type jsonComparison struct {
	comparison[*jsonNode]
	nodes map[*jsonschema.Schema]*jsonNode
	// annotations are those of both schemas, since the two change places under a "not" and in a oneOf.
	annotations map[*jsonschema.Schema]annotations
}

func (s *jsonSchema) differences(writer format) []difference {
	c := &jsonComparison{nodes: map[*jsonschema.Schema]*jsonNode{nil: {kind: "any"}}}
	c.rules = c.kinds
	c.annotations = maps.Clone(s.annotations)
	maps.Copy(c.annotations, writer.(*jsonSchema).annotations)
	return c.run(c.node(s.root), c.node(writer.(*jsonSchema).root))
}

func (c *jsonComparison) schemas(reader, writer *jsonschema.Schema) []difference {
	return c.compare(c.node(reader), c.node(writer))
}

// node reduces a subschema. A missing subschema accepts anything.
func (c *jsonComparison) node(s *jsonschema.Schema) *jsonNode {
	if n := c.nodes[s]; n != nil {
		return n
	}
	n := &jsonNode{kind: "any"}
	c.nodes[s] = n // A cycle of references finds it here.
	var parts []*jsonNode
	if s.Bool != nil && !*s.Bool {
		parts = append(parts, &jsonNode{kind: "never"})
	}
	if s.Enum != nil {
		parts = append(parts, enumNode(s.Enum.Values))
	}
	if s.Const != nil {
		parts = append(parts, enumNode([]any{*s.Const}))
	}
	combine := func(kind string, subschemas ...*jsonschema.Schema) {
		if len(subschemas) > 0 && subschemas[0] != nil {
			combined := &jsonNode{kind: kind}
			for _, sub := range subschemas {
				combined.parts = append(combined.parts, c.node(sub))
			}
			parts = append(parts, combined)
		}
	}
	combine("not", s.Not)
	combine("allOf", s.AllOf...)
	combine("anyOf", s.AnyOf...)
	combine("oneOf", s.OneOf...)
	combine("allOf", s.Ref)
	combine("allOf", s.RecursiveRef)
	if s.DynamicRef != nil {
		combine("allOf", s.DynamicRef.Ref)
	}
	switch parts = append(parts, typeNodes(s)...); {
	case len(parts) == 1:
		*n = *parts[0]
	case len(parts) > 1:
		*n = jsonNode{kind: "allOf", parts: parts}
	}
	return n
}

// unwrapped looks through references and other combinations of one subschema. A cycle of them constrains nothing.
func (c *jsonComparison) unwrapped(n *jsonNode) *jsonNode {
	for range comparisonDepthMax {
		if !n.isCombined() || len(n.parts) != 1 {
			return n
		}
		n = n.parts[0]
		c.spend(1)
	}
	return &jsonNode{kind: "cycle of references"}
}

func enumNode(values []any) *jsonNode {
	n := &jsonNode{kind: "enum", values: map[string]bool{}}
	for _, value := range values {
		text, _ := json.Marshal(value)                              // It was parsed from JSON.
		if number, ok := new(big.Rat).SetString(string(text)); ok { // 1.0 is 1.
			digits, _ := number.FloatPrec()
			text = []byte(number.FloatString(digits))
		}
		n.values[string(text)] = true
	}
	return n
}

// typeNodes returns the node of the declared types, or without any, one for each type whose keywords are used.
func typeNodes(s *jsonschema.Schema) (nodes []*jsonNode) {
	if s.Types != nil && !s.Types.IsEmpty() {
		names := s.Types.ToStrings()
		for _, name := range names {
			if name != "integer" {
				nodes = append(nodes, &jsonNode{kind: name, schema: s})
			} else if !slices.Contains(names, "number") {
				nodes = append(nodes, &jsonNode{kind: "number", schema: s, isInteger: true})
			}
		}
		return []*jsonNode{{kind: "anyOf", parts: nodes}}
	}
	add := func(kind string, isUsed ...bool) {
		if slices.Contains(isUsed, true) {
			nodes = append(nodes, &jsonNode{kind: kind, schema: s, isUntyped: true})
		}
	}
	add("object", s.Properties != nil, s.Required != nil, s.MinProperties != nil, s.MaxProperties != nil,
		s.PatternProperties != nil, s.AdditionalProperties != nil, s.Dependencies != nil, s.DependentRequired != nil,
		s.DependentSchemas != nil)
	add("array", s.Items != nil, s.Items2020 != nil, s.PrefixItems != nil, s.MinItems != nil, s.MaxItems != nil,
		s.UniqueItems)
	add("number", s.Minimum != nil, s.Maximum != nil, s.ExclusiveMinimum != nil, s.ExclusiveMaximum != nil,
		s.MultipleOf != nil)
	add("string", s.MinLength != nil, s.MaxLength != nil, s.Pattern != nil)
	return nodes
}

func (c *jsonComparison) kinds(reader, writer *jsonNode) []difference {
	reader, writer = c.unwrapped(reader), c.unwrapped(writer)
	switch {
	case reader.kind == "any" || writer.kind == "never":
		return nil
	case reader.isSum() && !writer.isSum() &&
		slices.ContainsFunc(reader.parts, func(part *jsonNode) bool { return c.reads(part, writer) }):
		at := slices.IndexFunc(reader.parts, func(part *jsonNode) bool { return c.reads(part, writer) })
		return c.overlaps(reader, []*jsonNode{writer}, map[int]int{at: 0})
	case writer.kind == "allOf" && reader.kind != "allOf" &&
		slices.ContainsFunc(writer.parts, func(part *jsonNode) bool { return c.reads(reader, part) }):
		return nil
	case reader.isCombined() && writer.isCombined():
		return c.combinations(reader, writer)
	case reader.kind != writer.kind:
		return differ("TYPE_CHANGED", "The type at path PATH in the READER does not accept that in the WRITER",
			reader.kind+" cannot read "+writer.kind)
	case writer.isUntyped && !reader.isUntyped:
		return under("type", differ("TYPE_NARROWED", "The READER has a type at path PATH, and the WRITER allows any", ""))
	}
	switch reader.kind {
	case "enum":
		return c.enums(reader.values, writer.values)
	case "not":
		if !c.reads(writer.parts[0], reader.parts[0]) {
			return under("not", differ("NOT_TYPE_EXTENDED", "The READER excludes more at path PATH than the WRITER", ""))
		}
	case "string":
		return append(stringDifferences(reader.schema, writer.schema), c.meanings(reader, writer)...)
	case "number":
		return append(numberDifferences(reader, writer), c.meanings(reader, writer)...)
	case "object":
		return c.objects(reader.schema, writer.schema)
	case "array":
		return c.arrays(reader.schema, writer.schema)
	}
	return nil
}

func (c *jsonComparison) meanings(reader, writer *jsonNode) []difference {
	return annotationDifferences(c.annotations[reader.schema], c.annotations[writer.schema])
}

func (c *jsonComparison) reads(reader, writer *jsonNode) bool {
	return len(c.compare(reader, writer)) == 0
}

// combinations pairs the subschemas off: each subschema of the shorter list needs its own partner in the other list.
func (c *jsonComparison) combinations(reader, writer *jsonNode) []difference {
	switch {
	case reader.kind != writer.kind && reader.kind != "anyOf":
		return differ("COMBINED_TYPE_CHANGED", "The subschemas at path PATH are combined otherwise in the READER",
			reader.kind+" cannot read "+writer.kind)
	case reader.kind == "allOf" && len(reader.parts) > len(writer.parts):
		return differ("PRODUCT_TYPE_EXTENDED", "The READER demands more subschemas at path PATH than the WRITER", "")
	case writer.isSum() && len(reader.parts) < len(writer.parts):
		return differ("SUM_TYPE_NARROWED", "The READER allows fewer subschemas at path PATH than the WRITER", "")
	}
	// This is Kuhn's algorithm for a maximum matching. It tries the same position first, since most subschemas do not
	// move.
	partners := map[int]int{} // of the reader's parts
	var pair func(w int, tried map[int]bool) bool
	pair = func(w int, tried map[int]bool) bool {
		for i := 0; i < len(reader.parts) && c.spend(1); i++ {
			r := (w + i) % len(reader.parts)
			if tried[r] || len(c.compare(reader.parts[r], writer.parts[w])) > 0 {
				continue
			}
			tried[r] = true
			if other, isTaken := partners[r]; !isTaken || pair(other, tried) {
				partners[r] = w
				return true
			}
		}
		return false
	}
	var inside []difference // what is wrong at the same place, which is mostly what to mend
	for w := range writer.parts {
		if !pair(w, map[int]bool{}) && w < len(reader.parts) {
			step := fmt.Sprintf("%s/%d", reader.kind, w)
			inside = append(inside, under(step, c.compare(reader.parts[w], writer.parts[w]))...)
		}
	}
	if len(partners) == min(len(reader.parts), len(writer.parts)) {
		return c.overlaps(reader, writer.parts, partners)
	}
	return append(differ("COMBINED_TYPE_SUBSCHEMAS_CHANGED",
		"The subschemas at path PATH in the READER do not accept those in the WRITER", ""), inside...)
}

func (c *jsonComparison) enums(reader, writer map[string]bool) []difference {
	if !c.spend(len(writer) / 4) {
		return nil
	}
	var missing []string
	for value := range writer {
		if !reader[value] {
			missing = append(missing, value)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	code := "ENUM_ARRAY_CHANGED"
	if len(reader)+len(missing) == len(writer) {
		code = "ENUM_ARRAY_NARROWED"
	}
	return under("enum", differ(code, "The READER lacks a value at path PATH in the WRITER", slices.Min(missing)))
}

// The directions in which a bound admits less.
const (
	upperBound = -1
	lowerBound = 1
)

// bound compares a keyword such as maxLength. Confluent's codes for it begin with name.
func bound(keyword, name string, direction int, reader, writer *big.Rat) []difference {
	switch {
	case reader == nil:
		return nil
	case writer == nil:
		return added(keyword, name)
	case reader.Cmp(writer) != direction:
		return nil
	}
	code := name + "_INCREASED"
	if direction == upperBound {
		code = name + "_DECREASED"
	}
	return under(keyword, differ(code, "The bound at path PATH is tighter in the READER than in the WRITER", ""))
}

func added(keyword, name string) []difference {
	return under(keyword, differ(name+"_ADDED", "The keyword at path PATH in the READER is not in the WRITER", ""))
}

// countBound is bound for a keyword that counts. A minimum count of 0 constrains nothing.
func countBound(keyword, name string, direction int, reader, writer *int) []difference {
	rational := func(n *int) *big.Rat {
		if n == nil {
			return nil
		}
		return big.NewRat(int64(*n), 1)
	}
	if direction == lowerBound && reader != nil && *reader == 0 {
		return nil
	}
	return bound(keyword, name, direction, rational(reader), rational(writer))
}

func stringDifferences(reader, writer *jsonschema.Schema) []difference {
	found := slices.Concat(
		countBound("maxLength", "MAX_LENGTH", upperBound, reader.MaxLength, writer.MaxLength),
		countBound("minLength", "MIN_LENGTH", lowerBound, reader.MinLength, writer.MinLength))
	switch {
	case reader.Pattern == nil:
	case writer.Pattern == nil:
		found = append(found, added("pattern", "PATTERN")...)
	case reader.Pattern.String() != writer.Pattern.String():
		found = append(found, under("pattern", differ("PATTERN_CHANGED",
			"The pattern at path PATH in the READER is not that in the WRITER", ""))...)
	}
	return found
}

func numberDifferences(readerNode, writerNode *jsonNode) []difference {
	reader, writer := readerNode.schema, writerNode.schema
	found := slices.Concat(
		bound("maximum", "MAXIMUM", upperBound, reader.Maximum, writer.Maximum),
		bound("minimum", "MINIMUM", lowerBound, reader.Minimum, writer.Minimum),
		bound("exclusiveMaximum", "EXCLUSIVE_MAXIMUM", upperBound, reader.ExclusiveMaximum, writer.ExclusiveMaximum),
		bound("exclusiveMinimum", "EXCLUSIVE_MINIMUM", lowerBound, reader.ExclusiveMinimum, writer.ExclusiveMinimum))
	divides := func(a, b *big.Rat) bool { return a.Sign() != 0 && new(big.Rat).Quo(b, a).IsInt() }
	switch {
	case reader.MultipleOf == nil:
	case writer.MultipleOf == nil:
		found = append(found, added("multipleOf", "MULTIPLE_OF")...)
	case !divides(reader.MultipleOf, writer.MultipleOf):
		code := "MULTIPLE_OF_CHANGED"
		if divides(writer.MultipleOf, reader.MultipleOf) {
			code = "MULTIPLE_OF_EXPANDED"
		}
		found = append(found, under("multipleOf", differ(code,
			"The number at path PATH in the READER does not divide that in the WRITER", ""))...)
	}
	if readerNode.isInteger && !writerNode.isInteger {
		found = append(found, differ("TYPE_NARROWED",
			"The READER has an integer at path PATH, where the WRITER has any number", "")...)
	}
	return found
}
