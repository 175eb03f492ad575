package spec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Template is a YAML value that may hold ${expressions}. A scalar that is one
// ${expression} and nothing else keeps the expression's type; otherwise the
// parts join into a string.
type Template struct {
	parts        []part // scalar
	joined       bool   // parts make a string
	list         []*Template
	isList       bool
	entries      map[string]*Template // of a mapping; nil for anything else
	text         string               // as written
	line, column int
	typ          Type // of its value
	// isChecked says that an expression gives the value, and only the run can see whether that is of typ.
	isChecked bool
	slips     []slip // of the condition whose metric it is
}

// part is a piece of a scalar: a literal or an expression.
type part interface {
	eval(Values) (any, error)
}

type literal struct{ value any }

func (l literal) eval(Values) (any, error) { return l.value, nil }

// Ref names an output of a step, or with the Step "params" a parameter. An empty Output stands for all of them.
type Ref struct{ Step, Output string }

// Reads lists the outputs and parameters that the value is made of. A nil template reads none.
func (t *Template) Reads() []Ref {
	var refs []Ref
	for _, e := range t.expressions() {
		refs = append(refs, e.reads...)
	}
	return refs
}

func (t *Template) expressions() []*expression {
	if t == nil {
		return nil
	}
	var all []*expression
	for _, p := range t.parts {
		if e, ok := p.(*expression); ok {
			all = append(all, e)
		}
	}
	for _, item := range t.list {
		all = append(all, item.expressions()...)
	}
	for _, key := range slices.Sorted(maps.Keys(t.entries)) {
		all = append(all, t.entries[key].expressions()...)
	}
	return all
}

// Spelled is String, followed by what the file gives for each item of a loop and each parameter of an included file
// in it. Whoever approves a command has to see those too.
func (t *Template) Spelled() string {
	text := t.String()
	for _, e := range t.expressions() {
		if len(e.given) > 0 {
			text += " (with " + strings.Join(e.given, ", ") + ")"
		}
	}
	return text
}

// Constant returns the value of a template without expressions.
func (t *Template) Constant() (any, bool) {
	if t.isList || len(t.parts) != 1 {
		return nil, false
	}
	l, ok := t.parts[0].(literal)
	return l.value, ok
}

// Literal is the template whose value is just this text, also where the text has a ${.
func Literal(text string) string { return strings.ReplaceAll(text, "${", "${'$'}{") }

// String is the template as written.
func (t *Template) String() string {
	if t.entries != nil { // as Format gives its value
		keys := slices.Sorted(maps.Keys(t.entries))
		return strings.Join(xslices.Map(keys, func(k string) string { return k + "=" + t.entries[k].String() }), " ")
	}
	if !t.isList {
		return t.text
	}
	return "[" + strings.Join(xslices.Map(t.list, (*Template).String), ", ") + "]"
}

// Place is the line and the column at which the template is written.
func (t *Template) Place() (line, column int) { return t.line, t.column }

// Items are the items of a list, or else the template itself. A nil template has none.
func (t *Template) Items() []*Template {
	switch {
	case t == nil:
		return nil
	case t.isList:
		return t.list
	}
	return []*Template{t}
}

// Entries are the values of a mapping by key. Any other template, and a nil one, has none.
func (t *Template) Entries() map[string]*Template {
	if t == nil {
		return nil
	}
	return t.entries
}

// Eval computes the value. Errors name what has no value.
func (t *Template) Eval(values Values) (any, error) {
	if t.entries != nil {
		out := map[string]any{}
		for key, entry := range t.entries {
			value, err := entry.Eval(values)
			if err != nil {
				return nil, err
			}
			out[key] = value
		}
		return out, nil
	}
	if t.isList {
		out := make([]any, 0, len(t.list))
		for _, item := range t.list {
			value, err := item.Eval(values)
			if err != nil {
				return nil, err
			}
			out = append(out, value)
		}
		return out, nil
	}
	if !t.joined {
		value, err := t.parts[0].eval(values)
		if err != nil || !t.isChecked {
			return value, err
		}
		return conform(value, t.typ)
	}
	var b strings.Builder
	for _, part := range t.parts {
		value, err := part.eval(values)
		if err != nil {
			return nil, err
		}
		b.WriteString(Format(value))
	}
	return b.String(), nil
}

// templateOf reads a node that should give a value of the wanted type. Problems
// go to the reader with their place.
func (r *reader) templateOf(node *yaml.Node, want Type, scope *stepScope) *Template {
	t := &Template{line: node.Line, column: node.Column, text: node.Value, typ: want}
	switch {
	case want.Kind == KindCurve:
		return r.curveOf(node, scope)
	case want.Kind == KindObject:
		return r.objectOf(t, node, scope)
	case node.Kind == yaml.SequenceNode && (want.Kind == KindList || want.Kind == KindAny):
		return r.listOf(t, node, scope)
	case node.Kind == yaml.MappingNode && (want.Kind == KindMap || want.Kind == KindAny):
		return r.mappingOf(t, node, scope)
	case node.Kind != yaml.ScalarNode:
		r.problem(node, RuleType, fmt.Sprintf("want %s, got %s", want, nodeKind(node)), "")
		return nil
	}
	got, err := t.scan(node.Value, scope)
	switch {
	case err != nil:
		r.problem(node, RuleExpression, err.Error(), hintOf(err))
		return nil
	case want.Kind == KindList && (got == nil || got.isScalar()) && !isNull(node): // One value is a list of one.
		return r.listOf(&Template{line: t.line, column: t.column, typ: want}, node, scope)
	case got == nil:
		return r.literalOf(t, node, want)
	case want.Kind == KindString && (got.isScalar() || got.Kind == KindAny):
		t.joined = true // any scalar reads as text
	case want.Kind == KindAny:
		t.typ = *got
	case !assignable(want, *got):
		r.problem(node, RuleType, fmt.Sprintf("%s is %s, want %s", node.Value, *got, want), "")
		return nil
	default:
		t.isChecked = got.hasAny()
	}
	return t
}

// elemOf is the type of the entries of a list or a map. Those of an any are any.
func elemOf(t Type) Type {
	if t.Elem == nil {
		return anyType
	}
	return *t.Elem
}

func (r *reader) listOf(t *Template, node *yaml.Node, scope *stepScope) *Template {
	t.isList = true
	elem := elemOf(t.typ)
	for _, item := range oneOrMore(node) {
		if child := r.templateOf(item, elem, scope); child != nil {
			t.list = append(t.list, child)
		}
	}
	if elem.Kind == KindAny {
		t.typ = listType(commonType(xslices.Map(t.list, func(item *Template) Type { return item.typ })))
	}
	return t
}

func (r *reader) mappingOf(t *Template, node *yaml.Node, scope *stepScope) *Template {
	t.entries = map[string]*Template{}
	elem := elemOf(t.typ)
	for key, written := range pairs(node) {
		value := *written
		if value.Tag == "!!bool" && elem.Kind == KindString { // The value of a setting is text, also when it is true.
			value.Tag = "!!str"
		}
		if t.entries[key.Value] != nil {
			r.problem(key, RuleRepeated, fmt.Sprintf("key %q is repeated", key.Value), "")
		}
		if child := r.templateOf(&value, elem, scope); child != nil {
			t.entries[key.Value] = child
		}
	}
	return t
}

// literalOf types a scalar without an expression by what is wanted.
func (r *reader) literalOf(t *Template, node *yaml.Node, want Type) *Template {
	if want.Kind == KindAny {
		want = literalType(node)
	}
	if want.Kind == KindString && node.Tag != "!!str" && node.Tag != "" && node.Tag != "!!int" && node.Tag != "!!float" {
		r.problem(node, RuleType, fmt.Sprintf("want string, got %s", cmp.Or(node.Value, "nothing")), "quote it")
		return nil
	}
	value, err := ParseScalar(want, node.Value)
	if err != nil {
		r.problem(node, RuleValue, err.Error(), literalHint(node.Value, want))
		return nil
	}
	t.parts, t.joined, t.typ = []part{literal{value}}, false, want
	return t
}

var durationLiteral = regexp.MustCompile(durationPattern)

// literalType is the type of a scalar that says nothing but how it is written.
func literalType(node *yaml.Node) Type {
	switch {
	case node.Tag == "!!int":
		return Type{Kind: KindInt}
	case node.Tag == "!!float":
		return Type{Kind: KindFloat}
	case node.Tag == "!!bool":
		return Type{Kind: KindBool}
	case node.Style == 0 && durationLiteral.MatchString(node.Value) && node.Value[0] != 'P':
		return Type{Kind: KindDuration}
	}
	return Type{Kind: KindString}
}

// scan splits text into literals and ${expressions}. The type is nil when there
// is no expression in it.
func (t *Template) scan(text string, scope *stepScope) (*Type, error) {
	var found *Type
	rest := text
	for {
		literalText, after, ok := strings.Cut(rest, "${")
		if literalText != "" {
			t.parts = append(t.parts, literal{literalText})
		}
		if !ok {
			break
		}
		inner, next, closed := strings.Cut(after, "}")
		if !closed {
			return nil, fmt.Errorf("missing } after ${ in %q; if YAML has cut the value at a # or a comma, put it in quotes", text)
		}
		e, err := compile(inner, scope)
		if err != nil {
			return nil, err
		}
		t.parts, found, rest = append(t.parts, e), &e.typ, next
	}
	if found != nil && len(t.parts) > 1 {
		t.joined = true
		return &Type{Kind: KindString}, nil
	}
	return found, nil
}

// expressionOf reads a node that is an expression without ${}: a metric or a condition.
func (r *reader) expressionOf(node *yaml.Node, scope *stepScope) *Template {
	if node.Kind != yaml.ScalarNode {
		r.problem(node, RuleType, "want an expression such as step.output, got "+nodeKind(node), "")
		return nil
	}
	e, err := compile(node.Value, scope)
	if err != nil {
		hint := hintOf(err)
		if node.LineComment != "" && node.Style == 0 && strings.Count(node.Value, "(") > strings.Count(node.Value, ")") {
			hint = "YAML reads # as the start of a comment: put the condition in single quotes"
		}
		r.problem(node, RuleExpression, err.Error(), hint)
		return nil
	}
	return e.at(node)
}

// at is the template of an expression that is written at a node.
func (e *expression) at(node *yaml.Node) *Template {
	return &Template{parts: []part{e}, text: e.text, line: node.Line, column: node.Column, typ: e.typ}
}

// hinted is an error with a suggestion beside it.
type hinted struct{ message, hint string }

func (h *hinted) Error() string { return h.message }

func hintOf(err error) string {
	if h, ok := errors.AsType[*hinted](err); ok {
		return h.hint
	}
	return ""
}
