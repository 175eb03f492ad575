package command

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

func TestAPartPlansAndJudgesWhatItsAspectOfTheWholeDoes(t *testing.T) {
	repository(t, map[string]string{})
	whole, err := Show(catalog.Whole)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(whole.Aspects, catalog.Parts()) || len(whole.Criteria) != 43 {
		t.Errorf("%s has the aspects %v, and %d criteria", whole.ID, whole.Aspects, len(whole.Criteria))
	}
	for _, name := range catalog.Parts() {
		_, byName, _ := scenario(t, fakecluster.Setup{}, "plan", name)
		_, byFlag, _ := scenario(t, fakecluster.Setup{}, "plan", whole.ID, "--aspect", name)
		if byName == "" || byName != byFlag {
			t.Errorf("the plan of %s:\n%s\nwith --aspect:\n%s", name, byName, byFlag)
		}
		answers(t, "list", 0, "broker-scaling runs them all", name)
		answers(t, "show "+name, 0, name+": ", "aspect "+name+":")
		answers(t, "lint "+name, 0, "1 scenario is fine")
		answers(t, "__complete run "+name[:3], 0, name)
		answers(t, "__complete run "+name+" --param to", 0, "topics=")
		answers(t, "run "+name+"x", 2, "did you mean "+name+"?")
		answers(t, "run "+name+" --aspect other", 2, "no aspect is called other")
		shown, err := Show(name)
		if err != nil {
			t.Fatal(err)
		}
		want := xslices.Filter(whole.Criteria, func(c ShownCheck) bool { return c.Aspect == name })
		if !slices.Equal(shown.Criteria, want) {
			t.Errorf("%s shows the criteria %v, want %v", name, shown.Criteria, want)
		}
	}
	if _, out, _ := scenario(t, fakecluster.Setup{}, "matrix"); strings.Count(out, "run broker-scaling --setup process") != 1 {
		t.Errorf("the matrix does not run broker-scaling exactly once on processes:\n%s", out)
	}
}

func TestARunOfAPartHasItsNameAndTitle(t *testing.T) {
	t.Parallel()
	for _, name := range catalog.Parts() {
		part, err := catalog.Shipped(name)
		if err != nil {
			t.Fatal(err)
		}
		r, _ := ran(t, fakecluster.Setup{}, name, "--until", "cluster")
		if r.Scenario != name || r.Title != part.Title || !slices.Equal(r.Aspects, []string{name}) {
			t.Errorf("the run of %s is of %s %v: %s", name, r.Scenario, r.Aspects, r.Title)
		}
	}
}

// copyShipped writes a changed copy of a shipped scenario. changes are pairs of old and new text.
func copyShipped(t *testing.T, name, file string, changes ...string) {
	t.Helper()
	source, err := catalog.Source(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(strings.NewReplacer(changes...).Replace(string(source))), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTheFileOfEachPartCanBeCopiedAloneAndChanged(t *testing.T) {
	for _, name := range append(catalog.Parts(), catalog.Whole) {
		repository(t, map[string]string{})
		copyShipped(t, name, "mine.yaml", "\nid: "+name, "\nid: mine", "deadline: 6m", "deadline: 7m")
		answers(t, "lint", 0, "1 scenario is fine")
		answers(t, "show mine", 0, "at most 7m", "topics (int) = 12")
	}
}

func TestAScenarioIsMadeOfOthers(t *testing.T) {
	const (
		own   = "include: up.yaml"
		rate  = "rate: {type: int, default: 20"
		start = "title: Start 3 brokers"
	)
	for name, c := range map[string]struct {
		up    []string // changes to the copy of scale-up
		whole string
		code  int
		want  string
	}{
		"a changed copy takes the place of a need": {
			[]string{rate, "rate: {type: int, default: 30"}, "aspects: [" + own + ", include: scale-down]", 0, "rate (int) = 30",
		},
		"its own parameter wins": {
			[]string{rate, "rate: {type: int, default: 30"},
			"params: {rate: 40}\naspects: [" + own + ", include: reliable-topic-move]", 0, "rate (int) = 40",
		},
		"an included cluster": {
			[]string{"deadline: 6m", "cluster: {brokers: 5}"}, "aspects: [" + own + "]", 0, "5 brokers",
		},
		"parameters differ": {
			[]string{rate, "rate: {type: int, default: 30"},
			"aspects: [" + own + ", include: reliable-topic-move]", 2, "parameter rate is not as in up.yaml",
		},
		"steps differ": {
			[]string{start, "title: Start"},
			"aspects: [" + own + ", include: reliable-topic-move]", 2, "step cluster is not as in up.yaml",
		},
		"a mistake is told in its file": {[]string{"brokers.plan:", "brokers.plam:"}, "aspects: [" + own + "]", 2, "up.yaml:"},
		"a circle": {
			[]string{"aspects:\n", "aspects:\n  - include: whole.yaml\n"}, "aspects: [" + own + "]", 2, "includes itself",
		},
		"twice":           {nil, "aspects: [include: scale-up, include: scale-up]", 2, "aspect scale-up is defined twice"},
		"an unknown name": {nil, "aspects: [include: up]", 2, "no shipped scenario is called up"},
		"no file":         {nil, "aspects: [include: down.yaml]", 2, "there is no file down.yaml"},
		"the short form":  {[]string{"deadline: 6m", "load: false"}, "aspects: [" + own + "]", 2, "has the key load"},
		"nothing judged":  {nil, "aspects: [{include: scale-up, judged: false}]", 2, "at least one aspect"},
	} {
		t.Run(name, func(t *testing.T) {
			repository(t, map[string]string{})
			copyShipped(t, "scale-up", "up.yaml", c.up...)
			if err := os.WriteFile("whole.yaml", []byte("apiVersion: scenario/v1\n"+c.whole), 0o600); err != nil {
				t.Fatal(err)
			}
			answers(t, "show whole.yaml", c.code, c.want)
		})
	}
}

func TestAnOwnScenarioKeepsTheNameOfAPart(t *testing.T) {
	repository(t, map[string]string{"qa/up.yaml": "scale-up", "scale-down/scenario.yaml": "another-id"})
	answers(t, "show scale-up", 0, "scale-up: Small")
	answers(t, "show scale-down", 0, "another-id: Small")
	listed, err := List()
	if err != nil {
		t.Fatal(err)
	}
	parts := slices.DeleteFunc(listed, func(l Listed) bool { return l.PartOf == "" })
	if len(parts) != len(catalog.Parts())-2 {
		t.Errorf("the listed parts are %v", parts)
	}
}

func TestTheHelpOfRunHasEachFlagOnce(t *testing.T) {
	t.Parallel()
	_, help, _ := scenario(t, fakecluster.Setup{}, "run", "--help")
	(&common{}).runCommand().Flags().VisitAll(func(f *pflag.Flag) {
		n := strings.Count(help, "\n      --"+f.Name+" ") + strings.Count(help, "\n  -"+f.Shorthand+", --"+f.Name+" ")
		if n != 1 && !f.Hidden {
			t.Errorf("--%s is shown %d times: see runFlagGroups", f.Name, n)
		}
	})
}
