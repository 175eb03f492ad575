package telemetry

import (
	"fmt"
	"strings"

	"github.com/ister-mq/ister/broker/internal/clientload"
)

// Kind is how a metric behaves.
type Kind string

// The kinds.
const (
	Counter   Kind = "counter"   // only grows; its name ends in _total
	Gauge     Kind = "gauge"     // goes up and down
	Histogram Kind = "histogram" // distribution over Buckets
)

// Metric is one row of the table.
type Metric struct {
	Name   string
	Kind   Kind
	Unit   string // bytes, seconds, or what is counted
	Label  string // "" for none; every label has the fixed Values, unless it is open. Open ones may be several: "a, b"
	Values []string
	// IsOpen: the label's values are names that people gave. Whoever sets them bounds their
	// number.
	IsOpen  bool
	Buckets []float64 // histograms only, in Unit
	Help    string
}

// latencyBuckets cover 0.25 ms to 10 s.
var latencyBuckets = []float64{.00025, .0005, .001, .002, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

var remoteOperations = []string{"put", "get", "list", "delete"}

// Table lists every metric of a node, by area.
var Table = []Metric{
	{Name: "ister_node_ready", Kind: Gauge, Unit: "boolean", Help: "1 when the node is admitted, caught up, registered and unfenced"},
	{Name: "ister_node_is_controller", Kind: Gauge, Unit: "boolean", Help: "1 on the active controller"},
	{
		Name: "ister_node_metadata_forked", Kind: Gauge, Unit: "boolean",
		Help: "1 while the node does not serve because its metadata differs from that of the majority",
	},
	{
		Name: "ister_node_metadata_disputed", Kind: Gauge, Unit: "boolean",
		Help: "1 while the node sees different metadata among the voters or itself, and none has a majority",
	},
	{
		Name: "ister_node_metadata_healed", Kind: Gauge, Unit: "boolean",
		Help: "1 if the node has replaced forked metadata since its start",
	},
	{Name: "ister_node_metadata_revision", Kind: Gauge, Unit: "revision", Help: "revision of the metadata image this node acts on"},
	{
		Name: "ister_telemetry_faults_total", Kind: Counter, Unit: "faults",
		Help: "times that a metric could not be measured, which is a bug; the log has the first of each source",
	},
	{Name: "ister_cluster_has_controller", Kind: Gauge, Unit: "boolean", Label: "cluster_id", IsOpen: true,
		Help: "1 when this node knows a controller of its cluster; absent while it is in no cluster"},
	{Name: "ister_cluster_elections_total", Kind: Counter, Unit: "elections",
		Help: "elections of a controller that this node has seen begin, hand-overs and failed ones included"},
	{Name: "ister_cluster_offline_partition_count", Kind: Gauge, Unit: "partitions", Label: "cluster_id", IsOpen: true,
		Help: "partitions of the whole cluster that have no leader; only the controller reports it"},
	{Name: "ister_cluster_brokers_wanted", Kind: Gauge, Unit: "brokers", Label: "cluster_id", IsOpen: true,
		Help: "brokers that the cluster wants for its load; only the controller reports it"},
	{Name: "ister_disk_capacity_bytes", Kind: Gauge, Unit: "bytes", Help: "size of the file system that holds the data directory"},
	{Name: "ister_disk_free_bytes", Kind: Gauge, Unit: "bytes", Help: "bytes of it that this process may still use"},
	{Name: "ister_disk_fill_ratio", Kind: Gauge, Unit: "ratio",
		Help: "used part of the broker's room on it, in which other files count up to 1 GiB; at 1 it refuses writes"},
	{Name: "ister_disk_growth_bytes_per_second", Kind: Gauge, Unit: "bytes per second", Help: "trend of what is used of it, in the time that ister_disk_watched_seconds says; 0 until then"},
	{Name: "ister_disk_watched_seconds", Kind: Gauge, Unit: "seconds", Help: "how long the growth was measured: at most a week, and since the start of this process"},
	{Name: "ister_client_load_ratio", Kind: Gauge, Unit: "ratio",
		Help: "highest use of this node's links, disk time and CPU by clients, and at least 1 while it throttles " +
			"producers; absent while that is unknown"},
	{Name: "ister_client_resource_ratio", Kind: Gauge, Unit: "ratio",
		Label: "resource", Values: labelValues(clientload.Resources),
		Help: "use of each resource by clients, of which ister_client_load_ratio is the highest; absent while unknown"},
	{Name: "ister_client_load_unknown", Kind: Gauge, Unit: "boolean",
		Label: "reason", Values: labelValues(clientload.Reasons),
		Help: "1 for the reason why ister_client_load_ratio is absent"},
	{Name: "ister_client_memory_limit_bytes", Kind: Gauge, Unit: "bytes", Help: "memory for requests and answers of Kafka clients"},
	{Name: "ister_client_memory_used_bytes", Kind: Gauge, Unit: "bytes", Help: "how much of it is held"},
	{Name: "ister_connection_count", Kind: Gauge, Unit: "connections", Label: "listener", Values: []string{"kafka", "admin", "metrics", "node"}, Help: "open connections by port"},
	{Name: "ister_connection_plain_count", Kind: Gauge, Unit: "connections", Help: "open connections of Kafka and admin clients that speak no TLS"},
	{Name: "ister_certificate_remaining_seconds", Kind: Gauge, Unit: "seconds", Label: "of", IsOpen: true, Help: "how long the node's certificate and that of the CA (node, ca) are good; absent without TLS"},
	{Name: "ister_connection_closed_total", Kind: Counter, Unit: "connections", Label: "reason", Values: []string{"limit", "memory"}, Help: "connections refused or closed because there were too many, or because their client stalled while others waited for memory"},
	{
		Name: "ister_access_denied_total", Kind: Counter, Unit: "denials", Label: "resource", Values: deniedResources,
		Help: "times that ACLs refused something to a client, on any port; what a list leaves out does not count",
	},

	{Name: "ister_replica_count", Kind: Gauge, Unit: "replicas", Label: "role", Values: []string{"leader", "follower", "offline"}, Help: "replicas on this node by role"},
	{Name: "ister_replica_under_replicated_count", Kind: Gauge, Unit: "partitions", Help: "partitions led here whose ISR is smaller than their replica set"},
	{Name: "ister_replica_under_min_isr_count", Kind: Gauge, Unit: "partitions", Help: "partitions led here that refuse acks=all because the ISR is too small"},
	{Name: "ister_replica_leader_changes_total", Kind: Counter, Unit: "changes", Help: "times a replica here became leader"},
	{Name: "ister_replica_isr_changes_total", Kind: Counter, Unit: "changes", Label: "change", Values: []string{"expand", "shrink", "refused"}, Help: "ISR changes proposed by leaders here, by outcome"},
	{Name: "ister_replica_faults_total", Kind: Counter, Unit: "faults", Label: "reason", Values: []string{"open", "append", "sync", "read", "disk_full"}, Help: "disk faults that took a replica offline, by what failed"},
	{Name: "ister_replica_quarantined_total", Kind: Counter, Unit: "replicas", Help: "replica directories set aside since the start: corrupt in the middle, or not known to the metadata"},
	{Name: "ister_replica_truncated_bytes_total", Kind: Counter, Unit: "bytes", Help: "bytes cut from log ends by recovery"},

	{Name: "ister_produce_requests_total", Kind: Counter, Unit: "requests", Label: "outcome", Values: []string{"accepted", "refused", "failed"}, Help: "partition writes asked of this node, by outcome"},
	{Name: "ister_mqtt_messages_total", Kind: Counter, Unit: "messages", Label: "outcome",
		Values: []string{"written", "dead_letter", "refused", "failed"},
		Help:   "MQTT messages and wills that arrived here; those that failed found no leader in time"},
	{Name: "ister_produce_bytes_total", Kind: Counter, Unit: "bytes", Help: "batch bytes appended as leader"},
	{Name: "ister_producer_state_count", Kind: Gauge, Unit: "entries",
		Help: "producer ids that the replicas here remember, counted once for each replica"},
	{Name: "ister_producer_state_limit_count", Kind: Gauge, Unit: "entries", Help: "producer.state.max.entries"},
	{Name: "ister_producer_state_forgotten_total", Kind: Counter, Unit: "entries",
		Help: "idle producers that were forgotten to keep that limit"},
	{Name: "ister_producer_state_refused_total", Kind: Counter, Unit: "batches",
		Help: "batches of new producers that were refused for want of room"},
	{Name: "ister_produce_latency_seconds", Kind: Histogram, Unit: "seconds", Buckets: latencyBuckets, Help: "from receipt of a partition write to its acknowledgement"},
	{Name: "ister_admission_saturated", Kind: Gauge, Unit: "boolean", Label: "by", Values: resources,
		Help: "1 for what this node is short of while producers wait for admission most of the time"},
	{Name: "ister_admission_wait_seconds_total", Kind: Counter, Unit: "seconds",
		Help: "time that produce requests have waited for admission; its rate is the number of waiting connections"},
	{Name: "ister_admission_heaviest_bytes_per_second", Kind: Gauge, Unit: "bytes per second",
		Label: "principal, client_id", IsOpen: true,
		Help: "bytes admitted for the 5 heaviest producers; absent unless this node is saturated"},
	{Name: "ister_fetch_bytes_total", Kind: Counter, Unit: "bytes", Label: "to", Values: []string{"consumer", "follower", "move"}, Help: "batch bytes served, by who asked; move is a replica outside the ISR"},
	{Name: "ister_replicate_bytes_total", Kind: Counter, Unit: "bytes", Help: "batch bytes appended as follower"},
	{Name: "ister_replicate_throttled_total", Kind: Counter, Unit: "reads", Help: "reads for replicas outside the ISR that the move throttle put off"},
	{Name: "ister_flush_seconds", Kind: Histogram, Unit: "seconds", Buckets: latencyBuckets, Help: "from a flush request to its durability"},
	{Name: "ister_compaction_freed_bytes_total", Kind: Counter, Unit: "bytes", Help: "bytes that compaction took off compacted topics"},
	{Name: "ister_compaction_read_bytes_total", Kind: Counter, Unit: "bytes", Help: "bytes read by compaction"},
	{Name: "ister_retention_deleted_bytes_total", Kind: Counter, Unit: "bytes", Help: "bytes deleted by retention"},

	{Name: "ister_remote_store_up", Kind: Gauge, Unit: "boolean",
		Help: "1 while this node can use the remote store; absent without one"},
	{Name: "ister_remote_requests_total", Kind: Counter, Unit: "requests", Label: "operation", Values: remoteOperations,
		Help: "requests to the remote store"},
	{Name: "ister_remote_errors_total", Kind: Counter, Unit: "requests", Label: "operation", Values: remoteOperations,
		Help: "requests to the remote store that failed"},
	{Name: "ister_remote_bytes_total", Kind: Counter, Unit: "bytes", Label: "direction", Values: []string{"up", "down"},
		Help: "bytes written to and read from the remote store"},
	{Name: "ister_remote_pending_bytes", Kind: Gauge, Unit: "bytes",
		Help: "bytes of the tiered partitions led here that are not in the remote store yet"},
	{Name: "ister_remote_stored_bytes", Kind: Gauge, Unit: "bytes",
		Help: "bytes of the partitions led here that are in the remote store"},
	{Name: "ister_remote_damaged_partition_count", Kind: Gauge, Unit: "partitions",
		Help: "partitions led here of which an object in the remote store was found missing or damaged"},
	{Name: "ister_remote_cache_bytes", Kind: Gauge, Unit: "bytes",
		Help: "client memory that holds records read from the remote store"},

	{Name: "ister_group_count", Kind: Gauge, Unit: "groups", Label: "type", Values: []string{"classic", "consumer", "share", "streams"}, Help: "groups coordinated here, by type"},
	{Name: "ister_group_limit_used", Kind: Gauge, Unit: "as the limit", Label: "limit", Values: groupLimits,
		Help: "how much of a limit of groups is used here, in the coordinator partition or group that uses most"},
	{Name: "ister_group_limit_max", Kind: Gauge, Unit: "as the limit", Label: "limit", Values: groupLimits,
		Help: "that limit; 0 until it is measured"},
	{Name: "ister_share_dead_letters_total", Kind: Counter, Unit: "records", Label: "content",
		Values: []string{LetterWhole, LetterWithoutHeaders, LetterWithoutRecord},
		Help:   "dead letters that share groups wrote from the leaders here, by what they lack"},
	{Name: "ister_share_dead_letters_waiting_records", Kind: Gauge, Unit: "records", Label: "group, topic, cause",
		IsOpen: true,
		Help:   "records given up at the leaders here whose dead letters cannot be written now; absent if there are none"},
	{Name: "ister_share_dead_letter_needed_bytes", Kind: Gauge, Unit: "bytes", Label: "topic", IsOpen: true,
		Help: "max.message.bytes that a dead letter of the last day would have needed; absent once its topic allows that"},
	{Name: "ister_share_given_up_total", Kind: Counter, Unit: "records", Label: "reason", Values: []string{"rejected", "delivered"}, Help: "records that share groups gave up at the leaders here: rejected by a consumer, or delivered as often as the group allows"},
	{Name: "ister_http_requests_total", Kind: Counter, Unit: "requests", Label: "route",
		Values: []string{"produce", "receive", "acknowledge", "other"}, Help: "requests at the port of --http-addr"},
	{Name: "ister_http_errors_total", Kind: Counter, Unit: "requests", Label: "status", Values: []string{"4xx", "5xx"},
		Help: "those of them that did not succeed in full"},
	{Name: "ister_http_records_total", Kind: Counter, Unit: "records", Label: "event",
		Values: []string{
			"written", "failed", "unknown", "received", "accepted", "released", "rejected", "renewed",
			"acknowledgement_stale", "acknowledgement_failed", "acknowledgement_unknown",
		},
		Help: "what became of records that were produced, received or acknowledged at that port"},
	{Name: "ister_http_receiving_count", Kind: Gauge, Unit: "requests", Help: "receives that are under way or wait for records"},
	{Name: "ister_transaction_open_count", Kind: Gauge, Unit: "count", Help: "transactions coordinated here that have not ended"},
	{Name: "ister_transaction_oldest_seconds", Kind: Gauge, Unit: "seconds", Help: "how long the oldest of them has been open; readers of committed records wait for it"},
	{Name: "ister_transaction_ended_total", Kind: Counter, Unit: "total", Label: "outcome", Values: []string{"committed", "aborted", "timed_out"}, Help: "transactions coordinated here that ended; those that timed out are also aborted"},

	{Name: "ister_group_lag_records", Kind: Gauge, Unit: "records", Label: "group", IsOpen: true, Help: "records that a consumer group coordinated here has still to read, for the 1000 groups with most"},

	{Name: "ister_standby_lag_records", Kind: Gauge, Unit: "records", Label: "topic", IsOpen: true, Help: "offsets that the source has and the partitions of a standby topic led here do not"},
	{Name: "ister_standby_lag_seconds", Kind: Gauge, Unit: "seconds", Label: "topic", IsOpen: true, Help: "time since a partition of a standby topic led here had all that was due from its source"},
}

// Describe prints the table, one row a line, for the golden and the docs.
func Describe() string {
	var b strings.Builder
	for _, m := range Table {
		label := "-"
		if m.Label != "" {
			label = m.Label + "=" + strings.Join(m.Values, "|")
		}
		if m.IsOpen {
			label = m.Label + "=any"
		}
		fmt.Fprintf(&b, "%s  %s  %s  %s  %s\n", m.Name, m.Kind, m.Unit, label, m.Help)
	}
	return b.String()
}
