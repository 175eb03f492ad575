package effect

import (
	"maps"
	"slices"
	"time"
)

// A program may write several outputs for each input although the test expects one, as with `--output invoices,audit`.
// The second output then looks like a duplicate, and an input that has lost one looks complete. But only a fault
// causes duplicates. So the inputs that no fault can have repeated show how many outputs are usual, in all and in each
// topic, and an input with fewer may have lost one.

const nameTheOutputs = "give --output once for each topic that must have one, or --fan-out"

// mayBeRepeated reports that a fault can have made the program write an input's outputs again.
func (j *judge) mayBeRepeated(input int32) bool {
	return len(j.deliveriesOf(j.Inputs[input].Position)) > 1 || len(j.exposed(input, classes...)) > 0
}

// doubtShortfalls doubts a pass if inputs have fewer outputs than is usual, and only around faults.
func (j *judge) doubtShortfalls() {
	var processed []int32
	several := 0
	for i := range int32(len(j.Inputs)) {
		if n := len(j.outputsOf(i)); n > 0 && j.Inputs[i].Waiver == "" && !j.parked[j.Inputs[i].ID] {
			processed = append(processed, i)
			several += min(1, n-1)
		}
	}
	if 2*several < len(processed) {
		return
	}
	once := slices.DeleteFunc(slices.Clone(processed), j.mayBeRepeated)
	inAll := func(i int32) int { return len(j.outputsOf(i)) }
	if usualOf(once, inAll) < 2 {
		return
	}
	for _, topic := range j.outputTopics {
		inTopic := func(i int32) (n int) {
			for _, o := range j.outputsOf(i) {
				if j.Outputs[o].Topic == topic {
					n++
				}
			}
			return n
		}
		if len(j.outputTopics) > 1 {
			j.doubtFewer(processed, inTopic, usualOf(once, inTopic), " in "+topic)
		}
	}
	if j.v.unexplained > 0 { // Otherwise the test was told how many there are.
		j.doubtFewer(processed, inAll, usualOf(once, inAll), "")
	}
}

// usualOf is the most frequent count among some inputs, and the higher of two that are as frequent.
func usualOf(inputs []int32, count func(int32) int) (usual int) {
	frequency := map[int]int{}
	for _, i := range inputs {
		frequency[count(i)]++
	}
	for _, n := range slices.Sorted(maps.Keys(frequency)) {
		if frequency[n] >= frequency[usual] {
			usual = n
		}
	}
	return usual
}

// doubtFewer names the first input with fewer outputs than usual, unless the count varies without a fault too. That is
// so if the program has gone on from such an input, and has finished a later one of its partition, between two faults.
func (j *judge) doubtFewer(inputs []int32, count func(int32) int, usual int, where string) {
	first, fewer := int32(none), 0
	nextDone := map[Position]time.Time{} // by partition: when a later input had its usual outputs
	for _, i := range slices.Backward(inputs) {
		in := &j.Inputs[i]
		partition := Position{Topic: in.Topic, Partition: in.Partition}
		if count(i) >= usual {
			nextDone[partition] = j.lastOutputAt(i)
			continue
		}
		isNear := func(f Fault) bool {
			return !f.Start.After(orNever(nextDone[partition])) && !orNever(f.Recovered).Before(in.At)
		}
		if !slices.ContainsFunc(j.Faults, isNear) {
			return
		}
		first = i
		fewer++
	}
	if fewer > 0 {
		j.doubt("%s may have lost an output: id %s has %d%s after a fault, where others have %d without any. "+
			"To judge that, %s", plural(fewer, "input"), quote(j.Inputs[first].ID), count(first), where, usual, nameTheOutputs)
	}
}
