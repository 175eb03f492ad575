package run

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// noteTargets notes whether what a fault is aimed at exists now. The caller holds mu.
func (e *engine) noteTargets(l *lasting) {
	hit, peers := verb.BrokersIn(l.outputs["broker"]), verb.BrokersIn(l.with["peer"])
	var running []string
	for _, b := range e.env.Cluster.Brokers() {
		if b.Running {
			running = append(running, b.Name)
		}
	}
	l.hasHitProcess = l.hasHitProcess || len(hit) == 0 // It is aimed at no broker.
	for _, near := range hit {
		if !slices.Contains(running, near) {
			continue
		}
		isFarEnd := func(name string) bool { return name != near && (len(peers) == 0 || slices.Contains(peers, name)) }
		l.hasHitProcess = true
		l.hasHitLink = l.hasHitLink || slices.ContainsFunc(running, isFarEnd)
	}
}

// withoutEffect says why a fault has had no effect, however long it has lasted, or is "". The caller holds mu.
func (e *engine) withoutEffect(l *lasting) string {
	file := e.options.Scenario
	number, _ := l.outputs["fault"].(int64)
	leftFree, _ := l.with["leave_bytes"].(int64)
	switch {
	case !l.hasHitProcess:
		return fmt.Sprintf("it hit nothing, since %s did not run", spec.Format(l.outputs["broker"]))
	case l.step.Verb.Limits.Links && !l.hasHitLink:
		return "it hit no link, since no broker ran at the other end"
	case l.step.Verb.Limits.Disk && leftFree >= file.Limits.DiskBytes:
		return fmt.Sprintf("it filled nothing: got leave_bytes %d, expected less than the disk's %d",
			leftFree, file.Limits.DiskBytes)
	case strings.HasPrefix(l.step.Use, "store.") && !mayMeetStore(file):
		return "no topic uses the remote store; give one tiered: true"
	case e.env.DelayedNoSync(number):
		return "it delayed no sync; put load.wait under it, and slow a broker with replicas of a reliable topic"
	}
	return ""
}

// storeWitnesses are the verbs that can use the remote store, or tell of it, although the file creates no tiered topic.
var storeWitnesses = []string{
	"admin", "hand.run", "app.start", "cluster.health", "health.verify", "brokers.metric",
	"broker.start", "broker.join", "broker.restart", "cluster.restart", verb.FollowVerb,
}

// mayMeetStore reports that some step of a file could notice a fault of the remote store.
func mayMeetStore(file *spec.Scenario) bool {
	return slices.ContainsFunc(file.AllSteps(), func(s *spec.Step) bool {
		for input, value := range s.With {
			isTiered := input == "tiered" && value.String() != "false"
			if isTiered || strings.Contains(value.String(), "remote.") {
				return true
			}
		}
		return slices.Contains(storeWitnesses, s.Use)
	})
}

// isEndedBy reports that a step of the file has undone a fault on all its brokers, also where it names them in another
// way, or comes before the end of the fault's `for`.
func (l *lasting) isEndedBy(s *spec.Step, with, outputs map[string]any) bool {
	hit := verb.BrokersIn(l.outputs["broker"])
	freed, _ := outputs["brokers"].([]any)
	isLeft := func(name string) bool { return !slices.Contains(freed, any(name)) }
	isUndo := s.Undoes == nil && s.Use == l.step.Verb.Undo
	isMeant := with["fault"] == nil || with["fault"] == l.outputs["fault"]
	return isUndo && isMeant && len(hit) > 0 && !slices.ContainsFunc(hit, isLeft)
}
