package schema

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// avroComparison applies the specification's rules of schema resolution. Like the Java library, it ignores logical
// types, and compares names without their namespaces.
type avroComparison struct{ comparison[*avroType] }

func (t *avroType) differences(writer format) []difference {
	c := &avroComparison{}
	c.rules = c.types
	return c.run(t, writer.(*avroType))
}

// avroPromotions lists, for a reader's type, the other types that it reads.
var avroPromotions = map[avroKind][]avroKind{
	avroLong:   {avroInt},
	avroFloat:  {avroInt, avroLong},
	avroDouble: {avroInt, avroLong, avroFloat},
	avroBytes:  {avroString},
	avroString: {avroBytes},
}

func (c *avroComparison) types(reader, writer *avroType) (found []difference) {
	switch {
	case writer.kind == avroUnion:
		for i, branch := range writer.branches {
			if reader.kind == avroUnion {
				found = append(found, under(strconv.Itoa(i), c.branch(reader, branch))...)
			} else {
				found = append(found, c.compare(reader, branch)...)
			}
		}
		return found
	case reader.kind == avroUnion:
		return c.branch(reader, writer)
	case slices.Contains(avroPromotions[reader.kind], writer.kind):
		return nil
	case reader.kind != writer.kind:
		return differ("TYPE_MISMATCH", "The type at path PATH in the READER cannot read the type in the WRITER",
			fmt.Sprintf("reader type: %s not compatible with writer type: %s", reader.kind.upper(), writer.kind.upper()))
	case reader.kind == avroArray:
		return under("items", c.compare(reader.element, writer.element))
	case reader.kind == avroMap:
		return under("values", c.compare(reader.element, writer.element))
	}
	if !c.isNamedAlike(reader, writer) {
		found = under("name", differ("NAME_MISMATCH",
			"The name at path PATH has changed, and the READER has no alias for that in the WRITER",
			"expected: "+writer.name.String()))
	}
	if reader.size != writer.size {
		found = append(found, under("size", differ("FIXED_SIZE_MISMATCH",
			"The size of the fixed type at path PATH differs between the READER and the WRITER",
			fmt.Sprintf("expected: %d, found: %d", writer.size, reader.size)))...)
	}
	if !c.spend(len(writer.symbols)) {
		return nil
	}
	return slices.Concat(found, missingSymbols(reader, writer), c.fields(reader, writer))
}

func (k avroKind) upper() string { return strings.ToUpper(k.String()) }

func (c *avroComparison) isNamedAlike(reader, writer *avroType) bool {
	return reader.name.simple == writer.name.simple ||
		c.spend(len(reader.aliases)) && slices.Contains(reader.aliases, writer.name)
}

// branch looks for a branch of the reader's union that reads writer.
func (c *avroComparison) branch(reader, writer *avroType) []difference {
	if !c.spend(len(reader.branches) / 16) {
		return nil
	}
	var inside []difference
	for _, branch := range reader.branches {
		if branch.kind >= avroRecord && (branch.kind != writer.kind || !c.isNamedAlike(branch, writer)) {
			continue
		}
		found := c.compare(branch, writer)
		if len(found) == 0 {
			return nil
		}
		if branch.kind == writer.kind {
			inside = found // The branch that was meant: what is wrong inside it says what to mend.
		}
	}
	return append(differ("MISSING_UNION_BRANCH", "The union at path PATH in the READER lacks a type of the WRITER",
		"reader union lacking writer type: "+writer.kind.upper()), inside...)
}

func missingSymbols(reader, writer *avroType) []difference {
	var missing []string
	for _, symbol := range writer.symbols {
		if _, ok := reader.index[symbol]; !ok && reader.fallback == nil {
			missing = append(missing, symbol)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return under("symbols", differ("MISSING_ENUM_SYMBOLS",
		"The enum at path PATH in the READER has no default and lacks symbols of the WRITER",
		"["+strings.Join(missing, ", ")+"]"))
}

func (c *avroComparison) fields(reader, writer *avroType) (found []difference) {
	for i, field := range reader.fields {
		if !c.spend(1+len(field.aliases)) || len(found) >= differencesMax {
			break
		}
		at, ok := writer.index[field.name]
		for j := 0; !ok && j < len(field.aliases); j++ {
			at, ok = writer.index[field.aliases[j]]
		}
		step := "fields/" + strconv.Itoa(i)
		if ok {
			found = append(found, under(step+"/type", c.compare(field.of, writer.fields[at].of))...)
		} else if !field.hasDefault {
			found = append(found, under(step, differ("READER_FIELD_MISSING_DEFAULT_VALUE",
				"The field at path PATH in the READER has no default value and is missing in the WRITER", field.name))...)
		}
	}
	return found
}
