package schema

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

type avroKind uint8

const (
	avroNull avroKind = iota
	avroBoolean
	avroInt
	avroLong
	avroFloat
	avroDouble
	avroBytes
	avroString // the last primitive
	avroArray
	avroMap
	avroUnion
	avroRecord // the first named type
	avroEnum
	avroFixed
)

var avroKinds = []string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string",
	"array", "map", "union", "record", "enum", "fixed",
}

func (k avroKind) String() string { return avroKinds[k] }

// avroType is a node of a schema. A named type is one node however often it is used, so nodes can form cycles.
type avroType struct {
	kind       avroKind
	name       avroName // of a record, an enum or a fixed
	aliases    []avroName
	isError    bool // a record that was declared as "error"
	isImported bool // defined by a reference
	fields     []avroField
	symbols    []string
	index      map[string]int // of the fields or the symbols
	element    *avroType      // of an array or a map
	branches   []*avroType
	size       int
	doc        any // a string or nil
	fallback   any // an enum's default: a string or nil
	properties object
	logical    avroLogical // nil without a logical type, or with one that is not valid
}

type avroField struct {
	name       string
	of         *avroType
	aliases    []string
	doc        any
	order      string // "" for ascending
	hasDefault bool
	// fallback is the default. The parser does not check it against the type, since schemas with "type": "string",
	// "default": null are in wide use. It counts for compatibility only if a reader can use it.
	fallback   any
	properties object
}

type avroName struct{ space, simple string }

func (n avroName) String() string {
	if n.space == "" {
		return n.simple
	}
	return n.space + "." + n.simple
}

// avroNameIn returns what a name means inside a namespace.
func avroNameIn(space, name string) avroName {
	if at := strings.LastIndexByte(name, '.'); at >= 0 {
		return avroName{name[:at], name[at+1:]}
	}
	return avroName{space, name}
}

// label is the name of a type as a branch of a union.
func (t *avroType) label() string {
	if t.kind >= avroRecord {
		return t.name.String()
	}
	return t.kind.String()
}

// avroNameMaxBytes bounds names and namespaces. A namespace is written once and is part of many full names.
const avroNameMaxBytes = 1000

// avroParser accepts what the Java library does, since that decides what Confluent's registry holds.
type avroParser struct {
	named       map[avroName]*avroType
	isImporting bool
	// A text may use a name before it defines it, and may define a type again identically. Both are checked when the
	// text ends.
	early    map[*avroType]bool // true until the definition is met
	repeated []*avroType
}

func parseAvro(text string, references []Reference) (*avroType, error) {
	p := avroParser{named: map[avroName]*avroType{}, isImporting: true}
	seen := map[string]bool{} // One schema may be referenced under the names of several of its types.
	for _, r := range references {
		if seen[r.Source.Text] {
			continue
		}
		seen[r.Source.Text] = true
		if _, err := p.parseText(r.Source.Text); err != nil {
			return nil, fmt.Errorf("reference %.100q: %w", r.Name, err)
		}
	}
	p.isImporting = false
	return p.parseText(text)
}

func (p *avroParser) parseText(text string) (*avroType, error) {
	tree, err := parseTree(withoutComments(text))
	if err != nil {
		return nil, err
	}
	p.early, p.repeated = map[*avroType]bool{}, nil
	t, err := p.parse(tree, "")
	if err != nil {
		return nil, err
	}
	return t, p.checkDefinitions(t)
}

// withoutComments blanks out the comments that Java's parser allows, so that the positions in errors stay right.
func withoutComments(text string) []byte {
	out := []byte(text)
	for i := 0; i < len(out); i++ {
		size := 0
		switch rest := text[i:]; {
		case out[i] == '"':
			i = endOfString(out, i)
		case strings.HasPrefix(rest, "//"):
			if size = strings.IndexAny(rest, "\r\n"); size < 0 {
				size = len(rest)
			}
		case strings.HasPrefix(rest, "/*"):
			comment, _, ends := strings.Cut(rest[2:], "*/")
			if !ends {
				return out
			}
			size = len(comment) + 4
		}
		if size > 0 {
			i += copy(out[i:], strings.Repeat(" ", size)) - 1
		}
	}
	return out
}

func (p *avroParser) checkDefinitions(root *avroType) error {
	var unknown []string
	for t, isUndefined := range p.early {
		if isUndefined {
			unknown = append(unknown, t.name.String())
		}
	}
	if len(unknown) > 0 {
		return fmt.Errorf("unknown type %.100q: define it, or add a reference to its schema", slices.Min(unknown))
	}
	for _, again := range p.repeated {
		if !isDefinedAlike(p.named[again.name], again) {
			return fmt.Errorf("%s is defined already, in another way", again.name)
		}
	}
	if len(p.early) > 0 { // The stored text has each definition at its first use, which can nest it deeper.
		return checkJSON([]byte(avroPrinter{}.print(root)))
	}
	return nil
}

func (p *avroParser) parse(tree any, space string) (*avroType, error) {
	switch v := tree.(type) {
	case string:
		return p.find(v, space), nil
	case []any:
		return p.parseUnion(v, space)
	case object:
		return p.parseObject(v, space)
	}
	return nil, fmt.Errorf("got %s, expected a type: a name, an object or an array", excerpt(tree))
}

// find returns the type that a name stands for. For a name that is not defined yet, it returns the node that the
// definition will fill.
func (p *avroParser) find(name, space string) *avroType {
	if at := slices.Index(avroKinds[:avroString+1], name); at >= 0 {
		return &avroType{kind: avroKind(at)}
	}
	for _, space := range []string{space, ""} {
		if t := p.named[avroNameIn(space, name)]; t != nil && !p.early[t] {
			return t
		}
	}
	full := avroNameIn(space, name)
	if p.named[full] == nil {
		p.named[full] = &avroType{kind: avroRecord, name: full}
		p.early[p.named[full]] = true
	}
	return p.named[full]
}

func (p *avroParser) parseUnion(items []any, space string) (*avroType, error) {
	t, seen := &avroType{kind: avroUnion}, map[string]bool{}
	for _, item := range items {
		branch, err := p.parse(item, space)
		switch {
		case err != nil:
			return nil, err
		case branch.kind == avroUnion:
			return nil, fmt.Errorf("a union contains a union")
		case seen[branch.label()]:
			return nil, fmt.Errorf("a union contains %.100q twice", branch.label())
		}
		seen[branch.label()], t.branches = true, append(t.branches, branch)
	}
	return t, nil
}

func (p *avroParser) parseObject(o object, space string) (*avroType, error) {
	kind, ok := o.get("type").(string)
	if !ok {
		return nil, fmt.Errorf(`"type": got %s, expected the name of a type`, excerpt(o.get("type")))
	}
	properties := o.without("type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size")
	t := &avroType{properties: properties}
	switch kind {
	case "array", "map":
		key := "items"
		if t.kind = avroArray; kind == "map" {
			t.kind, key = avroMap, "values"
		}
		element, ok := o.lookup(key)
		if !ok {
			return nil, fmt.Errorf("%s without %q", kind, key)
		}
		var err error
		t.element, err = p.parse(element, space)
		return t, err
	case "record", "error":
		t.kind, t.isError = avroRecord, kind == "error"
	case "enum":
		t.kind = avroEnum
	case "fixed":
		t.kind = avroFixed
	default:
		found := p.find(kind, space)
		if found.kind <= avroString {
			found.properties = properties
			found.logical = logicalOf(found)
		}
		return found, nil
	}
	if err := p.parseName(t, o, space); err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	if t = p.define(t); t.kind == avroRecord {
		return p.named[t.name], p.parseFields(t, o)
	}
	if err := t.parseSymbolsOrSize(o); err != nil {
		return nil, fmt.Errorf("%s %s: %w", kind, t.name, err)
	}
	t.logical = logicalOf(t)
	return p.named[t.name], nil
}

// define makes a type known before its fields are parsed, so that they can refer to it. It returns the node to fill.
func (p *avroParser) define(t *avroType) *avroType {
	switch known := p.named[t.name]; {
	case known == nil:
		p.named[t.name] = t
	case p.early[known]:
		*known, p.early[known] = *t, false
		return known
	default:
		p.repeated = append(p.repeated, t)
	}
	return t
}

func (p *avroParser) parseName(t *avroType, o object, space string) error {
	name, ok := o.get("name").(string)
	if !ok {
		return fmt.Errorf(`"name": got %s, expected a string`, excerpt(o.get("name")))
	}
	if own, ok := o.get("namespace").(string); ok {
		space = own
	}
	t.name, t.doc, t.isImported = avroNameIn(space, name), stringOrNil(o.get("doc")), p.isImporting
	if err := checkAvroName(t.name.simple); err != nil {
		return err
	}
	if len(t.name.space) > avroNameMaxBytes {
		return fmt.Errorf("a namespace has %d bytes, expected at most %d", len(t.name.space), avroNameMaxBytes)
	}
	if t.name.space == "" && slices.Contains(avroKinds[:avroString+1], t.name.simple) {
		return fmt.Errorf("%s is defined already", t.name)
	}
	aliases, err := avroAliases(o)
	for _, alias := range aliases {
		t.aliases = append(t.aliases, avroNameIn(t.name.space, alias))
	}
	return err
}

func (p *avroParser) parseFields(t *avroType, o object) error {
	items, ok := o.get("fields").([]any)
	if !ok {
		return fmt.Errorf(`record %s: "fields": got %s, expected an array`, t.name, excerpt(o.get("fields")))
	}
	t.index = make(map[string]int, len(items))
	for i, item := range items {
		o, _ := item.(object)
		name, ok := o.get("name").(string)
		if !ok {
			return fmt.Errorf(`record %s: field %d: expected an object with a "name"`, t.name, i+1)
		}
		if _, ok := t.index[name]; ok {
			return fmt.Errorf("record %s has the field %q twice", t.name, name)
		}
		field, err := p.parseField(name, o, t.name.space)
		if err != nil {
			return inField(name, err)
		}
		t.index[name], t.fields = i, append(t.fields, field)
	}
	return nil
}

func (p *avroParser) parseField(name string, o object, space string) (f avroField, err error) {
	f = avroField{name: name, doc: stringOrNil(o.get("doc"))}
	f.properties = o.without("name", "type", "doc", "default", "order", "aliases")
	f.fallback, f.hasDefault = o.lookup("default")
	if err := checkAvroName(name); err != nil {
		return f, err
	}
	if given, ok := o.lookup("order"); ok {
		switch order, _ := given.(string); strings.ToLower(order) {
		case "ascending":
		case "descending", "ignore":
			f.order = strings.ToLower(order)
		default:
			return f, fmt.Errorf(`"order": got %s, expected ascending, descending or ignore`, excerpt(given))
		}
	}
	if f.aliases, err = avroAliases(o); err != nil {
		return f, err
	}
	f.of, err = p.parse(o.get("type"), space)
	return f, err
}

func (t *avroType) parseSymbolsOrSize(o object) error {
	if t.kind == avroFixed {
		number, _ := o.get("size").(json.Number)
		size, err := strconv.ParseUint(string(number), 10, 31)
		if err != nil {
			return fmt.Errorf(`"size": got %s, expected a number of bytes`, excerpt(o.get("size")))
		}
		t.size = int(size)
		return nil
	}
	var ok bool
	if t.symbols, ok = stringsOf(o.get("symbols")); !ok {
		return fmt.Errorf(`"symbols": got %s, expected an array of strings`, excerpt(o.get("symbols")))
	}
	t.index = make(map[string]int, len(t.symbols))
	for i, symbol := range t.symbols {
		if _, ok := t.index[symbol]; ok {
			return fmt.Errorf("the symbol %q is there twice", symbol)
		}
		if err := checkAvroName(symbol); err != nil {
			return err
		}
		t.index[symbol] = i
	}
	t.fallback, t.properties = stringOrNil(o.get("default")), t.properties.without("default")
	if symbol, ok := t.fallback.(string); ok && !slices.Contains(t.symbols, symbol) {
		return fmt.Errorf("the default %.100q is none of the symbols", symbol)
	}
	return nil
}

func checkAvroName(name string) error {
	isValid := name != "" && len(name) <= avroNameMaxBytes
	for i, r := range name {
		isValid = isValid && (r == '_' || unicode.IsLetter(r) || i > 0 && unicode.IsDigit(r))
	}
	if !isValid {
		return fmt.Errorf("invalid name %.100q: expected up to %d letters, digits and _, and no digit first",
			name, avroNameMaxBytes)
	}
	return nil
}

func avroAliases(o object) ([]string, error) {
	given, isGiven := o.lookup("aliases")
	aliases, ok := stringsOf(given)
	if isGiven && !ok {
		return nil, fmt.Errorf(`"aliases": got %s, expected an array of strings`, excerpt(given))
	}
	return aliases, nil
}

func stringsOf(tree any) ([]string, bool) {
	items, ok := tree.([]any)
	all := make([]string, len(items))
	for i := 0; ok && i < len(items); i++ {
		all[i], ok = items[i].(string)
	}
	return all, ok
}

func stringOrNil(tree any) any {
	if _, ok := tree.(string); ok {
		return tree
	}
	return nil
}

func (t *avroType) recordName([]byte) string { return t.name.String() }
