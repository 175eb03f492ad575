package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// PartResult says how one aspect of a run came out, for its row on the page of a suite.
func PartResult(r *runfile.Run, aspect string) runfile.PartResult {
	a := aspectOf(r, aspect)
	part := runfile.PartResult{Name: aspect, Summary: fmt.Sprintf("%d of %d criteria", a.Passed, a.Total)}
	why, isBlamed := xslices.Find(plainReasons(r), func(x reason) bool { return x.stage == aspect })
	if isBlamed {
		part.Summary = briefly(why.Sentence)
	}
	switch {
	case a.Status() == runfile.CheckFail:
		part.Status = string(runfile.Fail)
	case isBlamed && why.Check == "" && r.Verdict != runfile.Inconclusive:
		part.Status = string(runfile.StepError)
	case isBlamed || a.Status() == runfile.NotEvaluated:
		part.Status = string(runfile.Inconclusive)
	case a.Status() == runfile.CheckPass:
		part.Status = string(runfile.Pass)
	default:
		part.Status, part.Summary = "not run", "the run ended before it"
	}
	part.Figures = figuresOf(r, a.Checks)
	return part
}

// figuresOf are the balance, the offsets and the loss, as far as some checks have measured them.
func figuresOf(r *runfile.Run, checks []runfile.Check) (figures []string) {
	for _, c := range checks {
		switch {
		case c.Status != runfile.CheckPass && c.Status != runfile.CheckFail:
		case c.IsCV():
			figures = append(figures, "CV "+c.Observed)
			if counts := leaderCounts(r, c); counts != "" {
				figures = append(figures, counts)
			}
		case c.IsOffsets():
			figures = append(figures, "offsets "+c.Observed)
		case strings.HasSuffix(c.Metric, ".acked_missing") && !c.Implicit:
			figures = append(figures, c.Observed+" lost")
		}
	}
	return figures
}

// partIn finds the first run of a cell in which a part did not pass, or else its first run.
func partIn(cell runfile.Cell, name string) (shown *gridCell) {
	for _, run := range cell.Runs {
		part, found := xslices.Find(run.Parts, func(p runfile.PartResult) bool { return p.Name == name })
		if !found {
			continue
		}
		its := &gridCell{Status: part.Status, Summary: part.Summary, Figures: part.Figures, RunID: run.ID, HasReport: true}
		if !its.hasPassed() {
			return its
		}
		if shown == nil {
			shown = its
		}
	}
	if shown != nil && len(cell.Runs) < cell.Planned {
		shown.Status = "unfinished"
	}
	return shown
}

// partsOf names the parts in the runs of some cells.
func partsOf(cells []runfile.Cell) (names []string) {
	for _, cell := range cells {
		for _, run := range cell.Runs {
			for _, part := range run.Parts {
				if !slices.Contains(names, part.Name) {
					names = append(names, part.Name)
				}
			}
		}
	}
	return names
}
