package schema

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// jsonBase is the base URL of a schema without an $id. Errors and references leave it out.
	jsonBase = "schema:///"
	// SubschemasMax bounds the objects and booleans in a JSON Schema and its references. Compiling is quadratic in them.
	SubschemasMax = 10_000
	// patternsMax bounds the instructions of all regular expressions of a schema: "a{1000}" is a thousand.
	patternsMax = 200_000
)

// jsonSchema is a JSON Schema of draft 4, 6, 7, 2019-09 or 2020-12.
type jsonSchema struct {
	text string
	root *jsonschema.Schema
	// anchors are the subschemas to which a $dynamicRef or a $recursiveRef can lead.
	anchors []*jsonschema.Schema
	// annotations are those of the subschemas. The library does not keep them.
	annotations map[*jsonschema.Schema]annotations
}

// jsonLoader takes the place of the library's loader, which reads files. It knows only the references.
type jsonLoader struct {
	references   []Reference
	loads, bytes int
	subschemas   int
	instructions int
	patterns     map[string]pattern
	anchors      []string               // locations
	annotations  map[string]annotations // by location
}

// parseJSONSchema treats a schema without $schema as draft 7, as Confluent does, unless only another draft allows it.
func parseJSONSchema(text string, references []Reference) (*jsonSchema, error) {
	tree, err := parseTree([]byte(text))
	if err != nil {
		return nil, err
	}
	var first error
	for _, draft := range []*jsonschema.Draft{jsonschema.Draft7, jsonschema.Draft2020, jsonschema.Draft4} {
		s, err := compileJSONSchema(tree, references, draft)
		if top, _ := tree.(object); err == nil || top.get("$schema") != nil {
			return s, err
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

func compileJSONSchema(tree any, references []Reference, draft *jsonschema.Draft) (*jsonSchema, error) {
	l := &jsonLoader{references: references, patterns: map[string]pattern{}, annotations: map[string]annotations{}}
	document, err := l.document(tree, jsonBase+"#")
	if err != nil {
		return nil, err
	}
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(draft)
	compiler.UseLoader(l)
	compiler.UseRegexpEngine(l.compilePattern)
	if err := compiler.AddResource(jsonBase, document); err != nil {
		return nil, compileError(err)
	}
	s := &jsonSchema{text: string(appendTree(nil, tree)), annotations: map[*jsonschema.Schema]annotations{}}
	if s.root, err = compiler.Compile(jsonBase); err != nil {
		return nil, compileError(err)
	}
	for _, location := range l.anchors {
		if anchor, err := compiler.Compile(location); err == nil { // Otherwise it was data, as in "examples".
			s.anchors = append(s.anchors, anchor)
		}
	}
	if len(l.annotations) > 0 {
		s.annotate(s.root, l.annotations)
	}
	return s, nil
}

func compileError(err error) error {
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		return fmt.Errorf("not a valid JSON Schema: %w", firstCause(invalid.Err))
	}
	if load, ok := errors.AsType[*jsonschema.LoadURLError](err); ok {
		return fmt.Errorf("%.200q: %w", strings.TrimPrefix(load.URL, jsonBase), load.Err)
	}
	return fmt.Errorf("%.500s", strings.ReplaceAll(err.Error(), jsonBase, ""))
}

// Load implements jsonschema.URLLoader. A reference's name may be a URL, or a path that is relative to any base.
func (l *jsonLoader) Load(location string) (any, error) {
	var found *Source
	longest := 0
	for _, r := range l.references {
		name := strings.TrimSuffix(r.Name, "#")
		if u, err := url.Parse(name); err == nil && !u.IsAbs() {
			name = path.Clean("/" + u.EscapedPath())
		} else if err == nil {
			name = u.String()
		}
		if len(name) > longest && (location == name || name[0] == '/' && strings.HasSuffix(location, name)) {
			found, longest = r.Source, len(name)
		}
	}
	if found == nil {
		return nil, errors.New("no reference has this name, and schemas are never fetched: " +
			"register it under a subject and add it to the references")
	}
	// One reference can be reached under endlessly many URLs.
	if l.loads, l.bytes = l.loads+1, l.bytes+len(found.Text); l.loads > 2*ReferencesMax || l.bytes > 2*TotalMaxBytes {
		return nil, errors.New("the references are loaded under too many URLs")
	}
	tree, err := parseTree([]byte(found.Text))
	if err != nil {
		return nil, err
	}
	return l.document(tree, location+"#")
}

// locationMaxBytes bounds the JSON pointer of a subschema, which repeats the names of all enclosing subschemas.
const locationMaxBytes = 4000

// document converts a tree to the library's types, and notes its anchors and annotations.
func (l *jsonLoader) document(tree any, location string) (_ any, err error) {
	if len(location) > locationMaxBytes {
		return nil, fmt.Errorf("the path to a part of the schema has more than %d bytes", locationMaxBytes)
	}
	switch v := tree.(type) {
	case bool:
		l.subschemas++
	case []any:
		items := make([]any, len(v))
		for i := 0; i < len(v) && err == nil; i++ {
			items[i], err = l.document(v[i], location+"/"+strconv.Itoa(i))
		}
		tree = items
	case object:
		l.subschemas++
		if v.get("$dynamicAnchor") != nil || v.get("$recursiveAnchor") == true {
			l.anchors = append(l.anchors, location)
		}
		if found := jsonAnnotations(v); len(found) > 0 {
			l.annotations[location] = found
		}
		members := make(map[string]any, len(v))
		for i := 0; i < len(v) && err == nil; i++ {
			members[v[i].name], err = l.document(v[i].value, location+"/"+url.PathEscape(pointerStep(v[i].name)))
		}
		tree = members
	}
	if l.subschemas > SubschemasMax {
		return nil, fmt.Errorf("the schema and its references have more than %d objects and booleans", SubschemasMax)
	}
	return tree, err
}

func pointerStep(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(name, "~", "~0"), "/", "~1")
}

// pattern is a regular expression that is matched in linear time. An expression that needs backtracking, for a
// lookaround or a backreference, is valid in a schema, but is not enforced.
type pattern struct {
	text         string
	compiled     *regexp.Regexp // nil if it is not enforced
	instructions int
}

func (p pattern) String() string { return p.text }

func (p pattern) MatchString(s string) bool { return p.compiled == nil || p.compiled.MatchString(s) }

func (l *jsonLoader) compilePattern(text string) (jsonschema.Regexp, error) {
	if p, ok := l.patterns[text]; ok {
		return p, nil
	}
	p, translated := pattern{text: text}, withGoEscapes(text)
	parsed, err := syntax.Parse(translated, syntax.Perl)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		switch invalid.Code {
		case syntax.ErrInvalidPerlOp, syntax.ErrInvalidEscape, syntax.ErrInvalidNamedCapture, syntax.ErrInvalidRepeatSize,
			syntax.ErrInvalidRepeatOp, syntax.ErrInvalidCharRange:
			return p, nil
		}
		return nil, fmt.Errorf("invalid regular expression: %s", invalid.Code)
	}
	p.instructions = patternSize(parsed)
	if l.instructions += p.instructions; l.instructions > patternsMax {
		return nil, errors.New("the regular expressions of the schema are too large")
	}
	if p.compiled, err = regexp.Compile(translated); err != nil {
		return nil, err
	}
	l.patterns[text] = p
	return p, nil
}

// patternSize estimates the instructions of a regular expression.
func patternSize(r *syntax.Regexp) int {
	size := 1
	if r.Op == syntax.OpLiteral {
		size = len(r.Rune)
	}
	for _, sub := range r.Sub {
		size += patternSize(sub)
	}
	return size * max(1, r.Min, r.Max)
}

// withGoEscapes rewrites ECMAScript's \u00e9 as \x{00e9}.
func withGoEscapes(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] != '\\' || i+1 == len(text):
			b.WriteByte(text[i])
		case text[i+1] == 'u' && i+6 <= len(text):
			b.WriteString(`\x{` + text[i+2:i+6] + "}")
			i += 5
		default:
			b.WriteString(text[i : i+2])
			i++
		}
	}
	return b.String()
}

func (s *jsonSchema) texts() (stored, identity string) { return s.text, s.text }

func (s *jsonSchema) normalized() string {
	tree, _ := parseTree([]byte(s.text)) // It was printed from a tree.
	return string(appendTree(nil, sortedTree(tree)))
}

// A serializer parses the schema and prints it again, and each language spells numbers in its own way.
func (s *jsonSchema) asSent(normalize bool) string {
	tree, _ := parseTree([]byte(s.text)) // It was printed from a tree.
	if normalize {
		tree = sortedTree(tree)
	}
	return string(appendTree(nil, withUniformNumbers(tree)))
}

func (s *jsonSchema) formatted(string) (string, bool) { return "", false }

func (s *jsonSchema) recordName([]byte) string {
	return cmp.Or(s.root.Title, cmp.Or(s.root.Ref, s.root).Title)
}
