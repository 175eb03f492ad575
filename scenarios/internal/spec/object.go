package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// objectOf reads a mapping whose keys are the members of an object type.
func (r *reader) objectOf(t *Template, node *yaml.Node, scope *stepScope) *Template {
	var known []string
	for _, f := range t.typ.Fields {
		if f.Required {
			known = append(known, f.Name+"!")
		} else {
			known = append(known, f.Name)
		}
	}
	given := r.members(node, objectName(t.typ), known...)
	t.entries = map[string]*Template{}
	for _, f := range t.typ.Fields {
		if given[f.Name] == nil {
			continue
		}
		if member := r.checkedTemplate(f, given[f.Name], scope); member != nil {
			t.entries[f.Name] = member
		}
	}
	return t
}

// objectName names an object type by its members: "{at, rate}".
func objectName(t Type) string { return "{" + strings.Join(t.Names(), ", ") + "}" }

// checkMembers holds the members of the objects in a value to their bounds.
func (t Type) checkMembers(value any) error {
	entries, _ := value.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		var err error
		switch member, isMember := t.Field(key); {
		case t.Kind == KindMap:
			err = t.Elem.checkMembers(entries[key])
		case isMember:
			err = member.CheckBounds(entries[key])
		case t.Kind == KindObject:
			err = fmt.Errorf("it is no member of %s", objectName(t))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

// objectSchema is the schema of an object as it is written.
func objectSchema(t Type) object {
	properties, required := object{}, []string{}
	for _, f := range t.Fields {
		properties[f.Name] = inputSchema(f)
		if f.Required {
			required = append(required, f.Name)
		}
	}
	return object{"type": "object", "properties": properties, "required": required, "additionalProperties": false}
}
