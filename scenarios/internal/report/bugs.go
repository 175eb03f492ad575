package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// terminalBugsMax bounds the bugs that a terminal shows with an example.
const terminalBugsMax = 4

func bugsOf(v *effect.Verdict) []runfile.Bug {
	return xslices.Map(v.Bugs, func(b effect.Bug) runfile.Bug {
		return runfile.Bug{
			Kind: string(b.Kind), Count: b.Count, Cause: b.Cause, Mend: b.Mend, Faults: xslices.Map(b.Faults, oneLine),
		}
	})
}

// titleOf is a bug as "3 lost, after reject-produce".
func titleOf(b runfile.Bug) string {
	const faultsMax = 4
	title := fmt.Sprint(b.Count, " ", effect.Kind(b.Kind).Label())
	if len(b.Faults) > 0 {
		title += ", after " + strings.Join(b.Faults[:min(len(b.Faults), faultsMax)], ", ")
	}
	if more := len(b.Faults) - faultsMax; more > 0 {
		title += " and " + plural.Count(more, "other fault")
	}
	return title
}

// bugLines has a line for each bug of each program.
func bugLines(programs []runfile.Program) (lines []string) {
	for _, p := range programs {
		for _, b := range p.Bugs {
			line := titleOf(b) + "."
			if b.Cause != "" {
				line += fmt.Sprintf(" Likely cause: %s Mend: %s", b.Cause, b.Mend)
			}
			lines = append(lines, line)
		}
	}
	return lines
}

// bugs shows each bug with one violation, and returns the violations that are of no bug.
func (t *Terminal) bugs(r *runfile.Run) []runfile.Violation {
	var all []runfile.Bug
	for _, p := range r.Programs {
		all = append(all, p.Bugs...)
	}
	for i, b := range all {
		if i > 0 {
			t.line("")
		}
		t.line("%s %s", t.paint(bold, fmt.Sprintf("bug %d of %d:", i+1, len(all))), titleOf(b))
		if b.Cause != "" {
			t.indented("  ", "likely cause: "+b.Cause)
			t.indented("  ", "mend: "+b.Mend)
		}
		v, found := xslices.Find(r.Violations, func(v runfile.Violation) bool { return v.Bug == i+1 })
		if !found || i >= terminalBugsMax {
			continue
		}
		t.indented("  ", lineOf(v))
		for _, l := range unfold(r, v, terminalLogMax) {
			t.line("  %s", t.paint(dim, t.fit(l)))
		}
	}
	return slices.DeleteFunc(slices.Clone(r.Violations), func(v runfile.Violation) bool { return v.Bug > 0 })
}

// fit clips a line for a terminal. A file or a CI log has no right edge.
func (t *Terminal) fit(line string) string {
	if t.live {
		return clip(line, t.width-2)
	}
	return line
}

// telling returns at most so many lines of a log in their order: those that are marked, and those nearest the middle,
// which is about the violation's moment.
func telling(log []runfile.Line, most int) []runfile.Line {
	order := make([]int, len(log))
	for i := range order {
		order[i] = i
	}
	cost := func(i int) int {
		distance := max(2*i-len(log), len(log)-2*i-1)
		if log[i].Marked {
			return distance - 2*len(log)
		}
		return distance
	}
	slices.SortStableFunc(order, func(a, b int) int { return cost(a) - cost(b) })
	order = order[:min(len(order), most)]
	slices.Sort(order)
	return xslices.Map(order, func(i int) runfile.Line { return log[i] })
}
