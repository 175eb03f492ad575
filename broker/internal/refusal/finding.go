package refusal

import (
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Finding is one thing that a check made before a change noticed. One of severity error blocks the
// change. The same list goes to every caller: as the answer to a question, and as the blockers of a
// refusal.
type Finding struct {
	Code     Reason   `json:"code"`
	Severity Severity `json:"severity"`
	Object   string   `json:"object"`  // "node 4", "topic /default/orders", "partition /default/orders-0"
	Message  string   `json:"message"` // one sentence
	Remedy   string   `json:"remedy"`  // the next action; "" when nothing needs doing
	// Count is how many things of Object are meant, such as partitions of the cluster, and Sample names
	// the first few. Count 0: the finding is about Object as a whole.
	Count  int      `json:"count,omitempty"`
	Sample []string `json:"sample,omitempty"`
	// About and Next are Object and Remedy for programs, where they have such a form.
	About Subject `json:"about,omitzero"`
	Next  Next    `json:"next,omitzero"`
	// Steps are Remedy as a value, as in Refusal.
	Steps advice.Advice `json:"steps,omitempty"`
}

// Findings collects findings.
type Findings []Finding

// Add adds one. The result is valid until the next call.
func (l *Findings) Add(s Severity, code Reason, o Object, message, remedy string) *Finding {
	*l = append(*l, Finding{Code: code, Severity: s, Object: o.Name, About: o.Subject, Message: message, Remedy: remedy})
	return &(*l)[len(*l)-1]
}

// Advise is Add with a remedy in steps.
func (l *Findings) Advise(s Severity, code Reason, o Object, message string, steps ...advice.Step) *Finding {
	f := l.Add(s, code, o, message, advice.Advice(steps).String())
	f.Steps = steps
	return f
}

// Errors are the findings that block.
func (l Findings) Errors() []Finding {
	return slices.DeleteFunc(slices.Clone(l), func(f Finding) bool { return f.Severity != SeverityError })
}

// Sort puts the gravest first, and otherwise keeps the order.
func (l Findings) Sort() {
	rank := func(f Finding) int {
		return slices.Index([]Severity{SeverityError, SeverityWarning, SeverityInfo}, f.Severity)
	}
	slices.SortStableFunc(l, func(a, b Finding) int { return rank(a) - rank(b) })
}

// Of is the object of the finding, as the subject of a refusal.
func (f Finding) Of() Object { return Object{f.Object, f.About} }

// Severity says how much a finding matters.
type Severity string

// The severities, gravest first. An error means that part of what was asked cannot be done.
const (
	SeverityError   Severity = "error"
	SeverityWarning Severity = "warning"
	SeverityInfo    Severity = "info"
)

// SampleMax is how many things a finding names.
const SampleMax = 3

// Blocked is one refusal for every finding that blocks a change, of which there must be one. The first
// gives the reason and the advice. What names the change, as in "promote node 4".
func Blocked[S Named](subject S, what string, blockers []Finding) *Refusal {
	plain := xslices.Map(blockers, func(b Finding) advice.Finding {
		return advice.Finding{Code: string(b.Code), Object: b.Object, Message: b.Message, Remedy: b.Remedy}
	})
	messages := xslices.Map(advice.Causes(plain), func(c advice.Cause) string { return c.Message })
	message := strings.Join(messages, "; ")
	if what != "" {
		message = "cannot " + what + ": " + message
	}
	r := New(blockers[0].Code, subject, message, blockers[0].Remedy)
	r.Blockers, r.Next = blockers, blockers[0].Next
	r.Steps = blockers[0].Steps
	return r
}
