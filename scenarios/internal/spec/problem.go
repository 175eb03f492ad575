package spec

import (
	"fmt"
	"sort"
	"strconv"
	"strings"
	"unicode"

	"github.com/ister-mq/ister/internal/leaf/spelling"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Rule is the sort of a mistake: a stable word for tools.
type Rule string

// The rules.
const (
	RuleYAML        Rule = "yaml"
	RuleVersion     Rule = "version"
	RuleUnknownKey  Rule = "unknown-key"
	RuleRepeated    Rule = "repeated"
	RuleMissing     Rule = "missing"
	RuleName        Rule = "name"
	RuleType        Rule = "type"
	RuleValue       Rule = "value"
	RuleUnknownVerb Rule = "unknown-verb"
	RuleReference   Rule = "reference"
	RuleExpression  Rule = "expression"
	RulePoll        Rule = "poll"
	RuleTimeout     Rule = "timeout"
	RuleVacuous     Rule = "vacuous"
	RuleAbility     Rule = "ability"
	RuleOrder       Rule = "order"
	RuleInclude     Rule = "include"
)

// Rules describes every rule, in the order of the constants.
var Rules = []struct {
	Rule Rule
	Doc  string
}{
	{RuleYAML, "The file is not one plain YAML document."},
	{RuleVersion, "The format version is not one that this build reads."},
	{RuleUnknownKey, "A key is not part of the format."},
	{RuleRepeated, "A key or an id is there twice."},
	{RuleMissing, "A required key or input is not there."},
	{RuleName, "An id is not of the required shape."},
	{RuleType, "A value is of the wrong type."},
	{RuleValue, "A value is not allowed here."},
	{RuleUnknownVerb, "A step uses a verb that does not exist."},
	{RuleReference, "A step or an aspect that is named does not come earlier."},
	{RuleExpression, "An expression cannot be read, or refers to nothing."},
	{RulePoll, "A step that changes something is polled."},
	{RuleTimeout, "A poll may outlast its step."},
	{RuleVacuous, "Nothing would be judged, or a condition cannot mean what it says."},
	{RuleAbility, "A setup that is listed cannot do what a step needs."},
	{RuleOrder, "A step needs what no earlier step starts."},
	{RuleInclude, "An included file cannot be read, or includes itself."},
}

// Problem is one mistake in a scenario file, at a place a person can jump to.
type Problem struct {
	File    string `json:"file"`
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	Rule    Rule   `json:"rule,omitempty"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
}

// String is "file:line:column: message (hint)".
func (p Problem) String() string {
	text := fmt.Sprintf("%s:%d:%d: %s", p.File, p.Line, p.Column, p.Message)
	if p.Line == 0 { // a flag, or a file as a whole
		text = p.File + ": " + p.Message
	}
	if p.Hint != "" {
		text += " (" + p.Hint + ")"
	}
	return text
}

// Problems is every mistake found in one file, in file order. It is an error.
type Problems []Problem

// Error lists the problems, one a line.
func (ps Problems) Error() string {
	return strings.Join(xslices.Map(ps, Problem.String), "\n")
}

func (ps Problems) sorted() Problems {
	sort.SliceStable(ps, func(i, j int) bool {
		if ps[i].File != ps[j].File {
			return ps[i].File < ps[j].File
		}
		if ps[i].Line != ps[j].Line {
			return ps[i].Line < ps[j].Line
		}
		return ps[i].Column < ps[j].Column
	})
	return ps
}

// Suggest returns "did you mean X?" for the nearest known word, or the list of
// known words when none is near and the list is short.
func Suggest(word string, known []string) string {
	if best := spelling.Nearest(word, known); best != "" {
		return "did you mean " + best + "?"
	}
	if len(known) > 0 && len(known) <= 12 {
		return "known: " + strings.Join(known, ", ")
	}
	return ""
}

// Choice is "a, b or c".
func Choice(words []string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// Named is a word for the middle of a sentence: as it is, or in quotes where it
// would be lost there.
func Named(word string) string {
	if word == "" || strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsGraphic(r) || unicode.IsSpace(r) }) {
		return strconv.Quote(word)
	}
	return word
}
