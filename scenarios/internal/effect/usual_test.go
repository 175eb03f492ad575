package effect

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// written is one output of a model program.
type written struct {
	topic    string
	checksum uint32
}

// several is the evidence of a program that writes these outputs for its inputs, one input after the other. It is
// killed after its commit of each input of crashes. An input of repeated is delivered again after a crash.
func several(t *testing.T, want Want, outputs [][]written, crashes, repeated []int) *Evidence {
	t.Helper()
	var steps []string
	for id, ofInput := range outputs {
		fetch := fmt.Sprintf("fetch a %d %d", id, id)
		steps = append(steps, "in 1", fetch)
		if slices.Contains(repeated, id) {
			steps = append(steps, "crash a", "assign a", fetch)
		}
		for range ofInput {
			steps = append(steps, fmt.Sprint("out a ", id))
		}
		steps = append(steps, fmt.Sprint("commit a ", id+1))
		if slices.Contains(crashes, id) {
			steps = append(steps, "crash a", "assign a")
		}
	}
	e := story(t, AtLeastOnce, strings.Join(steps, "; "))
	for o, w := range slices.Concat(outputs...) {
		e.Outputs[o].Topic, e.Outputs[o].Checksum = w.topic, w.checksum
	}
	for i := range e.Inputs {
		e.Inputs[i].Want = want
	}
	for i := range e.Faults {
		e.Faults[i].Recovered = e.Faults[i].End
	}
	return e
}

// The rule: no pass while some inputs have fewer outputs than the others and nothing says that they may. It does not
// matter how many they are, how far from a fault, or whether a duplicate has filled their count up.
func TestNoPassWhileSomeInputsHaveFewerOutputsThanOthers(t *testing.T) {
	const inputs = 40
	shapes := [][]written{
		{{"a", 1}, {"b", 1}}, {{"a", 1}, {"a", 2}}, {{"a", 1}, {"b", 2}, {"c", 3}}, {{"a", 1}, {"a", 2}, {"b", 3}},
	}
	for seed := range uint64(400) {
		random := rand.New(rand.NewPCG(seed, 0))
		shape := shapes[random.IntN(len(shapes))]
		some := func(most int) []int { return random.Perm(inputs)[:random.IntN(most+1)] }
		crashes, repeated, short := some(3), some(5), some([]int{0, 1, 3, 30}[random.IntN(4)])
		outputs := make([][]written, inputs)
		for id := range outputs {
			outputs[id] = slices.Clone(shape)
			if slices.Contains(short, id) {
				lost := random.IntN(len(shape))
				outputs[id] = slices.Delete(outputs[id], lost, lost+1)
			}
			if slices.Contains(repeated, id) {
				outputs[id] = append(outputs[id], outputs[id][0])
			}
		}
		n := len(shape)
		for want, mayVary := range map[Want]bool{
			One: false, AtMostOne: false, {n, n}: false, {1, n}: true, AtLeastOne: true,
		} {
			v := mustJudge(t, several(t, want, outputs, crashes, repeated))
			passes := len(v.Violations) == 0 && v.Doubt == ""
			if passes != (mayVary || len(short) == 0) {
				t.Fatalf("seed %d: %v for %v, of which %v lack one: %s", seed, shape, want, short, v.Summary())
			}
		}
	}
}

func TestEqualOutputsAreDuplicatesUnlessMostInputsHaveThem(t *testing.T) {
	for twice, passes := range map[int]bool{0: true, 1: true, 4: true, 6: false, 9: false, 10: true} {
		outputs := make([][]written, 10)
		for id := range outputs {
			outputs[id] = []written{{"a", 1}}
			if id < twice {
				outputs[id] = append(outputs[id], written{"a", 1})
			}
		}
		v := mustJudge(t, several(t, One, outputs, nil, nil))
		if (v.Doubt == "") != passes || !passes && !strings.Contains(v.Doubt, "--fan-out 1..2") {
			t.Errorf("%d of 10 inputs have their output twice: %s", twice, v.Summary())
		}
	}
}

// A repetition may write another time, or choose another topic.
func TestARepeatedInputIsNoMeasureForTheOthers(t *testing.T) {
	outputs := [][]written{{{"a", 1}}, {{"a", 1}, {"b", 2}}, {{"b", 1}}}
	if v := mustJudge(t, several(t, One, outputs, nil, []int{1})); v.Doubt != "" {
		t.Error(v.Doubt)
	}
}
