package report

import (
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/runfile"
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
			if c.Aspect == aspect && isCV(c) && c.Status != runfile.NotEvaluated {
				note := aspect + ", want " + c.Op + " " + c.Expected
				if own := ownTopics(r, c); own != "" {
					note += "; " + own
				}
				tiles = append(tiles, tile{"CV of leaders", c.Observed, note, classOf(c.Status == runfile.CheckPass)})
				break
			}
		}
	}
	return tiles
}

func isCV(c runfile.Check) bool {
	return strings.HasSuffix(c.Metric, ".cv") || strings.HasSuffix(c.Metric, ".leaders_cv")
}

// ownTopics says, for a check on the CV, how many partitions each broker leads without the internal ones, or is "".
func ownTopics(r *runfile.Run, c runfile.Check) string {
	id, readsCV := strings.CutSuffix(c.Metric, ".cv")
	if !readsCV {
		return ""
	}
	for _, s := range slices.Backward(r.Steps) {
		name, _, _ := strings.Cut(s.ID, "#")
		if vector, has := s.Outputs["own_vector"].(string); has && name == id && s.StartMS <= c.AtMS {
			return "own topics: " + oneLine(vector)
		}
	}
	return ""
}

// gapLine tells the longest produce gap of a run, or is "" if the runner has sent nothing.
func gapLine(r *runfile.Run) string {
	g := r.LongestGap
	if g == nil {
		return ""
	}
	line := "longest produce gap: " + (&gap{ms: g.MS, isOpen: g.Open}).Length()
	if g.Partition != "" {
		line += ", on " + oneLine(g.Partition)
	}
	return line
}
