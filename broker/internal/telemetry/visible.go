package telemetry

import (
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// resourceLabels are the labels whose values are the names of resources.
var resourceLabels = map[string]access.ResourceType{"topic": access.Topic, "group": access.Group}

// HandlerFor is Handler without the series of the topics and groups that a caller does not see.
func (m *Metrics) HandlerFor(sees func(access.Resource) bool) http.Handler {
	isHidden := func(l *dto.LabelPair) bool {
		kind, isResource := resourceLabels[l.GetName()]
		return isResource && !sees(access.Resource{Type: kind, Name: text.Decode(l.GetValue())})
	}
	return m.handlerOf(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := m.registry.Gather()
		for _, family := range families {
			family.Metric = slices.DeleteFunc(family.Metric, func(series *dto.Metric) bool {
				return slices.ContainsFunc(series.GetLabel(), isHidden)
			})
		}
		// The encoder refuses a family without series.
		return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 }), err
	}))
}
