package run

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// Brokers that share fewer CPUs than there are brokers can fill them with sound work, such as a copy. A miss that is no
// longer than the time in which they did so may be the machine's. With a CPU for each, a broker that spins has to fail.

// fullLeft is the share of idle CPU time below which a spell is full. Bursts are shorter than a spell.
const fullLeft = 0.25

func (s spell) full() bool { return s.left <= fullLeft && s.brokers > s.cpus }

// fullWithin is for how long the CPUs were full in the spells that overlap any of some steps.
func (m *machine) fullWithin(start time.Time, steps []runfile.Step) (total time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.full {
		to := s.end.Sub(start).Milliseconds()
		overlaps := func(step runfile.Step) bool {
			return step.StartMS < to && to-machineEvery.Milliseconds() < step.StartMS+step.TookMS
		}
		if slices.ContainsFunc(steps, overlaps) {
			total += machineEvery
		}
	}
	return total
}

// saturationExcuse says why the miss of an upper bound on milliseconds proves nothing, or is "".
func (e *engine) saturationExcuse(c *spec.Check, observed, bound any) string {
	isTime := func(ref spec.Ref) bool { return strings.HasSuffix(ref.Output, "_ms") }
	if e.machine == nil || c.Op != "<" && c.Op != "<=" || !slices.ContainsFunc(c.Metric.Reads(), isTime) {
		return ""
	}
	full := e.machine.fullWithin(e.start, e.stepsMeasuredBy(c))
	if miss := asFloat(observed) - asFloat(bound); miss < float64(full.Milliseconds()) && full > 0 {
		return fmt.Sprintf("the machine has fewer CPUs than the run has brokers, and they were full for %s of what "+
			"was measured, which alone can explain the miss; run it on more cores", full)
	}
	return ""
}

// stepsMeasuredBy are the steps that a check reads, and those at which such a step looks back.
func (e *engine) stepsMeasuredBy(c *spec.Check) (measured []runfile.Step) {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := e.record.Steps
	indexOf := func(id any) int { return slices.IndexFunc(all, func(s runfile.Step) bool { return s.ID == id }) }
	for _, ref := range c.Metric.Reads() {
		read := indexOf(e.recordID(ref.Step))
		if read < 0 {
			continue
		}
		first, last := indexOf(all[read].Inputs["gaps_from"]), indexOf(all[read].Inputs["step"])
		if last < 0 {
			last = read
		}
		if first < 0 || first > last {
			first = last
		}
		measured = append(measured, all[first:last+1]...)
	}
	return measured
}
