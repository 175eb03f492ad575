package schema

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// contentModel says what an object or an array allows besides the properties or items that it lists: anything if it
// is open, nothing if it is closed, and otherwise what a subschema allows.
type contentModel struct {
	isClosed bool
	rest     *jsonschema.Schema
}

// contentOf reads additionalProperties or additionalItems, which are nil, a bool or a subschema.
func contentOf(additional any) contentModel {
	s, _ := additional.(*jsonschema.Schema)
	if s != nil && s.Bool != nil {
		return contentModel{isClosed: !*s.Bool}
	}
	return contentModel{isClosed: additional == false, rest: s}
}

// itemsOfArray returns the subschemas of the first items and of the others, which each draft spells in its own way.
func itemsOfArray(s *jsonschema.Schema) (tuple []*jsonschema.Schema, model contentModel) {
	switch items := s.Items.(type) {
	case []*jsonschema.Schema:
		tuple, model = items, contentOf(s.AdditionalItems)
	case *jsonschema.Schema:
		model = contentOf(items)
	default:
		tuple, model = s.PrefixItems, contentOf(s.Items2020)
	}
	return tuple, model
}

// patternsOf returns the subschemas of the patterns that match the name of a property.
func (c *jsonComparison) patternsOf(s *jsonschema.Schema, name string) (matching []*jsonschema.Schema) {
	for _, p := range sortedPatterns(s) {
		if c.spend(1+matchCost(p, name)) && p.MatchString(name) {
			matching = append(matching, s.PatternProperties[p])
		}
	}
	return matching
}

// contentsOfProperty returns all that an object demands of the value under a name.
func (c *jsonComparison) contentsOfProperty(s *jsonschema.Schema, name string) (all []contentModel) {
	if listed := s.Properties[name]; listed != nil {
		all = append(all, contentModel{rest: listed})
	}
	for _, matching := range c.patternsOf(s, name) {
		all = append(all, contentOf(matching))
	}
	if len(all) == 0 {
		return []contentModel{contentOf(s.AdditionalProperties)}
	}
	return all
}

// property compares the values under a name that one side lists. Each demand of the reader has to follow from a demand
// of the writer. If a side lists the property, that subschema is its first demand.
func (c *jsonComparison) property(reader, writer *jsonschema.Schema, name string) (found []difference) {
	written := c.contentsOfProperty(writer, name)
	for i, demand := range c.contentsOfProperty(reader, name) {
		switch r, w := reader.Properties[name], writer.Properties[name]; {
		case slices.ContainsFunc(written, func(w contentModel) bool { return c.covers(demand, w) }):
		case r != nil && i == 0:
			found = append(found, c.member("PROPERTY", r, w, written[0])...)
		case r == nil:
			found = append(found, c.member("PROPERTY", nil, w, demand)...)
		default:
			found = append(found, differ("PATTERN_PROPERTY_NARROWED",
				"A pattern of the READER does not accept the property at path PATH in the WRITER", "")...)
		}
	}
	return found
}

func (c *jsonComparison) covers(reader, writer contentModel) bool {
	if writer.isClosed || reader.isClosed {
		return writer.isClosed || c.unwrapped(c.node(writer.rest)).kind == "never"
	}
	return len(c.schemas(reader.rest, writer.rest)) == 0
}

// patterns compares the values under the names that neither side lists. Any two patterns may match one name, unless
// they begin differently.
func (c *jsonComparison) patterns(reader, writer *jsonschema.Schema) (found []difference) {
	if !c.spend((1 + len(reader.PatternProperties)) * len(writer.PatternProperties) / 16) {
		return nil
	}
	readers, writers := sortedPatterns(reader), sortedPatterns(writer)
	find := func(list []jsonschema.Regexp, p jsonschema.Regexp) int {
		return slices.IndexFunc(list, func(other jsonschema.Regexp) bool { return other.String() == p.String() })
	}
	for _, p := range readers {
		step, demand := "patternProperties/"+pointerStep(p.String()), contentOf(reader.PatternProperties[p])
		if at := find(writers, p); at >= 0 {
			found = append(found, under(step, c.schemas(reader.PatternProperties[p], writer.PatternProperties[writers[at]]))...)
		} else if !c.covers(demand, contentOf(writer.AdditionalProperties)) ||
			slices.ContainsFunc(writers, func(q jsonschema.Regexp) bool {
				return mayShareName(p, q) && !c.covers(demand, contentOf(writer.PatternProperties[q]))
			}) {
			found = append(found, under(step, differ("PATTERN_PROPERTY_ADDED",
				"The READER adds the pattern at path PATH, under which the WRITER allows other values", ""))...)
		}
	}
	for _, q := range writers {
		if find(readers, q) < 0 && !c.covers(contentOf(reader.AdditionalProperties), contentOf(writer.PatternProperties[q])) {
			found = append(found, under("patternProperties/"+pointerStep(q.String()), differ("PATTERN_PROPERTY_REMOVED",
				"The READER lacks the pattern at path PATH in the WRITER, and its content model does not cover it", ""))...)
		}
	}
	return found
}

// anchoredPrefix matches what a pattern without alternatives demands at the start of a name.
var anchoredPrefix = regexp.MustCompile(`^\^([\w-]*)(?:[^|*?{][^|]*)?$`)

func mayShareName(p, q jsonschema.Regexp) bool {
	a, b := anchoredPrefix.FindStringSubmatch(p.String()), anchoredPrefix.FindStringSubmatch(q.String())
	return a == nil || b == nil || strings.HasPrefix(a[1], b[1]) || strings.HasPrefix(b[1], a[1]) ||
		p.(pattern).compiled == nil || q.(pattern).compiled == nil
}

func sortedPatterns(s *jsonschema.Schema) []jsonschema.Regexp {
	return slices.SortedFunc(maps.Keys(s.PatternProperties), func(a, b jsonschema.Regexp) int {
		return strings.Compare(a.String(), b.String())
	})
}

// member compares a property or an item, which one side may not list. Confluent's codes for it have noun in them.
func (c *jsonComparison) member(noun string, reader, writer *jsonschema.Schema, other contentModel) []difference {
	word := strings.ToLower(noun)
	switch {
	case reader != nil && writer != nil:
		return c.schemas(reader, writer)
	case reader == nil && other.isClosed:
		if c.unwrapped(c.node(writer)).kind != "never" {
			return differ(noun+"_REMOVED_FROM_CLOSED_CONTENT_MODEL",
				"The READER has a closed content model, and lacks the "+word+" at path PATH in the WRITER", "")
		}
	case reader == nil:
		if len(c.schemas(other.rest, writer)) > 0 {
			return differ(noun+"_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
				"The READER lacks the "+word+" at path PATH in the WRITER, and its content model does not cover it", "")
		}
	case other.isClosed || len(c.schemas(reader, other.rest)) == 0:
	case other.rest == nil:
		return differ(noun+"_ADDED_TO_OPEN_CONTENT_MODEL",
			"The READER adds a "+word+" at path PATH, where the open content model of the WRITER allows any value", "")
	default:
		return differ(noun+"_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
			"The READER adds a "+word+" at path PATH, where the content model of the WRITER allows other values", "")
	}
	return nil
}

// additional compares what is allowed besides the listed properties or items.
func (c *jsonComparison) additional(keyword, name string, reader, writer contentModel) []difference {
	switch {
	case writer.isClosed:
		return nil
	case reader.isClosed:
		return under(keyword, differ(name+"_REMOVED", "The READER allows nothing at path PATH, and the WRITER does", ""))
	}
	found := c.schemas(reader.rest, writer.rest)
	if len(found) > 0 && writer.rest == nil {
		found = differ(name+"_NARROWED", "The READER restricts path PATH, where the WRITER allows any value", "")
	}
	return under(keyword, found)
}

func (c *jsonComparison) objects(reader, writer *jsonschema.Schema) []difference {
	found := slices.Concat(
		countBound("maxProperties", "MAX_PROPERTIES", upperBound, reader.MaxProperties, writer.MaxProperties),
		countBound("minProperties", "MIN_PROPERTIES", lowerBound, reader.MinProperties, writer.MinProperties),
		c.additional("additionalProperties", "ADDITIONAL_PROPERTIES",
			contentOf(reader.AdditionalProperties), contentOf(writer.AdditionalProperties)),
		c.required(reader, writer),
		c.dependencies(reader, writer))
	names := slices.AppendSeq(slices.Collect(maps.Keys(reader.Properties)), maps.Keys(writer.Properties))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !c.spend(1) {
			return nil
		}
		found = append(found, under("properties/"+pointerStep(name), c.property(reader, writer, name))...)
	}
	return append(found, c.patterns(reader, writer)...)
}

// required lets a property become required if it has a default, which a deserializer fills in.
func (c *jsonComparison) required(reader, writer *jsonschema.Schema) (found []difference) {
	if !c.spend(len(reader.Required) + len(writer.Required)) {
		return nil
	}
	for _, name := range missingFrom(writer.Required, reader.Required) {
		property := reader.Properties[name]
		if property != nil && (property.Default != nil || property.Ref != nil && property.Ref.Default != nil) {
			continue
		}
		code := "REQUIRED_ATTRIBUTE_ADDED"
		if property != nil && writer.Properties[name] == nil && contentOf(writer.AdditionalProperties) != (contentModel{}) {
			code = "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"
		}
		found = append(found, under("required/"+pointerStep(name), differ(code,
			"The READER requires the property at path PATH and has no default for it, and the WRITER may omit it", ""))...)
	}
	return found
}

// missingFrom returns the names that are not in list.
func missingFrom(list, names []string) []string {
	sorted := slices.Sorted(slices.Values(list))
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, ok := slices.BinarySearch(sorted, name)
		return ok
	})
}

// dependenciesOf returns what the presence of a property demands, in the keywords of any draft.
func dependenciesOf(s *jsonschema.Schema) (names map[string][]string, schemas map[string]*jsonschema.Schema) {
	names, schemas = map[string][]string{}, map[string]*jsonschema.Schema{}
	maps.Copy(names, s.DependentRequired)
	maps.Copy(schemas, s.DependentSchemas)
	for name, dependency := range s.Dependencies {
		switch d := dependency.(type) {
		case []string:
			names[name] = d
		case *jsonschema.Schema:
			schemas[name] = d
		}
	}
	return names, schemas
}

func (c *jsonComparison) dependencies(reader, writer *jsonschema.Schema) (found []difference) {
	readerNames, readerSchemas := dependenciesOf(reader)
	writerNames, writerSchemas := dependenciesOf(writer)
	c.spend(len(writerNames) + len(writerSchemas))
	for _, name := range slices.Sorted(maps.Keys(readerNames)) {
		r, w := readerNames[name], writerNames[name]
		if !c.spend(1+len(r)+len(w)) || len(missingFrom(w, r)) == 0 {
			continue
		}
		code := "DEPENDENCY_ARRAY_CHANGED"
		if len(w) == 0 {
			code = "DEPENDENCY_ARRAY_ADDED"
		} else if len(missingFrom(r, w)) == 0 {
			code = "DEPENDENCY_ARRAY_EXTENDED"
		}
		found = append(found, under("dependencies/"+pointerStep(name), differ(code,
			"The READER demands properties at path PATH that the WRITER does not", ""))...)
	}
	for _, name := range slices.Sorted(maps.Keys(readerSchemas)) {
		inside := c.schemas(readerSchemas[name], writerSchemas[name])
		if len(inside) > 0 && writerSchemas[name] == nil {
			inside = differ("DEPENDENCY_SCHEMA_ADDED", "The dependency at path PATH in the READER is not in the WRITER", "")
		}
		found = append(found, under("dependencies/"+pointerStep(name), inside)...)
	}
	return found
}

func (c *jsonComparison) arrays(reader, writer *jsonschema.Schema) []difference {
	found := slices.Concat(
		countBound("maxItems", "MAX_ITEMS", upperBound, reader.MaxItems, writer.MaxItems),
		countBound("minItems", "MIN_ITEMS", lowerBound, reader.MinItems, writer.MinItems))
	if reader.UniqueItems && !writer.UniqueItems {
		found = append(found, added("uniqueItems", "UNIQUE_ITEMS")...)
	}
	readerTuple, readerModel := itemsOfArray(reader)
	writerTuple, writerModel := itemsOfArray(writer)
	listed, keyword := max(len(readerTuple), len(writerTuple)), "items"
	if listed > 0 && (reader.Items != nil || writer.Items != nil) {
		keyword = "additionalItems"
	}
	found = append(found, c.additional(keyword, "ADDITIONAL_ITEMS", readerModel, writerModel)...)
	for i := 0; i < listed && c.spend(1); i++ {
		var r, w *jsonschema.Schema
		other := readerModel
		if i < len(readerTuple) {
			r, other = readerTuple[i], writerModel
		}
		if i < len(writerTuple) {
			w = writerTuple[i]
		}
		found = append(found, under("items/"+strconv.Itoa(i), c.member("ITEM", r, w, other))...)
	}
	return found
}
