package effect

import (
	"cmp"
	"fmt"
	"slices"
)

// keyOrder is what one output topic holds of one input key so far.
type keyOrder struct {
	// The input with the highest offset, and its first output. source is nil before the key's first output.
	source *partition
	offset int64
	newest int32

	partition int32 // of its outputs
	spread    bool  // its outputs are in several partitions, between which there is no order
}

// order reports each input whose first output comes after that of a later input with the same key. Only first
// outputs count, since a replay repeats earlier ones. keyOf says where each input's key first occurs.
func (j *judge) order(keyOf []int32) {
	keyCount := int32(0) // Keys are numbered densely, so that their state stays in the processor's cache.
	for i, first := range keyOf {
		if int(first) == i {
			keyOf[i], keyCount = keyCount, keyCount+1
		} else {
			keyOf[i] = keyOf[first]
		}
	}
	reported := make([]bool, len(j.Inputs))
	compared := 0
	for topic := range int32(len(j.outputTopics)) {
		compared += j.orderIn(topic, keyOf, make([]keyOrder, keyCount), reported)
	}
	if compared == 0 {
		j.doubt("no two inputs with outputs have the same key, so their order was not tested")
	}
	slices.SortFunc(j.found[Reordered], func(a, b Violation) int { return cmp.Compare(a.input, b.input) })
}

// orderIn checks one output topic, and returns how many pairs of outputs it compared.
func (j *judge) orderIn(topic int32, keyOf []int32, keys []keyOrder, reported []bool) (compared int) {
	seen := make([]bool, len(j.Inputs))
	type overtaking struct{ late, early int32 }
	var overtakings []overtaking
	anySpread := false
	for o, i := range j.inputOf {
		if i == none || j.outputs[o].topic != topic {
			continue
		}
		in, out, key := &j.inputs[i], &j.outputs[o], &keys[keyOf[i]]
		if !in.hasKey || in.offset < 0 || in.isForbidden() {
			continue
		}
		if key.source == nil {
			key.partition = out.partition
		}
		if key.partition != out.partition && !key.spread {
			key.spread, anySpread = true, true
			j.doubt("the outputs of key %s are in several partitions of %s, between which there is no order: "+
				"give each output its input's key", quote(j.Inputs[i].Key), j.outputTopics[topic])
		}
		if seen[i] {
			continue
		}
		seen[i] = true
		// Inputs have an order only within a partition; a key moves when its topic gets more partitions.
		if key.source == j.sourceOf[i] {
			compared++
			if in.offset < key.offset {
				overtakings = append(overtakings, overtaking{int32(o), key.newest})
				continue
			}
		}
		key.source, key.offset, key.newest = j.sourceOf[i], in.offset, int32(o)
	}
	if anySpread && !j.Settled {
		return compared // what looks like a first output may repeat one in a partition that is not yet read
	}
	for _, pair := range overtakings {
		if i := j.inputOf[pair.late]; !keys[keyOf[i]].spread && !reported[i] && !j.rejected(i) {
			reported[i] = true
			j.reordered(pair.late, pair.early)
		}
	}
	return compared
}

func (j *judge) reordered(late, early int32) {
	i := j.inputOf[late]
	in := &j.Inputs[i]
	x := Violation{
		Kind: Reordered, ID: in.ID, At: j.writtenAt(late), input: i, output: early,
		Message: fmt.Sprintf("id %s of key %s has its output (%s) after that of the later id %s (%s)", quote(in.ID),
			quote(in.Key), j.Outputs[late].Position, quote(j.Outputs[early].ID), j.Outputs[early].Position),
	}
	j.blameReordering(&x)
	j.report(x)
}
