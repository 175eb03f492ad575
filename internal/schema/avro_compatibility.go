package schema

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// avroComparison accepts a pair only if the Java library's check accepts it and the library can really read the
// records. The two do not always agree. Like the library, it mostly compares names without their namespaces. Unlike
// it, it compares logical types.
type avroComparison struct {
	comparison[*avroType]
	renaming avroRenaming
}

func (t *avroType) differences(other format) []difference {
	c, writer := &avroComparison{renaming: renamingOf(t)}, other.(*avroType)
	c.rules = c.types
	if t.asSent(false) == writer.asSent(false) {
		return nil
	}
	if !c.renaming.isEmpty() && t.essence() == writer.essence() {
		c.renaming = avroRenaming{}
	}
	found := c.run(t, writer)
	if len(found) == 0 && !c.renaming.isEmpty() {
		return c.renamingDifferences(writer)
	}
	return found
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
		return c.branches(reader, writer)
	case reader.kind == avroUnion:
		return c.branch(reader, writer)
	case slices.Contains(avroPromotions[reader.kind], writer.kind):
		return logicalDifferences(reader, writer)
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
	return slices.Concat(found, logicalDifferences(reader, writer), missingSymbols(reader, writer),
		c.fields(reader, writer))
}

func (k avroKind) upper() string { return strings.ToUpper(k.String()) }

func (c *avroComparison) isNamedAlike(reader, writer *avroType) bool {
	if reader.kind != avroRecord && reader.name.simple != c.renaming.typeName(writer).simple {
		return false
	}
	return reader.name.simple == writer.name.simple ||
		c.spend(len(reader.aliases)) && slices.Contains(reader.aliases, writer.name)
}

// branch compares writer with the branch of the reader's union that will read it.
func (c *avroComparison) branch(reader, writer *avroType) []difference {
	if !c.spend(len(reader.branches) / 16) {
		return nil
	}
	var inside []difference // What is wrong in the branch that was meant says what to mend.
	if branch := c.chosenBranch(reader, writer); branch != nil {
		if inside = c.compare(branch, writer); len(inside) == 0 {
			return nil
		}
	}
	detail := "reader union lacking writer type: " + writer.kind.upper()
	if len(inside) == 0 && writer.kind >= avroRecord {
		detail += " " + writer.name.String()
	}
	return append(differ("MISSING_UNION_BRANCH", "The union at path PATH in the READER lacks a type of the WRITER",
		detail), inside...)
}

// chosenBranch finds the reader's branch by its full name. Only a record also matches a branch in another namespace.
func (c *avroComparison) chosenBranch(reader, writer *avroType) (chosen *avroType) {
	name := c.renaming.typeName(writer)
	for _, branch := range reader.branches {
		switch {
		case branch.kind == writer.kind && (writer.kind < avroRecord || branch.name == name):
			return branch
		case branch.kind == avroRecord && writer.kind == avroRecord && branch.name.simple == name.simple,
			slices.Contains(avroPromotions[branch.kind], writer.kind):
			chosen = branch
		}
	}
	return chosen
}

// isLaidOutAlike reports whether two types differ at most in namespaces and defaults. Java then pairs the branches of
// unions by position.
func (c *avroComparison) isLaidOutAlike(reader, writer *avroType, seen map[[2]*avroType]bool) bool {
	if pair := [2]*avroType{reader, writer}; seen[pair] || reader == nil {
		return true
	} else if reader.kind == avroRecord {
		seen[pair] = true
	}
	return c.spend(1+len(reader.symbols)/16) && reader.kind == writer.kind && reader.size == writer.size &&
		reader.name.simple == c.renaming.typeName(writer).simple && slices.Equal(reader.symbols, writer.symbols) &&
		c.isLaidOutAlike(reader.element, writer.element, seen) &&
		slices.EqualFunc(reader.branches, writer.branches, func(r, w *avroType) bool {
			return c.isLaidOutAlike(r, w, seen)
		}) &&
		slices.EqualFunc(reader.fields, writer.fields, func(r, w avroField) bool {
			return r.name == c.renaming.fieldName(writer, w.name) && c.isLaidOutAlike(r.of, w.of, seen)
		})
}

// branches compares each branch of the writer's union.
func (c *avroComparison) branches(reader, writer *avroType) (found []difference) {
	for i, branch := range writer.branches {
		if reader.kind == avroUnion {
			found = append(found, under(strconv.Itoa(i), c.branch(reader, branch))...)
		} else {
			found = append(found, c.compare(reader, branch)...)
		}
	}
	if len(found) == 0 || !c.isLaidOutAlike(reader, writer, map[[2]*avroType]bool{}) {
		return found
	}
	found = nil
	for i, branch := range writer.branches {
		found = append(found, under(strconv.Itoa(i), c.compare(reader.branches[i], branch))...)
	}
	return found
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
	if !c.spend(len(writer.fields) / 16) {
		return nil
	}
	renamed := make(map[string]*avroType, len(writer.fields))
	for _, field := range writer.fields {
		renamed[c.renaming.fieldName(writer, field.name)] = field.of
	}
	for i, field := range reader.fields {
		if !c.spend(1+len(field.aliases)) || len(found) >= differencesMax {
			break
		}
		found = append(found, under("fields/"+strconv.Itoa(i), c.field(field, writer, renamed[field.name]))...)
	}
	return found
}

// field compares a reader's field twice: with the writer's field that matches its name or an alias, as Java's check
// does, and with readFrom, the type that Java really reads it from. readFrom is nil if the field takes its default.
func (c *avroComparison) field(field avroField, writer, readFrom *avroType) []difference {
	var named *avroType
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append([]string{field.name}, field.aliases...)))) {
		if at, ok := writer.index[name]; ok && named != nil {
			return differ("ALIAS_AMBIGUOUS",
				"The name and the aliases of the field at path PATH in the READER name several fields in the WRITER", field.name)
		} else if ok {
			named = writer.fields[at].of
		}
	}
	for _, of := range []*avroType{named, readFrom} {
		switch {
		case of != nil:
			if found := c.compare(field.of, of); len(found) > 0 {
				return under("type", found)
			}
		case !field.hasDefault:
			return differ("READER_FIELD_MISSING_DEFAULT_VALUE",
				"The field at path PATH in the READER has no default value and is missing in the WRITER", field.name)
		}
	}
	if readFrom == nil && !(avroDefaults{spend: c.spend}).ofField(field, 0) {
		return differ("READER_FIELD_MISSING_DEFAULT_VALUE",
			"The field at path PATH in the READER has a default that does not fit its type, and is missing in the WRITER",
			field.name)
	}
	return nil
}
