package schema

import "slices"

// walk calls visit once for each named type in t, in the order of the text.
func (t *avroType) walk(seen map[*avroType]bool, visit func(*avroType)) {
	if t == nil || seen[t] {
		return
	}
	if t.kind >= avroRecord {
		seen[t] = true
		visit(t)
	}
	t.element.walk(seen, visit)
	for _, branch := range t.branches {
		branch.walk(seen, visit)
	}
	for _, field := range t.fields {
		field.of.walk(seen, visit)
	}
}

// avroRenaming has the aliases of a reader. Java applies them to the whole schema of the writer before it resolves
// anything, so an alias can take a writer's field or type away from the reader's field or type of the same name.
type avroRenaming struct {
	types  map[avroName]avroName
	fields map[avroFieldName]string
}

type avroFieldName struct {
	record avroName
	field  string
}

func renamingOf(reader *avroType) avroRenaming {
	r := avroRenaming{map[avroName]avroName{}, map[avroFieldName]string{}}
	reader.walk(map[*avroType]bool{}, func(t *avroType) {
		for _, alias := range t.aliases {
			r.types[alias] = t.name
		}
		for _, field := range t.fields {
			for _, alias := range field.aliases {
				r.fields[avroFieldName{t.name, alias}] = field.name
			}
		}
	})
	return r
}

func (r avroRenaming) isEmpty() bool { return len(r.types)+len(r.fields) == 0 }

func (r avroRenaming) typeName(writer *avroType) avroName {
	if name, ok := r.types[writer.name]; ok {
		return name
	}
	return writer.name
}

func (r avroRenaming) fieldName(writer *avroType, field string) string {
	if name, ok := r.fields[avroFieldName{r.typeName(writer), field}]; ok {
		return name
	}
	return field
}

// renamingDifferences finds what keeps Java from applying the aliases, even in types that the reader skips.
func (c *avroComparison) renamingDifferences(root *avroType) (found []difference) {
	ambiguous := func(name string) {
		found = append(found, differ("ALIAS_AMBIGUOUS",
			"The aliases of the READER give one name to two fields or two branches in the WRITER", name)...)
	}
	var checkUnions func(t *avroType)
	checkUnions = func(t *avroType) {
		seen := map[avroName]bool{}
		for _, branch := range t.branches {
			if name := c.renaming.typeName(branch); branch.kind >= avroRecord && seen[name] {
				ambiguous(name.String())
			} else {
				seen[name] = true
			}
			checkUnions(branch)
		}
		if t.element != nil {
			checkUnions(t.element)
		}
	}
	checkUnions(root)
	root.walk(map[*avroType]bool{}, func(t *avroType) {
		seen := map[string]bool{}
		for _, field := range t.fields {
			name := c.renaming.fieldName(t, field.name)
			if seen[name] {
				ambiguous(name)
			}
			seen[name] = true
			checkUnions(field.of)
			if field.hasDefault && !(avroDefaults{true, c.spend}).ofField(field, 0) {
				found = append(found, differ("WRITER_DEFAULT_INVALID",
					"The READER has aliases, which Java cannot apply to a default in the WRITER that does not fit its type",
					field.name)...)
			}
		}
	})
	return slices.Clip(found[:min(len(found), differencesMax)])
}
