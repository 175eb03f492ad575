package histories

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// patience is how long the operator lets the cluster work by itself before he looks at its health.
	patience = 12 * time.Second
	// greenBound is how long a cluster may take to be healthy, with all advice taken.
	greenBound = 3 * time.Minute
	// repeatsMax is how often the operator takes the same advice.
	repeatsMax = 2
)

// placeholder matches an argument of a command that the reader has to fill in.
var placeholder = regexp.MustCompile(`^[A-Z_]{2,}$|=[A-Z_]+$`)

// follow runs the commands in a piece of advice, and reports whether one has changed something. It fails if none has,
// and one without a condition is refused, whatever it advises in turn.
func (h *history) follow(s *site, steps advice.Advice, depth int) (hasChanged bool) {
	var refused []string
	for _, step := range steps {
		if len(step.Command) < 2 { // The name of a group alone is no command to type.
			continue
		}
		words, isComplete := h.fillIn(s, slices.Clone(step.Command), step.Rack)
		if !isComplete {
			continue
		}
		o := h.insist(s, words, depth)
		switch i := h.parse(words); {
		case i.path == "topics recover" && i.isSet("dry-run") && o.isDone(): // The run itself may be refused.
			words = slices.DeleteFunc(words, func(word string) bool { return word == "--dry-run" })
			hasChanged = h.insist(s, append(words, "--accept-data-loss"), depth).isDone() || hasChanged
		case !i.changes(), o.exit == cli.ExitUsage && strings.Contains(o.stderr, "missing "):
			// The advice only shows something, or names a command without its arguments.
		case o.isDone():
			hasChanged = true
			h.stage.Count("advised commands", 1)
		case step.Condition == "":
			refused = append(refused, "`"+advice.Line(step.Command)+"`: "+oneLine(o.stderr))
		}
	}
	if len(refused) > 0 && !hasChanged && !s.isTroubled() {
		h.failf(s, "advice-works", "the advice %q leads to %s", steps, strings.Join(refused, ", and "))
	}
	return hasChanged
}

// fillIn starts a new broker for ADDRESS. It cannot guess what other placeholders stand for.
func (h *history) fillIn(s *site, words []string, rack string) (_ []string, isComplete bool) {
	if slices.ContainsFunc(words, func(word string) bool { return word != "ADDRESS" && placeholder.MatchString(word) }) {
		return nil, false
	}
	if at := slices.Index(words, "ADDRESS"); at >= 0 {
		words[at] = h.waitingBroker(s, rack).Config().AdminAddr
	}
	return words, true
}

// waitingBroker is one that was started with --join and is no member yet. It is started if there is none.
// An empty rack is any.
func (h *history) waitingBroker(s *site, rack string) *machine {
	fits := func(m *machine) bool { return m.id == 0 && m.Config().Join && (rack == "" || m.Config().Rack == rack) }
	if m, isThere := xslices.Find(s.up(), fits); isThere {
		return m
	}
	return h.startJoiner(s, rack)
}

// health runs `cluster health`. A command that fails gives a report with a finding that says so.
func (h *history) health(s *site) (report health.Report) {
	if o := h.typeOnce(s, "cluster", "health", "--output", "json"); !o.decode(&report) {
		report.Findings = []health.Finding{{Code: "NO_REPORT", Severity: health.Unknown, Message: oneLine(o.stderr)}}
	}
	return report
}

// settle ends the faults of a site, has damaged replicas repaired, and follows its health's advice until it is green.
func (h *history) settle(s *site) {
	h.endOutages(s)
	h.endSlowdowns(s)
	h.restoreHealth(s)
	if len(s.damages) > 0 {
		h.repairDamages(s)
		h.restoreHealth(s)
		s.damages = nil
	}
}

// restoreHealth does what the health of a site advises until that is green.
func (h *history) restoreHealth(s *site) {
	taken := map[string]int{}
	for began := time.Now(); ; h.sleep(time.Second) {
		h.reconcile(s)
		if time.Since(began) < patience {
			h.within(patience, s.unsettled)
			h.reconcile(s)
		}
		report := h.health(s)
		if report.Status == health.Healthy {
			return
		}
		findings := xslices.Filter(report.Findings, func(f health.Finding) bool { return f.Severity != health.Info })
		if time.Since(began) > greenBound {
			f := findings[0]
			h.failf(s, "advice-works", "not healthy after %v: %s: %s. What to do: %s", greenBound, f.Code, f.Message,
				connectionFlags.ReplaceAllString(f.Remedy, ""))
		}
		for _, f := range findings {
			if key := f.Code + f.Object + f.Remedy; f.Cause == "" && taken[key] < repeatsMax && h.takeAdvice(s, f) {
				taken[key]++
				h.within(patience, s.unsettled)
				break
			}
		}
	}
}

// unsettled names what the cluster has still to do by itself. Brokers that wait to be added are not its business.
func (s *site) unsettled() string {
	for _, m := range s.machines {
		if id := nodeAt(s.Image(), m); id != 0 && !m.isReady() {
			return m.String() + " is not ready"
		}
	}
	return s.Unfinished()
}

// takeAdvice does what a finding says, and reports whether there was something to do.
func (h *history) takeAdvice(s *site, f health.Finding) bool {
	steps := advice.Advice(f.Steps)
	h.coverage.note("finding", f.Code)
	if !steps.IsOrdered() {
		h.failf(s, "advice-works", "the advice for %s names what loses data first: %s", f.Code, steps)
	}
	if t := s.topicNamed(f.Object); f.Code == "STANDBY_BEHIND" && t != nil && t.follows != nil && !t.follows.isDetached {
		if h.isHeldForSchemas(s, t) {
			h.may(s, "topics", "promote", t.name.String(), "--accept-data-loss")
			return true
		}
		// Giving it up would hide why it is behind.
		steps = xslices.Filter(steps, func(step advice.Step) bool { return !step.LosesData })
	}
	restoresObjects := func(step advice.Step) bool { return step.Action == advice.RestoreObjects }
	addition, wantsBroker := xslices.Find(steps, func(step advice.Step) bool {
		return step.Action == advice.AddBroker && len(step.Command) == 0
	})
	switch {
	case slices.ContainsFunc(steps, restoresObjects) && len(s.lostObjects) > 0 && h.oneIn(2):
		h.stage.Sayf("operator: puts the lost objects back")
		for name, data := range s.lostObjects {
			s.store.Set(name, data)
		}
		s.lostObjects = nil
		return true
	case slices.Contains(endsWithRestart, f.Code):
		for _, subject := range f.Subjects {
			if m := s.machineOf(model.NodeID(subject.Broker)); m != nil {
				h.stop(s, m, true)
				h.endOutages(s)
				h.waitReady(s)
			}
		}
		return true
	case h.follow(s, steps, 0):
		return true
	case wantsBroker && len(s.machines) < machinesMax:
		m := h.waitingBroker(s, addition.Rack)
		return h.insist(s, line("brokers add %s --wait", m.Config().AdminAddr), 0).isDone()
	}
	return false
}

// endsWithRestart are the findings whose advice is to look at a broker's disk, and then to restart it.
var endsWithRestart = []string{"REPLICAS_QUARANTINED", "REPLICAS_OFFLINE", "DISK_FAULTS"}
