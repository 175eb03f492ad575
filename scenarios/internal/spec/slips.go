package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/expr-lang/expr/ast"
)

// A condition can be well typed and still not say what its author meant, in such a way that it always holds. Such a
// file still runs, as it did with earlier releases. Lint refuses what the text shows, and a run has a doubt
// about a check that has held only for such a reason.

// Domain is the values that some text can have.
type Domain struct {
	What   string // one of them, as in "health status"
	Values []string
	// IsFirstWord says that the text only begins with one of the values.
	IsFirstWord bool
	// MayBeSentence says that text with a blank in it can be anything, such as an error that has no name.
	MayBeSentence bool
}

// slip is a mistake in a condition that its text shows.
type slip struct {
	message, hint string
	// isVacuous says that a part of the condition has the same value in every run.
	isVacuous bool
	meant     string // the value that a misspelt one is close to, or ""
}

// slipIn finds a text that no value of the domain can equal, or with isPiece contain.
func (d *Domain) slipIn(of, text string, isPiece bool) []slip {
	if d == nil || text == "" || d.MayBeSentence && strings.Contains(text, " ") {
		return nil
	}
	if d.IsFirstWord && isPiece {
		return nil // It may be a piece of what follows.
	}
	word, hasRest := text, false
	if d.IsFirstWord {
		word, _, hasRest = strings.Cut(text, " ")
	}
	isLowerCase := text == strings.ToLower(text)
	fits := func(value string) bool { return value == word || isPiece && strings.Contains(value, word) }
	switch isKnown := slices.ContainsFunc(d.Values, fits); {
	case isKnown && d.IsFirstWord && !hasRest:
		message := fmt.Sprintf("%s never has %q without an object after it", of, text)
		return []slip{{message, "read codes instead", true, word + " "}}
	case isKnown, isPiece && isLowerCase && d.MayBeSentence:
		return nil
	}
	s := slip{fmt.Sprintf("%q is no %s, so %s never has it", word, d.What, of), d.suggest(word), true, ""}
	if near, isNear := strings.CutPrefix(s.hint, didYouMean); isNear {
		s.meant, _, _ = strings.Cut(near, "?")
	}
	return []slip{s}
}

func (d *Domain) suggest(word string) string {
	for _, fits := range []func(value string) bool{
		func(value string) bool { return strings.EqualFold(value, word) },
		func(value string) bool { return strings.HasSuffix(value, "_"+strings.ToUpper(word)) },
	} {
		if at := slices.IndexFunc(d.Values, fits); at >= 0 {
			return didYouMean + d.Values[at] + "?"
		}
	}
	return Suggest(word, d.Values)
}

// textsOf lists the texts that a node spells out, alone or in a list.
func textsOf(node ast.Node) (texts []string) {
	switch n := node.(type) {
	case *ast.StringNode:
		return []string{n.Value}
	case *ast.ArrayNode:
		for _, entry := range n.Nodes {
			texts = append(texts, textsOf(entry)...)
		}
	}
	return texts
}

// side is an operand of a binary operator, as it was written.
type side struct {
	text       string
	texts      []string // see textsOf
	divisor    ast.Node // nil unless it is a quotient
	isFraction bool     // it is a number with a decimal point, or a parameter that may be one
	typ        Type
}

func sideOf(node ast.Node) side {
	s := side{text: node.String(), texts: textsOf(node)}
	binary, isBinary := node.(*ast.BinaryNode)
	_, isFloat := node.(*ast.FloatNode)
	if isBinary && binary.Operator == "/" {
		s.divisor = binary.Right
	}
	s.isFraction = isFloat || strings.HasPrefix(s.text, "params.")
	return s
}

// isScaledShare reports that a quotient which is multiplied by factor is a share, as in lost / sent * 100. Neither
// sent / 3 * 2 nor the rounding in sent / n * n is a share.
func (s side) isScaledShare(factor side) bool {
	_, dividesByNumber := s.divisor.(*ast.IntegerNode)
	return !dividesByNumber && s.divisor.String() != factor.text
}

// noteSlips looks at a binary operator whose sides have their types.
func (c *checker) noteSlips(op string, left, right side) {
	if op == "in" {
		op, left, right = "contains", right, left
	}
	for _, pair := range [][2]side{{left, right}, {right, left}} {
		value, other := pair[0], pair[1]
		domain := value.typ.Domain
		if value.typ.Kind == KindList {
			domain = value.typ.Elem.Domain
		}
		isPiece := op == "startsWith" || op == "endsWith" || op == "contains" && other.typ.Kind == value.typ.Kind
		if isPiece || op == "contains" || op == "==" || op == "!=" {
			for _, text := range other.texts {
				c.slips = append(c.slips, domain.slipIn(value.text, text, isPiece)...)
			}
		}
		meetsFraction := other.isFraction && other.typ.Kind == KindFloat && slices.Contains(comparisons, op)
		isWholeQuotient := value.divisor != nil && value.typ.Kind == KindInt
		if isWholeQuotient && (meetsFraction || op == "*" && value.isScaledShare(other)) && ReadsStep(c.reads) {
			c.slips = append(c.slips, slip{
				message: value.text + " divides whole numbers without a remainder, so a share below 1 is 0",
				hint:    "write float(a) / b for a / b",
			})
		}
	}
}

// slipsOfComparison is noteSlips for a check with a metric, an operator and a value.
func slipsOfComparison(metric *Template, value *Template) []slip {
	domain := metric.typ.Domain
	if metric.typ.Kind == KindList {
		domain = metric.typ.Elem.Domain
	}
	if value == nil {
		return nil
	}
	constant, _ := value.Constant()
	text, _ := constant.(string)
	return domain.slipIn(metric.text, text, false)
}

// Slips lists the conditions of a file that cannot mean what they say. Only lint refuses them.
func (s *Scenario) Slips() Problems { return s.slips }

// noteSlips has lint refuse a condition, and ties its slips to the metric that a run evaluates.
func (r *reader) noteSlips(metric *Template, slips []slip) {
	metric.slips = slips
	for _, s := range slips {
		p := Problem{
			File: r.file, Line: metric.line, Column: metric.column, Rule: RuleVacuous, Message: s.message, Hint: s.hint,
		}
		if len(r.slips) < ProblemsMax && !slices.Contains(r.slips, p) { // A file may be included twice.
			r.slips = append(r.slips, p)
		}
	}
}

// probeKey is the entry of Values that has a probe. No name in an expression can be spelled like it.
const probeKey = "the probe"

// probe watches an evaluation for what makes a condition hold by accident.
type probe struct {
	empty string // the list of an all that had no entry
	// cut is a quotient of measured whole numbers that was cut to 0. The evaluation goes on with its exact value.
	cut string
}

func probeOf(env any) *probe {
	values, _ := env.(Values)
	p, _ := values[probeKey].(*probe)
	return p
}

func envNode() ast.Node { return &ast.IdentifierNode{Value: "$env"} }

// watchEmpty has a probe see that a list has no entry.
func (c *checker) watchEmpty(list *ast.Node, text string) {
	*list = c.call(func(args []any) (any, error) {
		if entries, _ := args[1].([]any); len(entries) == 0 && probeOf(args[0]) != nil {
			probeOf(args[0]).empty = text
		}
		return args[1], nil
	}, envNode(), *list)
}

// quotient is the node of a division that reads an output of a step.
func (c *checker) quotient(n *ast.BinaryNode, text string) ast.Node {
	return c.call(func(args []any) (any, error) {
		result, err := arithmetic("/", args[1], args[2])
		dividend, isWhole := args[1].(int64)
		if p := probeOf(args[0]); p != nil && isWhole && dividend != 0 && result == int64(0) {
			p.cut = text
			return arithmetic("/", float64(dividend), args[2])
		}
		return result, err
	}, envNode(), n.Left, n.Right)
}

// Doubt says why it may prove nothing that the check holds with these values. It is "" if it could have failed, as far
// as that can be told. hidesMiss says that it would not hold if it said what its author seems to have meant.
func (c *Check) Doubt(values Values) (why string, hidesMiss bool) {
	for _, s := range c.Metric.slips {
		if s.isVacuous && c.overlooks(s.meant, values) {
			return s.message, true
		} else if s.isVacuous {
			why = s.message
		}
	}
	p := &probe{}
	values = maps.Clone(values)
	values[probeKey] = p
	observed, observedErr := c.Metric.Eval(values)
	expected, expectedErr := c.Value.Eval(values)
	holds, err := Compare(c.Op, observed, expected)
	switch {
	case p.cut != "" && !holds && observedErr == nil && expectedErr == nil && err == nil:
		return p.cut + " is cut to 0, since whole numbers divide without a remainder: write float(a) / b for a / b", true
	case p.empty != "":
		return p.empty + " has no entry, so all holds for any condition", false
	}
	return why, false
}

// overlooks reports that an output which the check reads has a value that the check never spells rightly.
func (c *Check) overlooks(value string, values Values) bool {
	text := strings.ReplaceAll(c.Metric.String()+c.Value.String(), "'", `"`)
	if value == "" || strings.Contains(text, `"`+value+`"`) {
		return false
	}
	return slices.ContainsFunc(c.Reads(), func(ref Ref) bool {
		outputs, _ := values[ref.Step].(map[string]any)
		return slices.Contains(strings.Fields(Format(outputs[ref.Output])), strings.TrimSpace(value))
	})
}
