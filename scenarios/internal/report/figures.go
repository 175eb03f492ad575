package report

import (
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/feature/runfile"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// violationCounts counts by load and kind. A later read of a load finds again what an earlier one found, so the read
// that found most counts.
type violationCounts map[string]map[verdict.Check]int

func (c violationCounts) add(v *verdict.Verdict) {
	if c[v.Load] == nil {
		c[v.Load] = map[verdict.Check]int{}
	}
	for check, n := range v.Counts {
		c[v.Load][check] = max(c[v.Load][check], n)
	}
}

// byKind lists the gravest kind first. One lost record also breaks other checks, so reports do not add the kinds up.
func (c violationCounts) byKind() (kinds []runfile.ViolationCount) {
	for _, check := range verdict.Checks {
		total := 0
		for _, ofLoad := range c {
			total += ofLoad[check]
		}
		if total > 0 {
			kinds = append(kinds, runfile.ViolationCount{Kind: string(check), Count: total})
		}
	}
	return kinds
}

// violationsHeadline gives the count of the gravest kind, and names the others.
func violationsHeadline(kinds []runfile.ViolationCount) string {
	line := plural(kinds[0].Count, "violation") + " in what the runner's clients saw: " + kinds[0].Kind
	separator := "; they also saw "
	for _, other := range kinds[1:] {
		line += separator + other.Kind
		separator = ", "
	}
	return line
}

// balanceTiles are the coefficients of variation that a run has judged: the last of each aspect.
func balanceTiles(r *runfile.Run) (tiles []tile) {
	for _, aspect := range aspectsOf(r) {
		for _, c := range slices.Backward(r.Criteria) {
			isCV := strings.HasSuffix(c.Metric, ".cv") || strings.HasSuffix(c.Metric, ".leaders_cv")
			if c.Aspect == aspect && isCV && c.Status != runfile.NotEvaluated {
				note := aspect + ", want " + c.Op + " " + c.Expected
				tiles = append(tiles, tile{"CV of leaders", c.Observed, note, classOf(c.Status == runfile.CheckPass)})
				break
			}
		}
	}
	return tiles
}
