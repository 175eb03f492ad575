package report

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/plural"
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
	line := plural.Count(kinds[0].Count, "violation") + " in what the runner's clients saw: " + kinds[0].Kind
	separator := "; they also saw "
	for _, other := range kinds[1:] {
		line += separator + other.Kind
		separator = ", "
	}
	return line
}

// figureTiles are the figures of a run, each with its aspect and its bound.
func figureTiles(r *runfile.Run) (tiles []tile) {
	for _, f := range r.Figures() {
		note := f.Aspect + ", want " + f.Op + " " + f.Expected
		if counts := leaderCounts(r, f.Check); counts != "" {
			note += "; of " + counts
		}
		tiles = append(tiles, tile{f.Label, f.Observed, note, classOf(f.Status == runfile.CheckPass)})
	}
	return tiles
}

var brokerInVector = regexp.MustCompile(`[^,]* `)

// leaderCounts says, for a check on the CV, the counts that give it, and how many partitions each broker leads without
// the internal ones. For any other check it is "".
func leaderCounts(r *runfile.Run, c runfile.Check) string {
	id, readsCV := strings.CutSuffix(c.Metric, ".cv")
	if !readsCV {
		return ""
	}
	for _, s := range slices.Backward(r.Steps) {
		name, _, _ := strings.Cut(s.ID, "#")
		all, hasCounts := s.Outputs["vector"].(string)
		if !hasCounts || name != id || s.StartMS > c.AtMS {
			continue
		}
		own, _ := s.Outputs["own_vector"].(string)
		if own == "" || own == all {
			return oneLine(all)
		}
		counts := strings.ReplaceAll(brokerInVector.ReplaceAllString(all, ""), ",", ", ")
		return oneLine(counts + "; own topics: " + own)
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
