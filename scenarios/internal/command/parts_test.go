package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

func TestEveryCommandTakesAPartForItsAspect(t *testing.T) {
	repository(t, map[string]string{})
	for _, name := range []string{"scale-up", "scale-down", "reliable-topic-move"} {
		_, byName, _ := scenario(t, fakecluster.Setup{}, "plan", name)
		_, byFlag, _ := scenario(t, fakecluster.Setup{}, "plan", "broker-scaling", "--aspect", name)
		if byName == "" || byName != byFlag {
			t.Errorf("the plan of %s:\n%s\nwith --aspect:\n%s", name, byName, byFlag)
		}
		answers(t, "list", 0, "broker-scaling runs them all", name)
		answers(t, "show "+name, 0, name+": ", "One aspect of broker-scaling", "aspect "+name+":")
		answers(t, "lint "+name, 0, "1 scenario is fine")
		answers(t, "__complete run "+name[:3], 0, name)
		answers(t, "__complete run "+name+" --param to", 0, "topics=")
		answers(t, "run "+name+"x", 2, "did you mean "+name+"?")
		answers(t, "run "+name+" --aspect other", 2, "is itself one aspect of broker-scaling")
		shown, err := Show(name)
		if err != nil {
			t.Fatal(err)
		}
		ofOtherAspect := func(c ShownCheck) bool { return c.Aspect != name }
		if len(shown.Criteria) == 0 || slices.ContainsFunc(shown.Criteria, ofOtherAspect) {
			t.Errorf("%s shows the criteria %v", name, shown.Criteria)
		}
	}
	if _, out, _ := scenario(t, fakecluster.Setup{}, "matrix"); strings.Count(out, "run broker-scaling --setup process") != 1 {
		t.Errorf("the matrix does not run broker-scaling exactly once on processes:\n%s", out)
	}
}

func TestAPartIsRunAsItsScenarioWithOneAspect(t *testing.T) {
	t.Parallel()
	r, _ := ran(t, fakecluster.Setup{}, "scale-up", "--until", "cluster")
	if r.Scenario != "broker-scaling" || !slices.Equal(r.Aspects, []string{"scale-up"}) {
		t.Errorf("the run is of %s %v", r.Scenario, r.Aspects)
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
