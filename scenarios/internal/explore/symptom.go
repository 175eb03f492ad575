package explore

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// Symptom is one thing that failed in a run.
type Symptom struct {
	// Kind is the same for runs that fail in the same way. It is fit for the name of a file.
	Kind    string
	Message string
	// check is the oracle that saw it. It is 0 for what the runner judges by itself, and for a step that failed.
	check Checks
	// rank is low for what is grave, and for a cause rather than its effects.
	rank int
}

// The ranks.
const (
	rankHistory = iota
	rankHealth
	rankStall
	rankGivenUp
	rankRecovery
	rankStep
)

// provesNothing is what the engine adds to the failure of a step that ran out of time on a busy machine.
const provesNothing = "this proves nothing"

// symptomsOf lists what failed in a run, the gravest first. For an inconclusive run that is what ran out of time.
func symptomsOf(r *runfile.Run) []Symptom {
	var found []Symptom
	for _, c := range r.Criteria {
		s, hasStep := lastStep(r, c.Step)
		isLate := r.Verdict == runfile.Inconclusive && c.Status == runfile.NotEvaluated && hasStep
		if c.Status == runfile.CheckFail || isLate {
			observed := strings.TrimSpace(fmt.Sprintf("%s is %s %s", c.Metric, c.Observed, c.Detail))
			found = append(found, symptomOf(s, c.Metric, observed))
		}
	}
	for _, s := range r.Steps {
		// A step that another one's failure has ended has no failure of its own.
		f, hasFailure := xslices.Find(r.Failures, func(f runfile.Failure) bool {
			return strings.HasPrefix(f.Message, "step "+s.ID+" (")
		})
		isExcused := strings.Contains(f.Message, provesNothing)
		if hasFailure && s.Status == runfile.StepFailed && (!isExcused || !hasFailed(r)) {
			found = append(found, symptomOf(s, "", s.Error))
		}
	}
	if len(found) == 0 && len(r.Failures) > 0 {
		found = append(found, Symptom{Kind: "failure", Message: r.Failures[0].Message, rank: rankStep})
	}
	slices.SortStableFunc(found, func(a, b Symptom) int { return a.rank - b.rank })
	return found
}

func lastStep(r *runfile.Run, id string) (runfile.Step, bool) {
	steps := xslices.Filter(r.Steps, func(s runfile.Step) bool { return s.ID == id })
	if len(steps) == 0 {
		return runfile.Step{}, false
	}
	return steps[len(steps)-1], true
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

func slug(text string) string {
	return strings.Trim(notInName.ReplaceAllString(strings.ToLower(text), "-"), "-")
}

// symptomOf names what a step saw. metric is that of the criterion that failed, and "" if the step itself did.
func symptomOf(s runfile.Step, metric, observed string) Symptom {
	output := func(name string) string {
		text, _ := s.Outputs[name].(string)
		return text
	}
	switch {
	case s.Use == "load.verify" && output("first_violation") != "":
		check, _, _ := strings.Cut(output("first_violation"), ":")
		return Symptom{Kind: slug(check), Message: output("first_violation"), rank: rankHistory}
	case s.Use == "health.verify" && output("hidden") != "":
		return Symptom{"health-hides-" + slug(output("hidden")), output("why"), CheckHealth, rankHealth}
	case s.Use == "connections.verify" && output("why") != "":
		return Symptom{"broker-hangs-up", output("why"), CheckConnections, rankHealth}
	case strings.Contains(metric, "given_up"):
		message := fmt.Sprintf("the client gave %v records up: %v", s.Outputs["given_up"], s.Outputs["given_up_with"])
		return Symptom{"records-given-up", message, CheckGivenUp, rankGivenUp}
	case s.Use == "load.wait" && s.Within != "":
		message := "writes stall, though a majority and min ISR run: " + cmp.Or(output("why"), observed)
		return Symptom{"writes-stall", message, CheckLiveness, rankStall}
	case s.Use == "load.wait":
		message := "writes do not go on: " + cmp.Or(output("why"), observed)
		return Symptom{Kind: "writes-do-not-resume", Message: message, rank: rankStall}
	case s.Use == "cluster.status":
		return Symptom{"replicas-stay-behind", "replicas do not catch up: " + observed, CheckRecovery, rankRecovery}
	case s.Use == "admin" && strings.Contains(fmt.Sprint(s.Inputs["command"]), "operations"):
		return Symptom{"operation-does-not-end", "an operation does not end: " + observed, CheckRecovery, rankRecovery}
	case s.Use == "cluster.health":
		message := "health still reports an error: " + cmp.Or(output("first"), observed)
		return Symptom{"health-stays-red", message, CheckAllClear, rankRecovery}
	}
	return Symptom{Kind: slug(s.Use + " fails"), Message: s.Use + ": " + observed, rank: rankStep}
}
