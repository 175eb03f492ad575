package schema

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Avro's Parsing Canonical Form drops defaults and aliases, so it cannot be the identity: the stored text is.
func (t *avroType) texts() (stored, identity string) {
	text := avroPrinter{}.print(t)
	return text, text
}

func (t *avroType) normalized() string { return avroPrinter{sorts: true}.print(t) }

// A generated class has its references written out, and Java has reformatted its numbers.
func (t *avroType) asSent(normalize bool) string {
	return avroPrinter{sorts: normalize, inlines: true, asJava: true}.print(t)
}

// essence is equal for types that Java's library considers equal.
func (t *avroType) essence() string {
	return avroPrinter{sorts: true, inlines: true, asJava: true, isBare: true}.print(t)
}

// isDefinedAlike compares two definitions of one name. The named types inside them are compared separately.
func isDefinedAlike(a, b *avroType) bool {
	p := avroPrinter{sorts: true, asJava: true, isBare: true, isShallow: true, defined: map[*avroType]bool{}}
	text := func(t *avroType) string {
		return string(appendTree(nil, p.withProperties(p.definition(t, ""), t.properties)))
	}
	return text(a) == text(b)
}

func (t *avroType) formatted(name string) (string, bool) {
	if name != "resolved" {
		return "", false
	}
	return avroPrinter{inlines: true}.print(t), true
}

// avroPrinter writes attributes in the order of the Java library's Schema.toString.
type avroPrinter struct {
	sorts     bool // properties and aliases
	inlines   bool // the types of references
	asJava    bool // numbers
	isBare    bool // without docs, aliases and the defaults of enums
	isShallow bool // with named types by their names
	defined   map[*avroType]bool
}

func (p avroPrinter) print(t *avroType) string {
	p.defined = map[*avroType]bool{}
	return string(appendTree(nil, p.tree(t, "")))
}

func (p avroPrinter) tree(t *avroType, space string) any {
	o := object{{"type", t.kind.String()}}
	switch {
	case t.kind <= avroString && len(t.properties) == 0:
		return t.kind.String()
	case t.kind == avroUnion:
		branches := []any{}
		for _, branch := range t.branches {
			branches = append(branches, p.tree(branch, space))
		}
		return branches
	case t.kind == avroArray:
		o = append(o, member{"items", p.tree(t.element, space)})
	case t.kind == avroMap:
		o = append(o, member{"values", p.tree(t.element, space)})
	case p.defined[t] || t.isImported && !p.inlines || p.isShallow && t.kind >= avroRecord:
		return t.name.relativeTo(space)
	case t.kind >= avroRecord:
		o = p.definition(t, space)
	}
	var aliases []string
	for _, alias := range t.aliases {
		if alias.space == "" && t.name.space != "" {
			alias.simple = "." + alias.simple
		}
		aliases = append(aliases, alias.relativeTo(t.name.space))
	}
	return p.withAliases(p.withProperties(o, t.properties), aliases)
}

func (n avroName) relativeTo(space string) string {
	if n.space == space && !slices.Contains(avroKinds[:avroString+1], n.simple) {
		return n.simple
	}
	return n.String()
}

func (p avroPrinter) definition(t *avroType, space string) object {
	p.defined[t] = true
	o := object{{"type", t.kind.String()}, {"name", t.name.simple}}
	if t.isError {
		o[0].value = "error"
	}
	if t.name.space != space {
		o = append(o, member{"namespace", t.name.space})
	}
	o = p.withOptional(o, "doc", t.doc)
	items := []any{}
	switch t.kind {
	case avroFixed:
		return append(o, member{"size", json.Number(strconv.Itoa(t.size))})
	case avroEnum:
		for _, symbol := range t.symbols {
			items = append(items, symbol)
		}
		return p.withOptional(append(o, member{"symbols", items}), "default", t.fallback)
	}
	for _, f := range t.fields {
		field := p.withOptional(object{{"name", f.name}, {"type", p.tree(f.of, t.name.space)}}, "doc", f.doc)
		if f.hasDefault {
			field = append(field, member{"default", p.defaultOf(f)})
		}
		if f.order != "" {
			field = append(field, member{"order", f.order})
		}
		items = append(items, p.withProperties(p.withAliases(field, f.aliases), f.properties))
	}
	return append(o, member{"fields", items})
}

func (p avroPrinter) defaultOf(f avroField) any {
	if p.asJava {
		return withJavaNumbers(f.javaDefault())
	}
	return f.fallback
}

// withJavaNumbers returns a tree with its numbers as Java prints them once it has parsed them.
func withJavaNumbers(tree any) any {
	switch v := tree.(type) {
	case json.Number:
		return javaNumber(v)
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = withJavaNumbers(item)
		}
		return items
	case object:
		members := make(object, len(v))
		for i, m := range v {
			members[i] = member{m.name, withJavaNumbers(m.value)}
		}
		return members
	}
	return tree
}

func javaNumber(n json.Number) json.Number {
	f, err := n.Float64()
	switch {
	case n == "-0":
		return "0"
	case err != nil || !strings.ContainsAny(string(n), ".eE"):
		return n
	}
	digits, exponent := strconv.FormatFloat(f, 'f', -1, 64), ""
	if size := math.Abs(f); size != 0 && size < 1e-3 || size >= 1e7 {
		digits, exponent, _ = strings.Cut(strconv.FormatFloat(f, 'E', -1, 64), "E")
		power, _ := strconv.Atoi(exponent) // It was printed above.
		exponent = "E" + strconv.Itoa(power)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return json.Number(digits + exponent)
}

func (p avroPrinter) withOptional(o object, name string, value any) object {
	if value == nil || p.isBare {
		return o
	}
	return append(o, member{name, value})
}

func (p avroPrinter) withProperties(o, properties object) object {
	if p.sorts {
		properties = sortedTree(properties).(object)
	}
	if p.asJava {
		properties = withJavaNumbers(properties).(object)
	}
	return append(o, properties...)
}

func (p avroPrinter) withAliases(o object, aliases []string) object {
	if len(aliases) == 0 || p.isBare {
		return o
	}
	if p.sorts {
		aliases = slices.Sorted(slices.Values(aliases))
	}
	var items []any
	for _, alias := range aliases {
		items = append(items, alias)
	}
	return append(o, member{"aliases", items})
}
