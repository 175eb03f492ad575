package command

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// digestDigits is how much of a SHA-256 names a build.
const digestDigits = 12

// buildOf names what the brokers of a run were started from.
func buildOf(r *runfile.Run) string {
	digest := r.Versions["broker_sha256"]
	// A path does not tell builds apart, so it stands only where there is no digest, as for Apache Kafka.
	if digest == "" {
		return cmp.Or(r.Versions["broker"], "unknown")
	}
	short := "sha256 " + digest[:min(len(digest), digestDigits)]
	if version := r.Versions["broker_version"]; version != "" {
		return version + ", " + short
	}
	return short
}

// figureOf is the value of a check if that is a number. JSON has made every number a float64.
func figureOf(check runfile.Check) *float64 {
	if figure, isNumber := check.Value.(float64); isNumber {
		return &figure
	}
	return nil
}

// longestGapRow is the one figure that every run with a load has, whatever its criteria. It has no bound.
func longestGapRow(runs []*runfile.Run) *tableRow {
	row := &tableRow{ID: "longest_gap", Title: "longest produce gap, ms", Cells: make([]*tableCell, len(runs))}
	for i, r := range runs {
		if gap := r.LongestGap; gap != nil {
			row.Cells[i] = &tableCell{Observed: spec.Format(math.Round(gap.MS*10) / 10), Value: &gap.MS}
		}
	}
	if !slices.ContainsFunc(row.Cells, func(c *tableCell) bool { return c != nil }) {
		return nil
	}
	row.measure()
	return row
}

// measure finds whether the runs have observed different things, and gives each figure its ratio to the first run's.
func (row *tableRow) measure() {
	observed := map[string]bool{}
	first := row.Cells[0]
	hasBase := first != nil && first.Value != nil && *first.Value != 0
	for _, cell := range row.Cells {
		if !cell.judged() || cell.Status == runfile.CheckSkipped {
			continue
		}
		observed[cell.Observed] = true
		if hasBase && cell.Value != nil {
			cell.Ratio = new(*cell.Value / *first.Value)
		}
	}
	row.Differs = len(observed) > 1
}

// hasRatios reports a row whose ratios are worth showing.
func (row tableRow) hasRatios() bool { return row.Differs && row.Cells[0].ratio() != "-" }

// ratio has two decimals, or two digits if it is so small that it would read as 0.
func (c *tableCell) ratio() string {
	switch {
	case c == nil || c.Ratio == nil:
		return "-"
	case *c.Ratio != 0 && math.Abs(*c.Ratio) < 0.1:
		return strconv.FormatFloat(*c.Ratio, 'g', 2, 64) + "x"
	}
	return fmt.Sprintf("%.2fx", *c.Ratio)
}

// figureRows are all rows that have what the runs observed.
func (t table) figureRows() []tableRow {
	if t.LongestGap == nil {
		return t.Rows
	}
	return slices.Concat([]tableRow{*t.LongestGap}, t.Rows)
}

// agreement is the last sentence about runs that do not disagree, and otherwise "".
func (t table) agreement() string {
	differing := xslices.Count(t.figureRows(), func(row tableRow) bool { return row.Differs })
	switch {
	case len(t.Disagreements) > 0 || len(t.Runs) < 2:
		return ""
	case differing == 0:
		return "the runs agree on every criterion and on the verdict"
	}
	return "the runs have the same verdict and meet the same criteria, but differ in " +
		plural.Count(differing, "value")
}
