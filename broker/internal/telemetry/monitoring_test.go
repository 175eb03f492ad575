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
	"github.com/ister-mq/ister/internal/leaf/room"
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
			// Prometheus scrapes once a minute by default, and Grafana assumes 15 s. This makes $__rate_interval 4m.
			"interval": "1m",
		})
		if i%3 == 2 {
			y += 7
		}
	}
	return object{
		"title": "Ister", "uid": "ister", "schemaVersion": 39, "time": object{"from": "now-1h", "to": "now"}, "refresh": "10s", "panels": panels,
		"templating": object{"list": []object{
			{"name": "source", "type": "datasource", "query": "prometheus"}, choice("namespace"), choice("job"),
		}},
	}
}

// choice is a variable of the dashboard that picks clusters by a label of their targets.
func choice(label string) object {
	return object{
		"name": label, "type": "query", "query": "label_values(ister_node_ready, " + label + ")", "refresh": 2,
		"datasource": object{"type": "prometheus", "uid": "${source}"},
		"multi":      true, "includeAll": true, "allValue": ".*", "current": object{"text": "All", "value": "$__all"},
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
	const chosen, broker = `{namespace=~"$namespace",job=~"$job"}`, cluster + ", instance"
	by, legend := broker, "{{instance}}"
	if m.Label != "" {
		by, legend = broker+", "+m.Label, "{{instance}} {{"+strings.ReplaceAll(m.Label, ", ", "}} {{")+"}}"
	}
	switch m.Kind {
	case telemetry.Counter:
		expr := fmt.Sprintf("sum by (%s) (rate(%s%s[$__rate_interval]))", by, m.Name, chosen)
		return []object{{"refId": "A", "expr": expr, "legendFormat": legend}}
	case telemetry.Histogram:
		var out []object
		for i, q := range []string{"0.5", "0.99"} {
			expr := fmt.Sprintf("histogram_quantile(%s, sum by (%s, le) (rate(%s_bucket%s[$__rate_interval])))",
				q, broker, m.Name, chosen)
			name := legend + " p" + map[string]string{"0.5": "50", "0.99": "99"}[q]
			out = append(out, object{"refId": string(rune('A' + i)), "expr": expr, "legendFormat": name})
		}
		return out
	}
	return []object{{"refId": "A", "expr": m.Name + chosen, "legendFormat": legend}}
}

// cluster are the labels by which the targets of one cluster usually differ from those of another.
const cluster = "cluster, namespace, job, service"

// alerts are what a person has to act on. testdata/alerts.yaml has promtool judge them.
func alerts() []object {
	forEachCluster := strings.NewReplacer("CLUSTER", cluster, "\n\t\t", " ").Replace
	// A broker that is dead has no metrics. Its target is known by those that it had, or else by the name of its job.
	const named = `up{job=~"(.*[^a-z])?ister([^a-z].*)?"}`
	brokerDown := `(up{job!=""} == 0 and on (CLUSTER, instance) last_over_time(ister_node_ready[1d]))
		or ` + named + ` == 0`
	// On Kubernetes the targets go with the pods.
	clusterDown := `((group by (CLUSTER) (last_over_time(ister_node_ready[1d])) or group by (CLUSTER) (` + named + `))
		unless on (CLUSTER) ister_node_ready) or on () absent(ister_node_ready)`
	// The cluster's id also tells clusters apart whose targets have the same labels. Older brokers do not report it.
	noController := `max by (CLUSTER, cluster_id) (ister_cluster_has_controller) < 1
		or (sum by (CLUSTER) (ister_node_is_controller) < 1 unless on (CLUSTER) ister_cluster_has_controller)`
	const which = "{{ $labels.job }} {{ $labels.namespace }} {{ $labels.cluster }} {{ $labels.cluster_id }}"
	rule := func(name, severity, expr, lasts, summary string) object {
		return object{"alert": name, "expr": expr, "for": lasts, "labels": object{"severity": severity}, "annotations": object{"summary": summary, "description": "Run `ister admin cluster health`: it names the cause and what to do."}}
	}
	return []object{
		rule("IsterBrokerNotReady", "critical", "ister_node_ready == 0", "2m", "Broker {{ $labels.instance }} does not serve."),
		rule("IsterBrokerDown", "critical", forEachCluster(brokerDown), "2m", "Broker {{ $labels.instance }} does not answer."),
		rule("IsterClusterDown", "critical", forEachCluster(clusterDown), "2m", "No broker answers. "+which),
		rule("IsterNoController", "critical", forEachCluster(noController), "1m",
			"No broker is the controller: nothing can be changed. "+which),
		rule("IsterMetadataForked", "critical", "ister_node_metadata_forked > 0 or ister_node_metadata_disputed > 0",
			"1m", "The metadata of {{ $labels.instance }} differs from that of other brokers."),
		// A fork that a start finds is healed before the first scrape, so the metric need never have been 0.
		rule("IsterMetadataHealed", "warning",
			"ister_node_metadata_healed > 0 unless ister_node_metadata_healed offset 1h > 0", "0m",
			"The metadata of {{ $labels.instance }} had forked. It may keep records that no other broker has."),
		rule("IsterPartitionsOffline", "critical",
			forEachCluster("max by (CLUSTER, cluster_id) (ister_cluster_offline_partition_count) > 0"), "1m",
			"{{ $value }} partitions have no leader: they can be neither read nor written. "+which),
		rule("IsterWritesRefused", "critical", "ister_replica_under_min_isr_count > 0", "1m", "{{ $value }} partitions on {{ $labels.instance }} refuse writes with acks=all: they are below min.insync.replicas."),
		rule("IsterCopiesOffline", "critical", `ister_replica_count{role="offline"} > 0`, "1m", "{{ $value }} replicas on {{ $labels.instance }} are offline."),
		rule("IsterCopiesBehind", "warning", "ister_replica_under_replicated_count > 0", "10m", "{{ $value }} partitions on {{ $labels.instance }} have been under-replicated for ten minutes."),
		rule("IsterDiskFaults", "critical", "increase(ister_replica_faults_total[10m]) > 0", "0m", "The disk of {{ $labels.instance }} failed."),
		rule("IsterDiskLow", "warning", // Brokers of earlier releases report no fill.
			fmt.Sprintf("(ister_disk_fill_ratio or 1 - ister_disk_free_bytes / ister_disk_capacity_bytes) >= %v", room.Low),
			"5m", "The disk of {{ $labels.instance }} is nearly full."),
		rule("IsterCertificateEnds", "warning", "ister_certificate_remaining_seconds < 7 * 86400", "1h", "The {{ $labels.of }} certificate of {{ $labels.instance }} ends within a week."),
		rule("IsterTransactionHangs", "warning", "ister_transaction_oldest_seconds > 900", "5m", "A transaction on {{ $labels.instance }} has been open for more than 15 minutes; readers wait for it."),
		rule("IsterDeadLettersWait", "critical", "ister_share_dead_letters_waiting_records > 0", "5m",
			"{{ $value }} records of share group {{ $labels.group }} cannot be written to {{ $labels.topic }}."),
		rule("IsterGroupLimitNear", "warning",
			`ister_group_limit_used{limit!="transactional_id_bytes"} > 0.8 * ister_group_limit_max`, "15m",
			"Groups on {{ $labels.instance }} use more than four fifths of the limit {{ $labels.limit }}."),
		rule("IsterStandbyBehind", "warning", "ister_standby_lag_seconds > 300", "5m",
			"Standby topic {{ $labels.topic }} on {{ $labels.instance }} is more than five minutes behind its source."),
		rule("IsterRemoteStoreDown", "critical", "ister_remote_store_up == 0", "5m",
			"Requests of {{ $labels.instance }} to the remote store fail: old records cannot be read, and its disk fills."),
		// Every partition has some bytes that wait for a full chunk, so only a share of the disk is a backlog.
		rule("IsterRemoteUploadsBehind", "warning", "ister_remote_pending_bytes > 0.05 * ister_disk_capacity_bytes "+
			"and delta(ister_remote_pending_bytes[15m]) > 0", "15m",
			"{{ $value | humanize1024 }}B on {{ $labels.instance }} are not in the remote store, and the backlog grows."),
		rule("IsterRemoteObjectsDamaged", "critical", "ister_remote_damaged_partition_count > 0", "0m",
			"{{ $value }} partitions on {{ $labels.instance }} have a missing or damaged object in the remote store."),
	}
}
