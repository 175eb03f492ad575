package telemetry

import "github.com/ister-mq/ister/broker/internal/clientload"

// SetClientLoad takes the node's load and the use of each resource. What is unknown has no series. One goroutine at a
// time calls it.
func (m *Metrics) SetClientLoad(figure clientload.Figure, uses map[clientload.Resource]float64) {
	if figure.IsKnown() {
		m.clientLoad.WithLabelValues().Set(figure.Ratio)
	} else {
		m.clientLoad.Reset()
	}
	for _, resource := range clientload.Resources {
		if use, isKnown := uses[resource]; isKnown {
			m.clientResources.WithLabelValues(string(resource)).Set(use)
		} else {
			m.clientResources.DeleteLabelValues(string(resource))
		}
	}
	for _, reason := range clientload.Reasons {
		value := 0.0
		if reason == figure.Unknown {
			value = 1
		}
		m.clientLoadUnknown.WithLabelValues(string(reason)).Set(value)
	}
}

func labelValues[Name ~string](names []Name) (values []string) {
	for _, name := range names {
		values = append(values, string(name))
	}
	return values
}
