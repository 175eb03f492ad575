package effect

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/scenarios/internal/same"
)

// isDeadLetters reports an output of SameResult in which the program gives inputs up.
func (j *judge) isDeadLetters(u unit) bool {
	return slices.Contains(j.Comparing.DeadLetters, j.Targets[u.target])
}

// countParked counts the dead letters that the run has beyond those of a run without faults. A correct program may give
// an input up whose effect is refused, and for no other fault.
func (j *judge) countParked() {
	refuses := func(f Fault) bool { return f.isInjected() && (f.Class == Rejection || f.Class == Outage) }
	if !slices.ContainsFunc(j.Faults, refuses) {
		return
	}
	for _, u := range j.units() {
		if j.isDeadLetters(u) {
			j.v.Parked += max(0, j.distinctResults(WithFaults, u)-j.distinctResults(Paced, u))
		}
	}
	if j.v.Parked > 0 {
		j.v.Unseen = append(j.v.Unseen, fmt.Sprintf("not compared: the results of %s that faults have sent to a "+
			"dead-letter topic", plural.Count(j.v.Parked, "input")))
	}
}

func (j *judge) distinctResults(run Run, u unit) int {
	_, records := j.results(run, u)
	distinct := map[same.Record]bool{}
	for _, r := range records {
		distinct[r] = true
	}
	return len(distinct)
}

// beyondParked returns the differences of an output that those dead letters do not account for. The reference has so
// many results.
func (j *judge) beyondParked(u unit, name string, differences []same.Difference, results int) []same.Difference {
	isLoss := func(d same.Difference) bool { return d.Got < 0 }
	switch {
	case j.v.Parked == 0:
		return differences
	case j.isDeadLetters(u):
		return slices.DeleteFunc(differences, func(d same.Difference) bool { return !isLoss(d) })
	}
	var repeats, losses []same.Difference
	for _, d := range differences {
		switch {
		case d.Repeats:
			repeats = append(repeats, d)
		case isLoss(d):
			losses = append(losses, d)
		default:
			j.doubt("%s differs under faults, which may be only because the program has given up %s. Leave out the faults "+
				"that refuse its effects", name, plural.Count(j.v.Parked, "input"))
		}
	}
	inputs := max(1, len(j.Inputs))
	if perInput := (results + inputs - 1) / inputs; len(losses) <= j.v.Parked*perInput {
		return repeats
	}
	return append(repeats, losses...)
}
