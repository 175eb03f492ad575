package spec

import (
	"maps"
	"strings"
	"testing"
)

const sideBySide = `apiVersion: scenario/v1
id: sample
title: A sample
description: Steps side by side.
risk: additive
setups: [process]
cluster: {brokers: 3}
setup:
  - {id: first, use: look.at}
aspects:
  - id: one
    title: One
    steps:
      - id: host
        use: thing.make
        with: {name: h}
        meanwhile:
          - {id: pick, use: look.at}
          - {id: hit, use: thing.make, with: {name: "${pick.names[0]}"}, meanwhile: [{id: deep, use: look.at}]}
          - {id: back, use: thing.make, with: {name: b}}
      - {id: after, use: thing.make, with: {name: "${deep.names[0]}", after: hit}}
    criteria:
      - {id: late, title: late, metric: back.overlap_ms + host.ratio, op: ">=", value: 0}
`

func TestMeanwhileGuardsTheFirstStepThatChangesSomething(t *testing.T) {
	s, err := Parse(File, []byte(sideBySide), verbs)
	if err != nil {
		t.Fatal(err)
	}
	var steps, guards []string
	for _, step := range Flatten(s.Aspects[0].Steps) {
		steps = append(steps, step.ID+"/"+step.During+"/"+s.Outer(step.ID))
	}
	for _, g := range s.Aspects[0].Guards {
		guards = append(guards, g.ID+g.Op+g.Value.String())
	}
	want := "host//host pick/host/host hit/host/host deep/hit/host back/host/host after//after"
	if got := strings.Join(steps, " "); got != want {
		t.Errorf("steps %s, expected %s", got, want)
	}
	if got := strings.Join(guards, " "); got != "hit_overlaps>0 deep_overlaps>0" {
		t.Errorf("guards %s", got)
	}
	if _, leaked := verbs["thing.make"].Outputs.Field(OverlapOutput); leaked {
		t.Error("the verb itself has got the output of one step")
	}
}

func TestAStepIsAsRiskyAsWhatRunsBesideIt(t *testing.T) {
	of := func(risk Risk, beside ...*Step) *Step { return &Step{Verb: Signature{Risk: risk}, Meanwhile: beside} }
	if got := of(ReadOnly, of(Additive, of(Destructive)), of(Disruptive)).Risk(); got != Destructive {
		t.Errorf("risk %s", got)
	}
}

func TestMistakesInMeanwhile(t *testing.T) {
	known := maps.Clone(verbs)
	known["set.up"] = Signature{Name: "set.up", Alone: true}
	for _, c := range []struct{ old, new, want string }{
		{"${pick.names[0]}", "${host.names[0]}", "step host still runs here"},
		{"{name: b}", `{name: "${pick.overlap_ms}"}`, "pick has no member overlap_ms"},
		{"[{id: deep, use: look.at}]", "[]", "meanwhile needs at least one step"},
		{"[{id: deep, use: look.at}]", "{id: deep, use: look.at}", "want a list, got a mapping"},
		{"id: deep, use: look.at", "id: deep, use: set.up", "set.up cannot run beside another step"},
		{"id: back", "id: host", "step id host is used twice"},
		{"id: late", "id: hit_overlaps", "check id hit_overlaps is used twice"},
		{"first, use: look.at", "first, use: look.at, meanwhile: [{id: x, use: look.at}]", "not allowed in setup"},
		{"        meanwhile:", "        parallel:", "list them under `meanwhile`"},
	} {
		_, err := Parse(File, []byte(strings.Replace(sideBySide, c.old, c.new, 1)), known)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, expected %q", c.new, err, c.want)
		}
	}
}
