package run

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// spareOutputs keeps a load that names no topics away from those that the file's transactions write to. They would
// otherwise consume their own output.
func (e *engine) spareOutputs(_ context.Context, s *observed) {
	if s.Use != loads.starter || len(topicsIn(s.with["topics"])) > 0 || s.with["in_kafka"] == true {
		return
	}
	var outputs []string
	for _, step := range e.options.Scenario.AllSteps() {
		if step.Use == "transactions.start" {
			into, _ := step.With["into"].Eval(e.known()) // Without a value yet, it names a topic of a later step.
			outputs = append(outputs, topicsIn(into)...)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	inputs := xslices.Filter(e.workloads.topics, func(topic string) bool { return !slices.Contains(outputs, topic) })
	if len(inputs) > 0 && len(inputs) < len(e.workloads.topics) {
		s.with["topics"] = spec.ToValue(inputs)
	}
}
