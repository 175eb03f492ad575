package run

import (
	"context"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// observed is one round of a step, as far as it has come.
type observed struct {
	*spec.Step
	stage string
	with  map[string]any // its inputs; nil if they could not be evaluated

	out        map[string]any // what the verb returned, also with an error
	isDone     bool           // the verb returned without an error
	wasRefused bool           // as its `refused` expects, or for another reason
	err        error          // of the step as a whole, which only leave sees

	// What observers keep from one moment to the next.
	aim         verb.Aim
	endDeletion func(deleted []string) // nil unless the step deletes topics
	deleted     []string               // the topics that it has deleted
}

// observer follows every step. It leaves out the moments that it does not care about.
type observer struct {
	// approach sees the inputs as the file gives them, and may change them. It may hold the step up.
	approach func(*engine, context.Context, *observed)
	// begin sees the inputs with names in place of roles, just before the verb is called.
	begin func(*engine, context.Context, *observed)
	// end sees what the verb has returned, with mu held. Only end is called for the steps that the ending adds.
	end func(*engine, *observed)
	// leave is called when the step has been recorded.
	leave func(*engine, *observed)
}

// observers are all that take account of steps. At each moment they are called in this order. A fault is prolonged
// before anything is read back, and the faults that last see a step before it may end them.
//
// To follow steps for a new purpose, write its methods in a file of its own, and add one line here.
var observers []observer

// An observer runs steps itself to read records back, so a plain initializer would be a cycle.
func init() {
	observers = []observer{
		{approach: (*engine).prolongBefore, end: (*engine).noteStepUnderFaults},
		{approach: (*engine).readBeforeWipe},
		{approach: (*engine).spareOutputs},
		{approach: (*engine).beginTrial, leave: (*engine).oweSends},
		{begin: (*engine).beginDeletion, end: (*engine).notePartialDeletion, leave: (*engine).endDeletion},
		{end: (*engine).noteWorkloads},
		{end: (*engine).noteFault},
		{end: (*engine).noteChange},
	}
}
