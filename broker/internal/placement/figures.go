package placement

import (
	"fmt"

	"github.com/dustin/go-humanize"
)

// figures asks the goals of that name for the imbalance that a step mends.
func (s *state) figures(name Goal, st step) string {
	if st.from == nil || st.to == nil {
		return ""
	}
	for _, g := range ranking {
		if g.name != name || g.figures == nil {
			continue
		}
		if figures := g.figures(s, st); figures != "" {
			return figures
		}
	}
	return ""
}

// isDownhill reports whether a step takes some of this load to a node that has less of it.
func (s *state) isDownhill(st step, k kind) bool {
	g := s.gauged().of[k]
	return st.carries(k) > 0 && g.fill(st.from) > g.fill(st.to)
}

func (st step) contrast(verb string, ofFrom, ofTo any) string {
	return fmt.Sprintf("node %d %s %v, and node %d %s %v", st.from.ID, verb, ofFrom, st.to.ID, verb, ofTo)
}

func diskUse(n *node) string {
	held := humanize.IBytes(uint64(n.load[diskBytes]))
	if !n.disk.isUsable() {
		return held
	}
	return fmt.Sprintf("%s (%.0f %% of its disk)", held, 100*n.load[diskBytes]/float64(n.disk.TotalBytes))
}

func perSecond(bytes float64) string { return humanize.IBytes(uint64(bytes)) + "/s" }
