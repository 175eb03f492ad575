package health

import (
	"maps"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestGroupsAreJudgedByTheirMetrics(t *testing.T) {
	used := func(limit string, used, most float64) map[string]float64 {
		return map[string]float64{groupLimitMetric("used", limit): used, groupLimitMetric("max", limit): most}
	}
	waiting := func(cause string) map[string]float64 {
		return map[string]float64{
			`ister_share_dead_letters_waiting_records{cause="` + cause + `",group="a \"b\"",topic="dead-letters"}`: 3,
		}
	}
	for name, c := range map[string]struct {
		metrics      map[string]float64
		status       Status
		code, remedy string
	}{
		"room":         {metrics: used("stored_bytes", 79, 100), status: Healthy},
		"not measured": {metrics: used("stored_bytes", 0, 0), status: Healthy},
		"small group":  {metrics: used("members", 3, 3), status: Healthy},
		"near": {used("stored_bytes", 80, 100), Degraded, "GROUP_LIMIT_NEAR",
			"`config set group.coordinator.state.max.bytes=160`"},
		"reached":  {used("members", 1000, 1000), Unhealthy, "GROUP_LIMIT_REACHED", "`config set group.max.size=2000`"},
		"settings": {used("configured_groups", 9, 10), Degraded, "GROUP_LIMIT_NEAR", "--delete-config"},
		"standby": {waiting("standby"), Unhealthy, "DEAD_LETTERS_WAITING",
			"`groups alter 'a \"b\"' --config errors.deadletterqueue.topic.name=dead-letters-2`"},
		"a cause of a later build": {waiting("other"), Unhealthy, "DEAD_LETTERS_WAITING", "bring back"},
		"small topic": {map[string]float64{`ister_share_dead_letter_needed_bytes{topic="dead-letters"}`: 2e6}, Degraded,
			"DEAD_LETTER_TOPIC_SMALL", "`topics alter /default/dead-letters --config max.message.bytes=2000000`"},
		"incomplete": {map[string]float64{`ister_share_dead_letters_total{content="without_record"}`: 1}, Healthy,
			"DEAD_LETTERS_INCOMPLETE", "__dlq.errors.omitted"},
	} {
		metrics := used("members", 0, 10_000)
		maps.Copy(metrics, c.metrics)
		j := &judge{facts: Facts{
			Nodes:  []Node{{ID: 1}, {ID: 2, Metrics: metrics}},
			Topics: []*adminv1.Topic{{Name: "/default/dead-letters", KafkaName: "dead-letters"}},
		}}
		j.groups()
		found := j.report.Findings
		if !j.hasGroupMetrics() || statusOf(found) != c.status || len(found) != min(len(c.code), 1) ||
			len(found) > 0 && (found[0].Code != c.code || !strings.Contains(found[0].Remedy, c.remedy)) {
			t.Errorf("%s: got %+v, want %s, %q with %s", name, found, c.status, c.code, c.remedy)
		}
	}
}
