package runfile

import (
	"slices"
	"strings"
)

// Figure is a criterion with which reports open, since it is what a reader looks for first.
type Figure struct {
	Check
	Label string
}

// IsCV reports a check on the coefficient of variation of leaders.
func (c Check) IsCV() bool {
	return strings.HasSuffix(c.Metric, ".cv") || strings.HasSuffix(c.Metric, ".leaders_cv")
}

// IsOffsets reports a check on the range of offsets that a read has found.
func (c Check) IsOffsets() bool { return strings.HasSuffix(c.Metric, ".offsets") }

// Figures are the last CV and the last offsets that each aspect has judged.
func (r *Run) Figures() []Figure {
	var figures []Figure
	for _, c := range r.Criteria {
		next := Figure{Check: c}
		switch {
		case c.Status == NotEvaluated:
			continue
		case c.IsCV():
			next.Label = "CV of leaders"
		case c.IsOffsets():
			next.Label = "offsets"
		default:
			continue
		}
		figures = slices.DeleteFunc(figures, func(f Figure) bool { return f.Aspect == c.Aspect && f.Label == next.Label })
		figures = append(figures, next)
	}
	return figures
}
