package telemetry

import "github.com/ister-mq/ister/broker/internal/admission"

// resources are the values of the label that says what a node is short of.
var resources = []string{string(admission.CPU), string(admission.Disk), string(admission.Replication)}

// SetSaturation replaces what the metrics say of saturation. One goroutine calls it.
func (m *Metrics) SetSaturation(r admission.Report) {
	for _, by := range resources {
		value := 0.0
		if by == string(r.By) {
			value = 1
		}
		m.saturated.WithLabelValues(by).Set(value)
	}
	// The new series are set before the old series are deleted, so that a scrape never finds the metric empty.
	users := map[[2]string]bool{}
	for _, u := range r.Users {
		labels := [2]string{label(u.Principal), label(u.ID)}
		users[labels] = true
		m.heaviest.WithLabelValues(labels[:]...).Set(float64(u.BytesPerSecond))
	}
	for labels := range m.heaviestLabels {
		if !users[labels] {
			m.heaviest.DeleteLabelValues(labels[:]...)
		}
	}
	m.heaviestLabels = users
}
