package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

// The outputs that a step with `refused` has besides those of its verb.
const (
	RefusalCode = "refusal_code"
	RefusalText = "refusal_text"
)

// comparison reads metric, operator and expected value, and checks that they fit.
func (r *reader) comparison(metric, op, value *yaml.Node, scope *stepScope) (*Template, string, *Template) {
	operator := r.word(op, ops)
	if metric == nil || value == nil || op == nil {
		return nil, operator, nil
	}
	m := r.expressionOf(metric, scope)
	if m == nil {
		return nil, operator, nil
	}
	want := m.typ
	switch operator {
	case "<", "<=", ">", ">=":
		if !want.is(KindInt, KindFloat, KindDuration) {
			r.problem(op, RuleType, fmt.Sprintf("%s compares numbers, and %s is %s", operator, metric.Value, want), "")
		}
	case "contains", "excludes":
		if !want.is(KindList) {
			r.problem(op, RuleType, fmt.Sprintf("%s needs a list, and %s is %s", operator, metric.Value, want), "")
			return m, operator, nil
		}
		want = elemOf(want)
	}
	expected := r.templateOf(value, want, scope)
	r.noteSlips(m, slices.Concat(m.expressions()[0].slips, slipsOfComparison(m, expected)))
	return m, operator, expected
}

// Mirrored is the operator that says the same with the sides swapped.
func Mirrored(op string) string {
	return cmp.Or(map[string]string{"<": ">", "<=": ">=", ">": "<", ">=": "<="}[op], op)
}

// condition reads a condition in text as a comparison, so that a report can show what was observed. One that is no
// plain comparison is compared with true.
func (r *reader) condition(node *yaml.Node, scope *stepScope) (*Template, string, *Template) {
	if node.Kind != yaml.ScalarNode {
		r.problem(node, RuleType, "want a condition in text, got "+nodeKind(node), conditionHint(node))
		return nil, "", nil
	}
	whole := r.expressionOf(node, scope)
	if whole == nil {
		return nil, "", nil
	}
	if !whole.typ.is(KindBool) {
		r.problem(node, RuleType, fmt.Sprintf("%s is %s, not a condition", whole, whole.typ),
			"compare it, as in "+whole.text+" == 0")
		return nil, "", nil
	}
	slips := whole.expressions()[0].slips
	if left, op, right := sidesOf(whole.text, scope); left != nil {
		if !ReadsStep(left.reads) && ReadsStep(right.reads) {
			left, op, right = right, Mirrored(op), left
		}
		metric := left.at(node)
		r.noteSlips(metric, slips)
		return metric, op, right.at(node)
	}
	r.noteSlips(whole, slips)
	if strings.Contains(whole.text, " ") {
		whole.text = "(" + whole.text + ")"
	}
	return whole, "==", r.templateOf(textAt(node, "true"), Type{Kind: KindBool}, scope)
}

// ReadsStep reports whether some of refs is an output of a step.
func ReadsStep(refs []Ref) bool {
	return slices.ContainsFunc(refs, func(ref Ref) bool { return ref.Step != "params" && ref.Step != "run" })
}

// Reads lists what the two sides of a check read.
func (c *Check) Reads() []Ref { return append(c.Metric.Reads(), c.Value.Reads()...) }

// either reads a mapping's condition: `that`, or else the three keys of a comparison, of which left is the first.
func (r *reader) either(
	node *yaml.Node, m map[string]*yaml.Node, what, left string, scope *stepScope,
) (*Template, string, *Template) {
	for _, key := range []string{left, "op", "value"} {
		switch {
		case m["that"] != nil && m[key] != nil:
			r.problem(m[key], RuleValue, key+" does not go with that", "leave one of them out")
		case m["that"] == nil && m[key] == nil:
			r.problem(node, RuleMissing, fmt.Sprintf("%s: key %q is missing", what, key),
				"or give a condition in text, under that")
			return nil, "", nil
		}
	}
	if m["that"] != nil {
		return r.condition(m["that"], scope)
	}
	return r.comparison(m[left], m["op"], m["value"], scope)
}

func (r *reader) when(node *yaml.Node, scope *stepScope) *When {
	if len(scope.running) > 0 {
		r.problem(node, RuleValue, "when is not allowed in meanwhile", "put it on the step that they run beside")
	}
	w := &When{}
	if node.Kind != yaml.MappingNode {
		w.Metric, w.Op, w.Value = r.condition(node, scope)
		return w
	}
	m := r.members(node, "when", whenKeys...)
	w.Metric, w.Op, w.Value = r.comparison(m["metric"], m["op"], m["value"], scope)
	return w
}

func (r *reader) until(node *yaml.Node, s *Step, scope *stepScope) *Until {
	if !s.Verb.Pollable && s.Verb.Risk != ReadOnly {
		r.problem(node, RulePoll, fmt.Sprintf("%s cannot be polled: repeating it would do the change again", s.Use), "poll with a read-only step after it")
	}
	if node.Kind != yaml.MappingNode {
		node = withDefault(nil, "that", node)
	}
	m := r.members(node, "until", untilKeys...)
	u := &Until{Every: r.duration(m["every"], untilEveryDefault), Stable: r.count(m["stable"], 1, stableMax),
		Patient: m["that"] != nil}
	within := untilWithinDefault
	if u.Patient { // It ends just before the step's timeout, and so can tell its last look.
		within = s.Timeout - min(time.Second, s.Timeout/10)
	}
	u.Within = r.duration(m["within"], within)
	if s.TimeoutGrows && m["within"] != nil {
		s.Timeout += u.Within
	}
	if u.Within >= s.Timeout {
		r.problem(node, RuleTimeout, fmt.Sprintf("within %s is not below the step's timeout %s", u.Within, s.Timeout), "raise timeout")
	}
	u.Path, u.Op, u.Value = r.either(node, m, "until", "path", scope.of(s))
	return u
}

// expect reads the conditions that hold when a step is done. Each is a criterion.
func (r *reader) expect(node *yaml.Node, s *Step, scope *stepScope) {
	if node == nil {
		return
	}
	conditions := oneOrMore(node)
	if len(conditions) == 0 {
		r.problem(node, RuleVacuous, "expect needs at least one condition", "")
	}
	for i, item := range conditions {
		id := s.ID + "_expect"
		if i > 0 {
			id += "_" + strconv.Itoa(i+1)
		}
		r.checkAt(s, id, cmp.Or(s.Title, s.ID)+": "+strings.TrimSpace(item.Value), item, scope)
	}
}

// checkAt adds a criterion to a step.
func (r *reader) checkAt(s *Step, id, title string, condition *yaml.Node, scope *stepScope) *Check {
	if scope.afterVerdict {
		r.problem(condition, RuleValue, "nothing is judged in "+scope.home+", which runs after the verdict",
			"move the step")
	}
	c := &Check{ID: id, Title: title, Line: condition.Line, AtStep: true}
	c.Metric, c.Op, c.Value = r.condition(condition, scope.of(s))
	s.Checks = append(s.Checks, c)
	return c
}

var reasonCode = regexp.MustCompile(`^[A-Z][A-Z0-9]*(_[A-Z0-9]+)*$`)

// refused reads the reason codes of an expected refusal, and makes a criterion of them.
func (r *reader) refused(m map[string]*yaml.Node, s *Step, scope *stepScope) {
	node := m["refused"]
	if node == nil {
		return
	}
	for _, key := range []string{"until", "for", "while"} {
		if m[key] != nil {
			r.problem(m[key], RuleValue, key+" does not go with refused", "a step that is refused has no effect")
		}
	}
	for _, item := range oneOrMore(node) {
		code := r.text(item)
		if !reasonCode.MatchString(code) {
			r.problem(item, RuleValue, fmt.Sprintf("%q is no reason code", code),
				"write the code that the refusal prints, such as TOPIC_NOT_FOUND, or Kafka's, such as NOT_ENOUGH_REPLICAS")
			return
		}
		s.Refused = append(s.Refused, code)
	}
	if len(s.Refused) == 0 {
		r.problem(node, RuleVacuous, "refused needs at least one reason code", "")
		return
	}
	s.addOutput(Field{Name: RefusalCode, Type: Type{Kind: KindString},
		Doc: "the reason code; none if it was not refused"})
	s.addOutput(Field{Name: RefusalText, Type: Type{Kind: KindString}, Doc: "the refusal in words"})
	quoted := xslices.Map(s.Refused, strconv.Quote)
	condition := RefusalCode + " == " + quoted[0]
	if len(quoted) > 1 {
		condition = RefusalCode + " in [" + strings.Join(quoted, ", ") + "]"
	}
	title := cmp.Or(s.Title, s.ID) + ": refused with " + Choice(s.Refused)
	c := r.checkAt(s, s.ID+"_refused", title, textAt(node, condition), scope)
	c.Detail = r.templateOf(textAt(node, "${"+RefusalText+"}"), Type{Kind: KindString}, scope.of(s))
}

// checkList reads guards or criteria. seen has the ids that are taken in their aspect.
func (r *reader) checkList(node *yaml.Node, guards bool, scope *stepScope, seen map[string]bool) []*Check {
	var checks []*Check
	for i, item := range r.words(node) {
		if item.Kind != yaml.MappingNode {
			item = withDefault(nil, "that", item)
		}
		m := r.members(item, "check", checkKeys...)
		c := &Check{ID: r.text(m["id"]), Title: r.text(m["title"]), Line: item.Line, Guard: guards}
		c.Timed = r.word(m["timed"], []string{"true", "false"}) == "true"
		c.Feature = setups.Feature(r.word(m["feature"], features))
		if c.ID != "" && !stepID.MatchString(c.ID) {
			r.problem(m["id"], RuleName, fmt.Sprintf("check id %q must be lower-case letters, digits and _", c.ID), "")
		}
		if m["id"] == nil && guards {
			c.ID = fmt.Sprint("guard_", i+1)
		} else if m["id"] == nil {
			c.ID = fmt.Sprint("criterion_", i+1)
		}
		if seen[c.ID] {
			r.problem(item, RuleRepeated, fmt.Sprintf("check id %s is used twice in this aspect", c.ID), "")
		}
		seen[c.ID] = true
		c.Metric, c.Op, c.Value = r.either(item, m, "check", "metric", scope)
		if m["title"] == nil {
			c.Title = r.text(cmp.Or(m["that"], m["metric"]))
		}
		if m["detail"] != nil {
			c.Detail = r.templateOf(m["detail"], Type{Kind: KindString}, scope)
		}
		checks = append(checks, c)
	}
	return checks
}
