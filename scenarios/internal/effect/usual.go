package effect

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

// A program may write several outputs for each input although the test expects one, as with `--output invoices,audit`.
// The second output then looks like a duplicate, and an input that has lost one looks complete. But only a fault
// causes duplicates. So the inputs that no fault can have repeated show how many outputs there are, and an input with
// fewer may have lost one, wherever it is.

const nameTheOutputs = "give --output once for each topic that must have one, or --fan-out"

// witnessesMin is how many inputs it takes to tell that none has fewer of something. A few may agree by chance.
const witnessesMin = 10

// measure is one way to count the outputs of an input.
type measure struct {
	noun string
	// kindOf is the same for the outputs that count once. It is nil if each counts.
	kindOf func(*Output) outputKind
}

type outputKind struct {
	topic    string
	checksum uint32
}

// A duplicate fills the plain count up, and one with another timestamp also that of the distinct outputs.
var measures = []measure{
	{"output topic", func(o *Output) outputKind { return outputKind{topic: o.Topic} }},
	{"distinct output", func(o *Output) outputKind { return outputKind{o.Topic, o.Checksum} }},
	{"output", nil},
}

func (j *judge) measured(m measure, input int32) int {
	outputs := j.outputsOf(input)
	if m.kindOf == nil || len(outputs) == 1 {
		return len(outputs)
	}
	kinds := map[outputKind]bool{}
	for _, o := range outputs {
		kinds[m.kindOf(&j.Outputs[o])] = true
	}
	return len(kinds)
}

// mayBeRepeated reports that a fault can have made the program write an input's outputs again.
func (j *judge) mayBeRepeated(input int32) bool {
	return len(j.deliveriesOf(j.Inputs[input].Position)) > 1 || len(j.exposed(input, classes...)) > 0
}

// doubtShortfalls doubts a pass while some inputs have fewer outputs than others of which the test wants the same.
func (j *judge) doubtShortfalls() {
	processed := map[Want][]int32{}
	for i := range int32(len(j.Inputs)) {
		in := &j.Inputs[i]
		if len(j.outputsOf(i)) > 0 && in.Want.Max != Unbounded && in.Waiver == "" && !j.parked[in.ID] {
			processed[in.Want] = append(processed[in.Want], i)
		}
	}
	byBounds := func(a, b Want) int { return cmp.Or(a.Max-b.Max, a.Min-b.Min) }
	for _, want := range slices.SortedFunc(maps.Keys(processed), byBounds) {
		if want.Max == 1 && j.v.unexplained == 0 { // Faults explain all outputs but the first.
			continue
		}
		once := slices.DeleteFunc(slices.Clone(processed[want]), j.mayBeRepeated)
		for _, m := range measures {
			j.doubtFewer(processed[want], m, j.due(once, m, want))
		}
	}
}

// due is what every input must have by a measure, going by those that were processed once. It is 0 if they do not tell.
func (j *judge) due(once []int32, m measure, want Want) int {
	frequency := map[int]int{}
	for _, i := range once {
		frequency[j.measured(m, i)]++
	}
	counts := slices.Sorted(maps.Keys(frequency))
	shown := 0
	for _, n := range counts {
		// A client's retry may write an output again without a fault, so equal outputs count only if that is usual.
		if m.kindOf != nil || frequency[n] >= frequency[shown] {
			shown = n
		}
	}
	switch {
	case shown > want.Max:
		return shown
	case want.Min == want.Max && len(once) >= witnessesMin: // The test knows their number, but not what they are.
		return counts[0]
	}
	return 0
}

// doubtFewer names the first input that has less than is due.
func (j *judge) doubtFewer(inputs []int32, m measure, due int) {
	fewer := slices.DeleteFunc(slices.Clone(inputs), func(i int32) bool { return j.measured(m, i) >= due })
	if len(fewer) == 0 {
		return
	}
	first := &j.Inputs[fewer[0]]
	j.doubt("%s may have lost an output: id %s has %s, where others have %d without any fault. To judge that, %s %d "+
		"with --output-part. If the number may vary, give --fan-out %d..%d", plural.Count(len(fewer), "input"), quote(first.ID),
		plural.Count(j.measured(m, fewer[0]), m.noun), due, nameTheOutputs, max(due, first.Want.Max), min(first.Want.Min, 1),
		max(due, first.Want.Max))
}
