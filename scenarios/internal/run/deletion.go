package run

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

const closeAccess = "access.close"

// deletionSpreads is how long a leader may go on acknowledging the records of a load after its topic was deleted.
const deletionSpreads = 2 * time.Second

// beginDeletion reads back what a step is about to delete, or to close to the runner, since the ending will be too late
// for it. A step that has to overlap with another is not held up.
func (e *engine) beginDeletion(ctx context.Context, s *observed) {
	deleted := verb.DeletedBy(s.Use, s.with)
	// A command that is refused for one topic still deletes the others.
	takesEffect := len(s.Refused) == 0 || len(deleted) > 1
	reads := s.During == "" && len(s.Meanwhile) == 0 && takesEffect && !e.isAfterVerdict
	if len(deleted) > 0 {
		s.endDeletion = e.env.Traffic.BeginDeletion(ctx, deleted, reads)
	}
	if !reads {
		return
	}
	for _, f := range families {
		for _, w := range e.workloads.all {
			isTakenAway := w.writesTo(deleted) || s.Use == closeAccess
			if w.family == f && (w.isRepeatable() || w.isAtRest) && w.isOpen() && isTakenAway {
				_ = e.readBack(ctx, s.stage, w) // If it fails, the ending says that it was not judged.
			}
		}
	}
}

// notePartialDeletion takes account of the topics that a step has deleted although it has failed. The caller holds mu.
func (e *engine) notePartialDeletion(s *observed) {
	if !s.isDone && len(verb.DeletedBy(s.Use, s.with)) > 0 {
		s.deleted = verb.DeletedIn(s.out)
		e.workloads.noteDeletion(s.Step, s.deleted, e.env.Recorder.Now())
	}
}

// endDeletion tells the clients which of their topics are gone.
func (e *engine) endDeletion(s *observed) {
	if s.endDeletion == nil {
		return
	}
	if s.err == nil && !s.wasRefused {
		s.deleted = verb.DeletedBy(s.Use, s.with)
	}
	s.endDeletion(s.deleted)
	e.env.Traffic.WriteToDeleted(e.expectsSendErrorsAfter(s.Step))
}

// untroubled are the outputs of a load's verbs when its producer has met no error.
var untroubled = map[string]any{
	"reached": true, "stalled": []any{}, "errors": int64(0), "error_counts": "",
	"refusals": []any{}, "refused_sends": int64(0), "given_up": int64(0), "given_up_with": []any{},
}

// expectsSendErrorsAfter reports that the file is about what producers meet after a deletion: a condition on a later
// step of a load, before the next disruptive step, cannot hold without an error.
func (e *engine) expectsSendErrorsAfter(deletion *spec.Step) bool {
	steps := e.options.Scenario.AllSteps()
	conditions, values := checksOf(e.options.Scenario.Aspects), spec.Values{"params": e.known()["params"]}
	for _, s := range steps[slices.Index(steps, deletion)+1:] {
		if isDisruptive(s) && s.Use != deletion.Use {
			break
		}
		if strings.HasPrefix(s.Use, "load.") {
			values[s.ID] = untroubled
		}
		if s.Until != nil {
			conditions = append(conditions, &spec.Check{Metric: s.Until.Path, Op: s.Until.Op, Value: s.Until.Value})
		}
	}
	isUnknown := func(ref spec.Ref) bool {
		outputs, _ := values[ref.Step].(map[string]any)
		return outputs[ref.Output] == nil
	}
	return slices.ContainsFunc(conditions, func(c *spec.Check) bool {
		return !slices.ContainsFunc(c.Reads(), isUnknown) && !holdsIn(c, values)
	})
}

// noteDeletion takes account of topics that a step has deleted. A load, its groups and a stream go on with the topics
// that they have left, and their verifiers keep what they had found in the others.
func (ws *workloads) noteDeletion(s *spec.Step, deleted []string, now int64) {
	isDeleted := func(topic string) bool { return slices.Contains(deleted, topic) }
	isKept := func(topic string) bool { return !isDeleted(topic) }
	why := "step " + s.ID + " deleted its topic"
	// What consumes a load has the topics of that load, so all are sorted out before the first loses one.
	hit := xslices.Filter(ws.all, func(w *workload) bool { return w.gone == "" && w.writesTo(deleted) })
	var goingOn []*workload
	for _, w := range hit {
		topics := w.topics
		if w.family == groups && w.source != nil {
			topics = w.source.topics
		}
		if w.isRepeatable() && slices.ContainsFunc(topics, isKept) {
			goingOn = append(goingOn, w)
			continue
		}
		w.gone, w.goneAt = why, now
		if w.family == loads {
			w.goneAt += int64(deletionSpreads)
		}
	}
	for _, w := range goingOn {
		if w.isRecords() && w.last == nil {
			w.unread = append(w.unread, why+" "+xslices.Filter(w.topics, isDeleted)[0]+" before any read")
		}
		if w.family == loads {
			w.noteDeleted(xslices.Filter(w.topics, isDeleted), now+int64(deletionSpreads))
		}
		w.topics = slices.DeleteFunc(w.topics, isDeleted)
	}
	ws.topics = slices.DeleteFunc(ws.topics, isDeleted)
}

func (w *workload) noteDeleted(topics []string, goneAt int64) {
	if w.topicGoneAt == nil {
		w.topicGoneAt = map[string]int64{}
	}
	for _, topic := range topics {
		w.topicGoneAt[topic] = goneAt
	}
}

// ackedSinceGone counts the records that a workload has written after a step destroyed its topics, as it can once they
// are created again. No read covers those.
func (e *engine) ackedSinceGone(w *workload) int {
	if w.goneAt == 0 && len(w.topicGoneAt) == 0 || !w.isRecords() {
		return 0
	}
	return xslices.Count(e.env.Recorder.Snapshot().Sends, func(s history.Send) bool {
		goneAt := cmp.Or(w.topicGoneAt[s.Topic], w.goneAt)
		return s.Load == w.name && s.Outcome == history.OK && goneAt > 0 && s.Call > goneAt
	})
}
