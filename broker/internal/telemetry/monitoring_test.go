package telemetry_test

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// The dashboard and the alert rules are made from the table of metrics, so that no panel asks for one that is gone.
// Rewrite them with go test ./broker/internal/telemetry -run TestMonitoring -rewrite.
const (
	dashboardFile = "../../../docs/operate/monitoring/grafana-dashboard.json"
	alertsFile    = "../../../docs/operate/monitoring/prometheus-alerts.yaml"
)

type object = map[string]any

func TestMonitoringFollowsTheTable(t *testing.T) {
	raw, err := json.MarshalIndent(dashboard(), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	holdTo(t, dashboardFile, string(raw)+"\n")
	rules, err := yaml.Marshal(object{"groups": []object{{"name": "ister", "rules": alerts()}}})
	if err != nil {
		t.Fatal(err)
	}
	holdTo(t, alertsFile, "# Made from the table of metrics; see ../monitoring.md.\n"+string(rules))
	known := map[string]bool{}
	for _, m := range telemetry.Table {
		known[m.Name] = true
	}
	for _, rule := range alerts() {
		names := regexp.MustCompile(`ister_[a-z_]+`).FindAllString(rule["expr"].(string), -1)
		for _, name := range names {
			if !known[name] {
				t.Errorf("%s asks for %s, which is no metric", rule["alert"], name)
			}
		}
		if len(names) == 0 {
			t.Errorf("%s asks for nothing", rule["alert"])
		}
	}
}

func TestMonitoringReferenceHasEveryMetric(t *testing.T) {
	page := "# Metrics\n\nEvery broker serves these at `/metrics`; see [monitoring](../operate/monitoring.md).\n" +
		"This page is made by `go test ./broker/internal/telemetry -run TestMonitoring -rewrite`.\n\n" +
		"| Metric | Kind | Label | Meaning |\n|---|---|---|---|\n"
	for _, m := range telemetry.Table {
		label := m.Label
		if len(m.Values) > 0 {
			label += ": " + strings.Join(m.Values, ", ")
		}
		page += fmt.Sprintf("| `%s` | %s | %s | %s |\n", m.Name, m.Kind, label, m.Help)
	}
	holdTo(t, "../../../docs/reference/metrics.md", page)
}

func holdTo(t *testing.T, path, got string) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil || got != string(want) {
		t.Errorf("%s does not follow the table of metrics (%v): run with -rewrite", path, err)
	}
}

// dashboard has a row for each area, and a panel for each metric.
func dashboard() object {
	panels, area, y := []object{}, "", 0
	for i, m := range telemetry.Table {
		if one := strings.Split(m.Name, "_")[1]; one != area {
			area = one
			panels = append(panels, object{"type": "row", "id": 1000 + i, "title": strings.ToUpper(area[:1]) + area[1:], "gridPos": object{"h": 1, "w": 24, "x": 0, "y": y}})
			y++
		}
		panels = append(panels, object{
			"type": "timeseries", "id": i + 1, "title": strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(m.Name, "ister_"), "_total"), "_", " "), "description": m.Help,
			"datasource": object{"type": "prometheus", "uid": "${source}"}, "gridPos": object{"h": 7, "w": 8, "x": i % 3 * 8, "y": y},
			"fieldConfig": object{"defaults": object{"unit": unit(m)}}, "targets": targets(m),
		})
		if i%3 == 2 {
			y += 7
		}
	}
	return object{
		"title": "Ister", "uid": "ister", "schemaVersion": 39, "time": object{"from": "now-1h", "to": "now"}, "refresh": "10s", "panels": panels,
		"templating": object{"list": []object{{"name": "source", "type": "datasource", "query": "prometheus"}}},
	}
}

func unit(m telemetry.Metric) string {
	switch {
	case m.Unit == "bytes" && m.Kind == telemetry.Counter:
		return "Bps"
	case m.Unit == "bytes":
		return "bytes"
	case m.Unit == "seconds":
		return "s"
	}
	return "short"
}

// targets are the queries of a panel: rates of counters, two quantiles of distributions, and gauges as they are.
func targets(m telemetry.Metric) []object {
	by, legend := "instance", "{{instance}}"
	if m.Label != "" {
		by, legend = "instance, "+m.Label, "{{instance}} {{"+m.Label+"}}"
	}
	switch m.Kind {
	case telemetry.Counter:
		return []object{{"refId": "A", "expr": fmt.Sprintf("sum by (%s) (rate(%s[1m]))", by, m.Name), "legendFormat": legend}}
	case telemetry.Histogram:
		var out []object
		for i, q := range []string{"0.5", "0.99"} {
			out = append(out, object{"refId": string(rune('A' + i)), "expr": fmt.Sprintf("histogram_quantile(%s, sum by (instance, le) (rate(%s_bucket[1m])))", q, m.Name), "legendFormat": legend + " p" + strings.TrimPrefix(q, "0.")})
		}
		return out
	}
	return []object{{"refId": "A", "expr": m.Name, "legendFormat": legend}}
}

// alerts are what a person has to act on.
func alerts() []object {
	rule := func(name, severity, expr, lasts, summary string) object {
		return object{"alert": name, "expr": expr, "for": lasts, "labels": object{"severity": severity}, "annotations": object{"summary": summary, "description": "Run `ister admin cluster health`: it names the cause and what to do."}}
	}
	return []object{
		rule("IsterBrokerNotReady", "critical", "ister_node_ready == 0", "2m", "Broker {{ $labels.instance }} does not serve."),
		rule("IsterNoController", "critical", "sum(ister_node_is_controller) < 1", "1m", "No broker is the controller: nothing can be changed."),
		rule("IsterWritesRefused", "critical", "ister_replica_under_min_isr_count > 0", "1m", "{{ $value }} partitions on {{ $labels.instance }} refuse writes with acks=all: too few copies are in sync."),
		rule("IsterCopiesOffline", "critical", `ister_replica_count{role="offline"} > 0`, "1m", "{{ $value }} copies on {{ $labels.instance }} are out of use."),
		rule("IsterCopiesBehind", "warning", "ister_replica_under_replicated_count > 0", "10m", "{{ $value }} partitions on {{ $labels.instance }} have had a copy that is behind for ten minutes."),
		rule("IsterDiskFaults", "critical", "increase(ister_replica_faults_total[10m]) > 0", "0m", "The disk of {{ $labels.instance }} failed."),
		rule("IsterDiskLow", "warning", "ister_disk_free_bytes / ister_disk_capacity_bytes < 0.1", "5m", "The disk of {{ $labels.instance }} is nearly full."),
		rule("IsterCertificateEnds", "warning", "ister_certificate_remaining_seconds < 7 * 86400", "1h", "The {{ $labels.of }} certificate of {{ $labels.instance }} ends within a week."),
		rule("IsterTransactionHangs", "warning", "ister_transaction_oldest_seconds > 900", "5m", "A transaction on {{ $labels.instance }} has been open for more than 15 minutes; readers wait for it."),
	}
}
