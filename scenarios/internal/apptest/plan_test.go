package apptest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups/fault"
)

func planOf(t *testing.T, brokers int, faults ...string) *Plan {
	t.Helper()
	p := &Plan{Start: verb.DefaultAppStart(), Brokers: brokers, Deadline: time.Hour}
	p.Start.Command, p.Start.Input, p.Start.Output = []string{"app"}, "orders", "invoices"
	if err := p.Choose(faults, fault.Setup{}); err != nil {
		t.Fatal(err)
	}
	return p
}

func parsed(t *testing.T, p *Plan) *spec.Scenario {
	t.Helper()
	source, err := p.Scenario()
	if err != nil {
		t.Fatal(err)
	}
	s, err := spec.Parse(spec.File, source, verb.Registry{})
	if err != nil {
		t.Fatalf("%v:\n%s", err, source)
	}
	return s
}

// Shrinking and a replay need every fault that a run can choose as steps of its own, for several rounds.
func TestEveryFaultCanBeNamedAndRepeated(t *testing.T) {
	sets := planOf(t, 3, "default", "all", "default")
	parsed(t, sets)
	parsed(t, sets.With(slices.Concat(Faults(), Faults())...))
	parsed(t, planOf(t, 3, "kill-broker", "kill").insisting())
}

func TestTheDefaultPlanCutsALeaderOffFirstIfAcksAreWeak(t *testing.T) {
	steps := parsed(t, planOf(t, 3, "default")).Aspects[0].Steps
	first := steps[slices.IndexFunc(steps, func(s *spec.Step) bool { return s.Verb.Risk != spec.ReadOnly })]
	if first.Use != "network.cut_off" || first.When == nil || first.When.String() != "traits.weak_acks == true" {
		t.Errorf("the first fault is %+v", first)
	}
}

// The rule: a setting that is known to lose records is tried, or there is no pass, unless its fault is left out.
func TestAPlanDemandsTheFaultsOfSettingsThatLoseRecords(t *testing.T) {
	for _, c := range []struct {
		brokers    int
		faults     string
		guardsAcks bool
	}{
		{1, "default", true}, {2, "default", true}, {1, "all", true}, {3, "default", false},
		{1, "default,-cut-off-broker", false}, {1, "kill", false},
	} {
		p := planOf(t, c.brokers, "none")
		if err := p.Select(strings.Split(c.faults, ","), fault.Setup{}); err != nil {
			t.Fatal(err)
		}
		parsed(t, p)
		if slices.ContainsFunc(p.guards(), func(g check) bool { return g.ID == "acks" }) != c.guardsAcks {
			t.Errorf("%+v: the guards are %+v", c, p.guards())
		}
		if strings.HasPrefix(c.faults, "default") && !slices.Contains(p.floor.Essential, "offset-fetch-no-offset") {
			t.Errorf("%+v: it demands only %v", c, p.floor.Essential)
		}
	}
}

func TestAFaultOfADependencyIsNamedWithItsBoundary(t *testing.T) {
	const name = "postgres-deadlock-at-insert-paid"
	if got, _ := parsed(t, planOf(t, 1, name)).Aspects[0].Steps[0].With["fault"].Eval(nil); got != name {
		t.Errorf("the step injects %v", got)
	}
}

func TestAPassSaysWhatWasNotTried(t *testing.T) {
	r := &runfile.Run{Verdict: runfile.Pass, Steps: []runfile.Step{
		{ID: "expel", Title: "expel", During: usualStep, Status: runfile.StepOK, Outputs: map[string]any{"hit": true}},
		{ID: "move_leaders", Status: runfile.StepOK},
		{ID: "kill_broker", Status: runfile.StepSkipped},
		{ID: coverageStep, Status: runfile.StepOK, Outputs: map[string]any{
			"traits": "acks=1", "weak_acks": true,
			"fired": []any{"expel"}, "missed": []any{"rebalance"}, "untried": []any{"kill"},
		}},
	}}
	notes := strings.Join(planOf(t, 3, "default").Notes(r), "\n")
	for _, want := range []string{
		"the program: acks=1", "1 of 3 cases, 1 of 11 broker faults", "never fired: rebalance",
		"not tried: kill (--explore); kill-broker,",
	} {
		if !strings.Contains(notes, want) {
			t.Errorf("the notes lack %q:\n%s", want, notes)
		}
	}
}

func TestAReplayPassesOnlyIfEveryRunDoes(t *testing.T) {
	failing := func(id string) *runfile.Run {
		return &runfile.Run{Verdict: runfile.Fail, Criteria: []runfile.Check{{ID: id, Status: runfile.CheckFail}}}
	}
	ascending := []*runfile.Run{
		{Verdict: runfile.Pass}, {Verdict: runfile.Inconclusive}, failing("duplicated"), failing("lost"),
		{Verdict: runfile.Interrupted},
	}
	var rate Rate
	before := -1
	for _, r := range ascending {
		r.ExitCode = r.Exit()
		weight := rate.add(r, []string{"lost"})
		if weight <= before {
			t.Errorf("%+v weighs %d, and the one before it %d", r, weight, before)
		}
		before = weight
	}
	if want := "failed again in 1 of 5, in another way in 1, had no verdict in 2"; rate.String() != want {
		t.Errorf("got %q, expected %q", rate, want)
	}
}
