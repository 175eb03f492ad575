package spec

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func (r *reader) problem(node *yaml.Node, rule Rule, message, hint string) {
	r.note(r.problemOf(node, rule, message, hint))
}

func (r *reader) problemOf(node *yaml.Node, rule Rule, message, hint string) Problem {
	p := Problem{File: r.file, Line: 1, Column: 1, Rule: rule, Message: message, Hint: hint}
	if node != nil {
		p.Line, p.Column = node.Line, node.Column
	}
	return p
}

func (r *reader) note(p Problem) {
	switch {
	case r.hasGivenUp, slices.Contains(r.problems, p): // A file that is included twice has its mistakes once.
	case len(r.problems) == ProblemsMax:
		r.giveUp(&yaml.Node{Line: p.Line, Column: p.Column}, fmt.Sprintf("more than %d problems", ProblemsMax),
			"mend these first")
	default:
		r.problems = append(r.problems, p)
	}
}

func (r *reader) document(source []byte) *yaml.Node {
	root, err := userinput.YAML(source)
	if mistake, ok := errors.AsType[*userinput.YAMLError](err); ok {
		before := len(r.problems)
		at, hint := yamlSlip(source, max(mistake.Line, 1))
		r.problem(&yaml.Node{Line: at, Column: 1}, RuleYAML, mistake.Message, cmp.Or(hint, mistake.Hint))
		// YAML may notice an operator without quotes only lines later.
		if at := bareOperator.FindSubmatchIndex(source); at != nil {
			line := 1 + bytes.Count(source[:at[2]], []byte("\n"))
			if len(r.problems) > before && r.problems[before].Line >= line-1 {
				r.problems = r.problems[:before]
			}
			r.problem(&yaml.Node{Line: line, Column: 1}, RuleYAML, "YAML does not read this operator as text", quoteOperator)
		}
		return nil
	}
	if root == nil {
		r.problem(nil, RuleYAML, "file is empty", "")
		return nil
	}
	if root.Kind != yaml.MappingNode {
		r.problem(root, RuleType, "want a mapping, got "+nodeKind(root), "")
		return nil
	}
	before := len(r.problems)
	r.refuseSize(root)
	r.refuseTags(root)
	if len(r.problems) > before || r.hasGivenUp {
		return nil
	}
	return root
}

const quoteOperator = `put it in quotes, as in op: ">="`

// bareOperator matches an operator that begins with a character of YAML's own.
var bareOperator = regexp.MustCompile(`(?m)^[^#"'\n]*\bop: +(>=|> *[,}]|!= *[,}])`)

// refuseTags finds values that begin with !. YAML takes that for a tag, which is no part of the value.
func (r *reader) refuseTags(node *yaml.Node) {
	if node.Style&yaml.TaggedStyle != 0 && !strings.HasPrefix(node.Tag, "!!") {
		r.problem(node, RuleYAML, "YAML reads "+Named(node.Tag)+" as a tag, not as text",
			`put it in quotes, as in op: "!="; in a condition, write not`)
	}
	for _, child := range node.Content {
		r.refuseTags(child)
	}
}

func nodeKind(node *yaml.Node) string {
	switch node.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	default:
		return fmt.Sprintf("%q", node.Value)
	}
}

// members reads a mapping with exactly the known keys. Unknown and repeated keys
// and missing required ones (marked "!") are problems.
func (r *reader) members(node *yaml.Node, what string, known ...string) map[string]*yaml.Node {
	return r.membersWith(node, what, func(string) string { return "" }, known)
}

// membersWith is members with a hint for an unknown key that belongs elsewhere.
func (r *reader) membersWith(
	node *yaml.Node, what string, misplaced func(key string) string, known []string,
) map[string]*yaml.Node {
	out := map[string]*yaml.Node{}
	if node.Kind != yaml.MappingNode {
		r.problem(node, RuleType, fmt.Sprintf("%s: want a mapping, got %s", what, nodeKind(node)), "")
		return out
	}
	names := xslices.Map(known, func(k string) string { return strings.TrimSuffix(k, "!") })
	for i := 0; i+1 < len(node.Content); i += 2 {
		key := node.Content[i]
		switch {
		case !slices.Contains(names, key.Value):
			hint := cmp.Or(misplaced(key.Value), suggestKey(key.Value, names))
			r.problem(key, RuleUnknownKey, fmt.Sprintf("%s: unknown key %q", what, key.Value), hint)
		case out[key.Value] != nil:
			r.problem(key, RuleRepeated, fmt.Sprintf("%s: key %q is repeated", what, key.Value), "")
		default:
			out[key.Value] = node.Content[i+1]
		}
	}
	for _, k := range known {
		name, required := strings.CutSuffix(k, "!")
		switch value := out[name]; {
		case required && value == nil:
			r.problem(node, RuleMissing, fmt.Sprintf("%s: key %q is missing", what, name), "")
		case value == nil || value.Kind != yaml.ScalarNode:
		case name == "op" && value.Style == yaml.FoldedStyle:
			r.problem(value, RuleYAML, "YAML reads > as the start of a text block", quoteOperator)
		case isEmpty(value, name, what, required):
			r.problem(value, RuleMissing, fmt.Sprintf("%s: key %q is empty", what, name), "")
		}
	}
	return out
}

// isEmpty reports a scalar that is no value for its key. The scenario's id and a metric have checks of their own.
func isEmpty(value *yaml.Node, key, of string, required bool) bool {
	needsText := slices.Contains([]string{"apiVersion", "risk", "type", "use", "op", "id"}, key)
	if !required && !slices.Contains(neverEmpty[of], key) {
		return false
	}
	isBlank := strings.TrimSpace(value.Value) == "" && (key != "id" || of != "scenario")
	return value.Tag == "!!null" || needsText && isBlank
}

// neverEmpty are optional keys that have a value if they are there, by the mapping that holds them.
var neverEmpty = map[string][]string{
	"scenario": {"id", "title", "description", "risk"},
	"aspect":   {"title"},
	"step":     {"id", "use"},
	"check":    {"id", "title", "op", "value"},
	"until":    {"op", "value"},
}

func (r *reader) text(node *yaml.Node) string {
	if node == nil {
		return ""
	}
	if node.Kind != yaml.ScalarNode {
		r.problem(node, RuleType, "want text, got "+nodeKind(node), "")
		return ""
	}
	if strings.ContainsFunc(node.Value, func(c rune) bool { return unicode.IsControl(c) && c != '\n' && c != '\t' }) {
		r.problem(node, RuleValue, fmt.Sprintf("%q has control characters", node.Value), "write plain text: it is shown on terminals")
	}
	return strings.TrimSpace(node.Value)
}

// word reads one of the allowed words.
func (r *reader) word(node *yaml.Node, allowed []string) string {
	text := r.text(node)
	if node != nil && text != "" && !slices.Contains(allowed, text) {
		r.problem(node, RuleValue, fmt.Sprintf("%q is not allowed here", text), Suggest(text, allowed))
	}
	return text
}

func (r *reader) duration(node *yaml.Node, fallback time.Duration) time.Duration {
	if node == nil {
		return fallback
	}
	value, err := ParseScalar(Type{Kind: KindDuration}, node.Value)
	if err == nil && value.(time.Duration) <= 0 {
		err = fmt.Errorf("%q is not above zero", node.Value)
	}
	if err != nil {
		r.problem(node, RuleValue, err.Error(), "")
		return fallback
	}
	return value.(time.Duration)
}

func (r *reader) count(node *yaml.Node, fallback, most int) int {
	if node == nil {
		return fallback
	}
	n, err := userinput.Int(node.Value)
	if err != nil || n < 1 {
		r.problem(node, RuleValue, fmt.Sprintf("%q is not a whole number above zero", node.Value), "")
		return fallback
	}
	if n > int64(most) {
		r.problem(node, RuleValue, fmt.Sprintf("%d is above the limit of %d", n, most), "")
		return fallback
	}
	return int(n)
}

func (r *reader) words(node *yaml.Node) []*yaml.Node {
	if node == nil {
		return nil
	}
	if node.Kind != yaml.SequenceNode {
		r.problem(node, RuleType, "want a list, got "+nodeKind(node), `begin each entry with "- ", or write [a, b]`)
		return nil
	}
	return node.Content
}

// oneOrMore is the entries of a list, or else the node alone.
func oneOrMore(node *yaml.Node) []*yaml.Node {
	switch {
	case node == nil:
		return nil
	case node.Kind == yaml.SequenceNode:
		return node.Content
	}
	return []*yaml.Node{node}
}

// isNull reports a key without a value, or one that is not there.
func isNull(node *yaml.Node) bool { return node == nil || node.Tag == "!!null" }

// valueOf is the value of a key in a mapping, or nil.
func valueOf(node *yaml.Node, key string) *yaml.Node {
	for name, value := range pairs(node) {
		if name.Value == key {
			return value
		}
	}
	return nil
}

// pairs yields the keys and values of a mapping. Any other node has none.
func pairs(node *yaml.Node) func(yield func(key, value *yaml.Node) bool) {
	return func(yield func(key, value *yaml.Node) bool) {
		if node == nil || node.Kind != yaml.MappingNode {
			return
		}
		for i := 0; i+1 < len(node.Content); i += 2 {
			if !yield(node.Content[i], node.Content[i+1]) {
				return
			}
		}
	}
}

// textAt is a scalar that the author did not write. Its problems are told at another node.
func textAt(at *yaml.Node, text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: text, Line: at.Line, Column: at.Column}
}

// withDefault is a copy of a mapping that has the key. A node without a value counts as an empty mapping.
func withDefault(node *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	if !isNull(node) && (node.Kind != yaml.MappingNode || valueOf(node, key) != nil) {
		return node
	}
	out := &yaml.Node{Kind: yaml.MappingNode, Line: value.Line, Column: value.Column}
	if !isNull(node) {
		out.Content = slices.Clone(node.Content)
	}
	out.Content = append(out.Content, textAt(value, key), value)
	return out
}
