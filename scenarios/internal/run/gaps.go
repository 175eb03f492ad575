package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

const (
	// stallMinMS is the shortest gap that gets a note without a bound. It is twice the default bound for a planned change.
	stallMinMS = 2000
	// faultEcho is how long after a fault a gap may begin because of it. A slow load takes a while to meet a dead leader.
	faultEcho = 5 * time.Second
)

// gapKind is what a partition did not do during a gap.
type gapKind string

const (
	produceGap gapKind = "acknowledged nothing"
	consumeGap gapKind = "held back a record from its reader"
)

// gapOutputs are the outputs that have the longest gap in the windows of their step.
var gapOutputs = map[string]gapKind{
	"produce_gap_ms": produceGap, "worst_unavailability_ms": produceGap, "consume_gap_ms": consumeGap,
}

// gapReading is a check that has read the longest gap in one round of a step.
type gapReading struct {
	step string // the id of that round's record
	kind gapKind
	// allows reports whether the check would have held with another gap. It is nil unless the check is a bound that held.
	allows func(ms float64) bool
}

// noteGapsRead takes account of the gaps that a check reads. Of a step in a loop it reads only the latest round.
func (e *engine) noteGapsRead(c *spec.Check) {
	for _, ref := range c.Reads() {
		kind, isGap := gapOutputs[ref.Output]
		if !isGap {
			continue
		}
		values := e.proven()
		_, isMeasured := values[ref.Step].(map[string]any)
		allows := func(ms float64) bool { return holdsIn(c, replaced(values, ref, ms)) }
		reading := gapReading{kind: kind}
		if isMeasured && holdsIn(c, values) && !allows(float64(countMax)) && allows(0) {
			reading.allows = allows
		}
		e.mu.Lock()
		reading.step = e.recordID(ref.Step)
		e.gapReadings = append(e.gapReadings, reading)
		e.mu.Unlock()
	}
}

// gapChecks is what the checks of a file have seen of one kind of gap of one load.
type gapChecks struct {
	windows []verb.Measured
	bounds  []gapReading
}

func (e *engine) gapChecksOf(load string, kind gapKind) (checks gapChecks) {
	measured := e.env.Traffic.Timetable.MeasuredOf(load)
	for _, reading := range e.gapReadings {
		its := xslices.Filter(measured, func(m verb.Measured) bool { return m.Step == reading.step })
		if reading.kind != kind || len(its) == 0 {
			continue
		}
		checks.windows = append(checks.windows, its...)
		if reading.allows != nil {
			checks.bounds = append(checks.bounds, reading)
		}
	}
	return checks
}

// longestUnseen is the longest of the gaps that count and that lie in no window. It is zero if there is none.
func (c gapChecks) longestUnseen(gaps []verdict.Gap, counts func(verdict.Gap) bool) (longest verdict.Gap) {
	for _, g := range gaps {
		sees := func(w verb.Measured) bool { return w.From <= g.To && g.From <= w.To }
		if g.MS > longest.MS && !slices.ContainsFunc(c.windows, sees) && counts(g) {
			longest = g
		}
	}
	return longest
}

// wouldFail reports a gap that breaks even the widest bound.
func (c gapChecks) wouldFail(g verdict.Gap) bool {
	return len(c.bounds) > 0 && !slices.ContainsFunc(c.bounds, func(b gapReading) bool { return b.allows(g.MS) })
}

func (e *engine) findGaps(context.Context) { e.findGapsIn(e.env.Recorder.Live(), e.coverage) }

// findGapsIn finds, for each load, the longest gap that no check has seen, if it would have broken the file's bounds,
// or if it is long and near no fault.
func (e *engine) findGapsIn(h *history.History, coverage *verdict.Coverage) {
	for _, load := range coverage.Loads() {
		w := e.workloads.find(loads, load) // nil for a stream, and for transactions
		if w != nil && w.gone != "" {
			continue
		}
		isLive := func(g verdict.Gap) bool { return w == nil || g.Slot.Topic == "" || w.writesTo([]string{g.Slot.Topic}) }
		isStall := func(g verdict.Gap) bool { return w != nil && g.MS >= stallMinMS && isLive(g) && !isNearOutage(h, g) }
		checks, gaps := e.gapChecksOf(load, produceGap), coverage.ProduceGaps(load)
		if g := checks.longestUnseen(gaps, isLive); checks.wouldFail(g) {
			e.unproveGap(load, g, produceGap, "produce_gap_ms")
		} else if g := checks.longestUnseen(gaps, isStall); g.MS > 0 {
			e.remark("Not judged: %s. No fault is near that gap, and no bound covers it.", e.describeGap(g, produceGap))
		}
		// A reader that a step has stopped leaves its last waits open.
		wasDelivered := func(g verdict.Gap) bool { return !g.Open }
		checks = e.gapChecksOf(load, consumeGap)
		if g := checks.longestUnseen(coverage.ConsumeGaps(load), wasDelivered); checks.wouldFail(g) {
			e.unproveGap(load, g, consumeGap, "consume_gap_ms")
		}
	}
}

func (e *engine) unproveGap(load string, g verdict.Gap, kind gapKind, output string) {
	e.unprove(runfile.About{Kind: "check", Subject: "the bound on " + output + " of " + load},
		e.describeGap(g, kind)+", which is over that bound and outside the time that it measures",
		fmt.Sprintf("a last step that bounds all gaps: {load.during: {load: %s, whole_run: true}, expect: %s < MS}",
			load, output))
}

func (e *engine) describeGap(g verdict.Gap, kind gapKind) string {
	began := time.Since(e.start) - time.Duration(e.env.Recorder.Now()-g.From)
	where := cmp.Or(nameOfSlot(g.Slot), "a partition")
	return fmt.Sprintf("%s %s for %.0f ms, %.0f s into the run", where, kind, g.MS, began.Seconds())
}

// takesBrokersDown are the verbs without an undo after which clients may have to wait for a failover.
var takesBrokersDown = []string{"chaos.kill", "chaos.soak", "kafka.kill", "pods.lose", "cluster.recover"}

func isNearOutage(h *history.History, g verdict.Gap) bool {
	return slices.ContainsFunc(h.Disturbances, func(d history.Disturbance) bool {
		v, isKnown := verb.Lookup(d.Kind)
		isOutage := isKnown && v.Undo != "" && v.Risk != spec.Additive || slices.Contains(takesBrokersDown, d.Kind)
		return isOutage && d.Start <= g.To && (d.End == 0 || g.From <= d.End+int64(faultEcho))
	})
}
