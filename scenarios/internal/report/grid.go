package report

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/runfile"
)

// grid is a suite as scenarios by setups. Those with failures come first, and then those with parts.
type grid struct {
	Run    *runfile.Run
	Setups []string
	Rows   []gridRow
}

type gridRow struct {
	Title  string
	IsPart bool        // of the scenario above it
	Cells  []*gridCell // one for each setup; nil where the suite does not have it
}

type gridCell struct {
	Status, Summary string
	Figures         []string
	RunID           string
	HasReport       bool
	Runs            []runfile.CellRun
}

func (c *gridCell) hasPassed() bool { return c.Status == string(runfile.Pass) }

func gridOf(r *runfile.Run) grid {
	g := grid{Run: r}
	for _, cell := range r.Cells {
		if !slices.Contains(g.Setups, cell.Setup) {
			g.Setups = append(g.Setups, cell.Setup)
		}
	}
	rank := func(c runfile.Cell) int {
		return slices.Index([]bool{!c.HasPassed(), len(c.Telling().Parts) > 0, true}, true)
	}
	cells := r.FailuresFirst()
	slices.SortStableFunc(cells, func(a, b runfile.Cell) int { return cmp.Compare(rank(a), rank(b)) })
	var titles []string
	byTitle := map[string][]runfile.Cell{}
	for _, cell := range cells {
		title := cell.Title()
		if byTitle[title] == nil {
			titles = append(titles, title)
		}
		byTitle[title] = append(byTitle[title], cell)
	}
	for _, title := range titles {
		g.addScenario(title, byTitle[title])
	}
	return g
}

// addScenario adds the row of a scenario, and below it one for each of its parts. The first stays, since a run can fail
// outside of any aspect.
func (g *grid) addScenario(title string, cells []runfile.Cell) {
	newRow := func(name string) gridRow { return gridRow{name, name != title, make([]*gridCell, len(g.Setups))} }
	rows := []gridRow{newRow(title)}
	for _, name := range partsOf(cells) {
		if name != title {
			rows = append(rows, newRow(name))
		}
	}
	for _, cell := range cells {
		column := slices.Index(g.Setups, cell.Setup)
		whole := &gridCell{
			Status: cell.Status(), Summary: cell.Summary(), RunID: cell.Telling().ID,
			HasReport: len(cell.Runs) > 0, Runs: cell.Runs,
		}
		if itself := partIn(cell, title); itself != nil {
			whole.Figures = itself.Figures
		}
		rows[0].Cells[column] = whole
		for _, row := range rows[1:] {
			part := partIn(cell, row.Title)
			if len(cell.Runs) == 0 {
				part = &gridCell{Status: cell.Status()}
			} else if part != nil && !part.hasPassed() {
				whole.referTo(row.Title, part)
			}
			row.Cells[column] = part
		}
	}
	g.Rows = append(g.Rows, rows...)
}

// referTo leaves a reason to the row of the part that has it.
func (c *gridCell) referTo(name string, part *gridCell) {
	if before, _, isSame := strings.Cut(c.Summary, part.Summary); isSame {
		c.Summary = before + "see " + name
	}
}
