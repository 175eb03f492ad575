package schema

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A reader may decode a value without an error and still get it wrong: 250 cents as 2.5 cents, or microseconds as
// milliseconds. The formats' own rules let that pass. The comparisons here refuse it.

// annotations are the keywords of a type that say what its values mean, each with its value.
type annotations map[string]string

// note adds a keyword, unless the type does not have it.
func (a annotations) note(keyword string, value any) {
	if value != nil {
		a[keyword] = fmt.Sprintf("%.200s", fmt.Sprint(value))
	}
}

// noteScale adds the scale of a decimal as Kafka Connect's converters write it.
func (a annotations) noteScale(properties object) {
	parameters, _ := properties.get("connect.parameters").(object)
	a.note("connect.parameters.scale", parameters.get("scale"))
}

// contradiction describes a keyword that has another value in the writer, or returns "". A keyword that only one of the
// two has contradicts nothing.
func (a annotations) contradiction(writer annotations) string {
	for _, keyword := range slices.Sorted(maps.Keys(a)) {
		if written, isGiven := writer[keyword]; isGiven && written != a[keyword] {
			return fmt.Sprintf("%s %s cannot read %s", keyword, a[keyword], written)
		}
	}
	return ""
}

// logicalDifferences compares what the values of two Avro types mean, where the reader can decode the writer's values.
func logicalDifferences(reader, writer *avroType) []difference {
	var detail string
	switch {
	case reader.logical == nil && writer.logical == nil:
		detail = avroAnnotations(reader).contradiction(avroAnnotations(writer))
	case !readsLogical(reader.logical, writer.logical):
		detail = logicalName(reader) + " cannot read " + logicalName(writer)
	}
	if detail == "" {
		return nil
	}
	return differ("LOGICAL_TYPE_CHANGED",
		"The values at path PATH would mean something else in the READER than in the WRITER", detail)
}

// readsLogical reports whether every value keeps its meaning. Either argument may be nil, for a plain type.
func readsLogical(reader, writer avroLogical) bool {
	if written, isDecimal := writer.(avroDecimal); isDecimal {
		read, isDecimal := reader.(avroDecimal)
		return isDecimal && read.scale == written.scale && read.precision >= written.precision
	}
	// The text of a UUID is the same text without its logical type.
	return reader == writer || reader == nil && writer == avroUUID{isFixed: false}
}

func logicalName(t *avroType) string {
	switch logical := t.logical.(type) {
	case nil:
		return "plain " + t.kind.String()
	case avroDecimal:
		return fmt.Sprintf("decimal(precision %d, scale %d)", logical.precision, logical.scale)
	}
	return fmt.Sprint(t.properties.get("logicalType"))
}

// avroAnnotations are those of a type without a logical type of the specification. Applications may still act on them.
func avroAnnotations(t *avroType) annotations {
	isScalar := t.kind <= avroString || t.kind == avroFixed
	if !isScalar || len(t.properties) == 0 {
		return nil
	}
	a := annotations{}
	for _, keyword := range []string{"logicalType", "scale", "connect.name"} {
		a.note(keyword, t.properties.get(keyword))
	}
	a.noteScale(t.properties)
	return a
}

var (
	// sizeFormat matches the formats that say how much room a number takes, and nothing about its meaning.
	sizeFormat = regexp.MustCompile(`^(u?int\d+|float|double)$`)
	// narrowFormat turns a format that only allows more spellings than another into that other one.
	narrowFormat = strings.NewReplacer("idn-", "", "-reference", "", "iri", "uri")
	// connectTitle matches the titles by which Kafka Connect's converters name a logical type.
	connectTitle = regexp.MustCompile(`^(org\.apache\.kafka\.connect\.data|io\.debezium)\.`)
)

// jsonAnnotations are those of a subschema.
func jsonAnnotations(keywords object) annotations {
	a := annotations{}
	if format, isText := keywords.get("format").(string); isText && !sizeFormat.MatchString(format) {
		a.note("format", narrowFormat.Replace(format))
	}
	if title, _ := keywords.get("title").(string); connectTitle.MatchString(title) {
		a.note("title", title)
	}
	for _, keyword := range []string{"contentEncoding", "contentMediaType"} {
		a.note(keyword, stringOrNil(keywords.get(keyword))) // Anything else is a property of that name.
	}
	a.noteScale(keywords)
	return a
}

// annotate gives a compiled subschema, and all below it that a comparison looks at, the annotations of their locations.
func (s *jsonSchema) annotate(at *jsonschema.Schema, byLocation map[string]annotations) {
	if _, isSeen := s.annotations[at]; isSeen || at == nil {
		return
	}
	s.annotations[at] = byLocation[at.Location]
	tuple, items := itemsOfArray(at)
	additional, _ := at.AdditionalProperties.(*jsonschema.Schema)
	below := slices.Concat(at.AllOf, at.AnyOf, at.OneOf, tuple)
	below = append(below, at.Ref, at.RecursiveRef, at.Not, additional, items.rest)
	below = slices.AppendSeq(below, maps.Values(at.Properties))
	below = slices.AppendSeq(below, maps.Values(at.PatternProperties))
	below = slices.AppendSeq(below, maps.Values(at.DependentSchemas))
	for _, dependency := range at.Dependencies {
		dependent, _ := dependency.(*jsonschema.Schema)
		below = append(below, dependent)
	}
	if at.DynamicRef != nil {
		below = append(below, at.DynamicRef.Ref)
	}
	for _, next := range below {
		s.annotate(next, byLocation)
	}
}

// annotationDifferences compares what the strings or numbers of two subschemas mean.
func annotationDifferences(reader, writer annotations) []difference {
	detail := reader.contradiction(writer)
	if (reader["contentEncoding"] == "") != (writer["contentEncoding"] == "") {
		detail = "only one of them has a contentEncoding"
	}
	if detail == "" {
		return nil
	}
	return differ("FORMAT_CHANGED", "The values at path PATH would mean something else in the READER than in the WRITER",
		detail)
}
