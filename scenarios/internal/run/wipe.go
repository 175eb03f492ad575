package run

import (
	"context"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// readBeforeWipe reads records back once more before a step stops brokers for a wipe of the whole cluster. The wipe
// itself is too late for that, since it takes only brokers that do not run.
func (e *engine) readBeforeWipe(ctx context.Context, s *observed) {
	overlaps := s.During != "" || len(s.Meanwhile) > 0
	if overlaps || e.isAfterVerdict || !isRestart(s.Verb.Undo) || !e.leadsToWipe(s.Step) {
		return
	}
	brokers := e.env.Cluster.Brokers()
	running := xslices.Count(brokers, func(b setups.Broker) bool { return b.Running })
	if running <= len(brokers)/2 {
		return
	}
	for _, w := range e.workloads.all {
		// What the file has never read is not excused by the wipe at all.
		if isDue := (w.isRecords() || w.isAtRest) && w.isOpen() && w.last != nil; !isDue {
			continue
		}
		if _, isStranded := e.env.Stranded(ctx, w.topics); isStranded {
			continue
		}
		err := e.readBack(ctx, s.stage, w)
		// As at the ending, only a file of the long form may leave its cluster unfit for clients.
		if err != nil && e.options.Scenario.Short && len(e.lasting) == 0 {
			w.unread = append(w.unread, "before the wipe: "+err.Error())
		}
	}
}

func isRestart(use string) bool { return strings.HasSuffix(use, ".restart") }

// leadsToWipe reports that every broker is wiped after a step, before any is started again. A wipe that a restore
// follows does not count, since the restored topics are judged.
func (e *engine) leadsToWipe(s *spec.Step) bool {
	steps := e.options.Scenario.AllSteps()
	later := steps[slices.Index(steps, s)+1:]
	if slices.ContainsFunc(later, func(next *spec.Step) bool { return next.Use == "backup.restore" }) {
		return false
	}
	for _, next := range later {
		if isRestart(next.Use) {
			return false
		}
		if next.Use == "broker.wipe" && e.mayWipeAll(next) {
			return true
		}
	}
	return false
}

func (e *engine) mayWipeAll(wipe *spec.Step) bool {
	with, err := e.inputs(wipe)
	if err != nil { // It names the broker that a step has yet to stop.
		return len(e.env.Cluster.Brokers()) == 1
	}
	named, _ := with["broker"].(string)
	return named == "" || named == "all" || strings.Count(named, ",")+1 >= len(e.env.Cluster.Brokers())
}
