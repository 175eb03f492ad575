package telemetry

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/ister-mq/ister/internal/leaf/text"
)

// Metrics are one node's metrics, one field per row of Table. All methods of
// the fields are safe for concurrent use.
type Metrics struct {
	registry *prometheus.Registry
	guard    *guard

	NodeReady, NodeIsController, NodeRevision prometheus.Gauge

	MetadataForked, MetadataDisputed, MetadataHealed prometheus.Gauge
	Elections                                        prometheus.Counter
	DiskCapacity, DiskFree, DiskFill                 prometheus.Gauge
	DiskGrowth, DiskWatched                          prometheus.Gauge
	ClientMemoryLimit, ClientMemoryUsed              prometheus.Gauge
	Connections                                      *prometheus.GaugeVec // label listener
	PlainClients                                     prometheus.Gauge
	Certificates                                     *prometheus.GaugeVec // label of
	ClosedForLimit, ClosedForMemory                  prometheus.Counter

	MQTTMessages *prometheus.CounterVec // label outcome
	denied       *prometheus.CounterVec // label resource

	ReplicasLeader, ReplicasFollower, ReplicasOffline prometheus.Gauge
	UnderReplicated, UnderMinISR                      prometheus.Gauge
	LeaderChanges                                     prometheus.Counter
	ISRExpanded, ISRShrunk, ISRRefused                prometheus.Counter
	Faults                                            *prometheus.CounterVec // label reason
	Quarantined, TruncatedBytes                       prometheus.Counter

	ProduceAccepted, ProduceRefused, ProduceFailed prometheus.Counter
	ProduceBytes                                   prometheus.Counter
	ProducerEntries, ProducerEntriesMax            prometheus.Gauge
	ProducersForgotten, ProducersRefused           prometheus.Counter
	ProduceLatency                                 prometheus.Histogram
	AdmissionWait                                  prometheus.Counter
	clientResources, clientLoadUnknown             *prometheus.GaugeVec
	saturated, heaviest, clientLoad                *prometheus.GaugeVec
	heaviestLabels                                 map[[2]string]bool // of the one who sets them
	FetchConsumer, FetchFollower, FetchMove        prometheus.Counter
	ReplicateBytes, ReplicateThrottled             prometheus.Counter
	FlushLatency                                   prometheus.Histogram
	RetentionBytes                                 prometheus.Counter
	CompactionRead, CompactionFreed                prometheus.Counter

	RemotePending, RemoteStored, RemoteDamaged, RemoteCache prometheus.Gauge
	remoteRequests, remoteErrors                            *prometheus.CounterVec
	remoteUp, remoteDown                                    prometheus.Counter
	remoteStoreUp                                           *prometheus.GaugeVec

	Groups                                                           *prometheus.GaugeVec // label type
	ShareRejected, ShareOverdone                                     prometheus.Counter
	TransactionsOpen, TransactionsOldest                             prometheus.Gauge
	TransactionsCommitted, TransactionsAborted, TransactionsTimedOut prometheus.Counter

	HTTPRequests, HTTPErrors, HTTPRecords *prometheus.CounterVec // labels route, status and event
	HTTPReceiving                         prometheus.Gauge

	hasController, offlinePartitions, brokersWanted *prometheus.GaugeVec
	cluster                                         string // the id in them; of the one who sets them

	groupLag *prometheus.GaugeVec
	lagging  map[string]int64 // the groups in it; of the one who sets them

	standbyRecords, standbySeconds *prometheus.GaugeVec
	standbys                       map[string]StandbyLag // the topics in them; of the one who sets them

	groupMetrics
}

// Cluster is what a node knows of its cluster as a whole.
type Cluster struct {
	ID                          string // empty: it is in none
	HasController, IsController bool
	// OfflinePartitions have no leader. Only the controller knows who is alive, so that of others does not count.
	OfflinePartitions int
	// BrokersWanted is 0 unless this node is the controller, and has decided.
	BrokersWanted int
}

// SetCluster replaces the metrics of the cluster. What is not known is absent, not 0. One goroutine calls it.
func (m *Metrics) SetCluster(c Cluster) {
	if c.ID != m.cluster {
		m.hasController.Reset()
	}
	if c.ID != m.cluster || !c.IsController {
		m.offlinePartitions.Reset()
	}
	if c.ID != m.cluster || c.BrokersWanted == 0 {
		m.brokersWanted.Reset()
	}
	if m.cluster = c.ID; c.ID == "" {
		return
	}
	if c.BrokersWanted > 0 {
		m.brokersWanted.WithLabelValues(label(c.ID)).Set(float64(c.BrokersWanted))
	}
	known := 0.0
	if c.HasController {
		known = 1
	}
	m.hasController.WithLabelValues(label(c.ID)).Set(known)
	if c.IsController {
		m.offlinePartitions.WithLabelValues(label(c.ID)).Set(float64(c.OfflinePartitions))
	}
}

// StandbyLag is how far a standby topic is behind its source.
type StandbyLag struct {
	Records, Seconds float64
	// IsUnknown: Records is not known, and its series is left out.
	IsUnknown bool
}

// SetStandbyLag replaces the lag of all standby topics. One goroutine calls it.
func (m *Metrics) SetStandbyLag(lags map[string]StandbyLag) {
	for topic := range m.standbys {
		if _, ok := lags[topic]; !ok {
			m.standbyRecords.DeleteLabelValues(label(topic))
			m.standbySeconds.DeleteLabelValues(label(topic))
		}
	}
	for topic, lag := range lags {
		if lag.IsUnknown {
			m.standbyRecords.DeleteLabelValues(label(topic))
		} else {
			m.standbyRecords.WithLabelValues(label(topic)).Set(lag.Records)
		}
		m.standbySeconds.WithLabelValues(label(topic)).Set(lag.Seconds)
	}
	m.standbys = lags
}

// SetGroupLag replaces the lag of all groups. One goroutine calls it.
func (m *Metrics) SetGroupLag(lags map[string]int64) {
	replaceSeries(m.groupLag, m.lagging, lags, func(id string) []string { return []string{label(id)} })
	m.lagging = lags
}

// labelMax bounds the value of a label, in bytes. A thousand ids of the greatest length would make a page that no
// scraper takes.
const labelMax = 1 << 10

// label is the value of a label for a name that a client chose. One that is too long is told apart by a hash.
func label(name string) string {
	shown := text.Show(name)
	if len(shown) <= labelMax {
		return shown
	}
	sum := sha256.Sum256([]byte(name))
	hash := fmt.Sprintf(" sha256:%x", sum[:16])
	return text.Abridge(shown, labelMax-len(hash)) + hash
}

// NewMetrics builds the metrics of one node in a registry of their own, with
// the usual Go and process collectors.
func NewMetrics() *Metrics {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	b := builder{registry: r, gauges: map[string]*prometheus.GaugeVec{}, counters: map[string]*prometheus.CounterVec{}, histograms: map[string]prometheus.Histogram{}}
	for _, m := range Table {
		b.register(m)
	}
	b.guard = &guard{faults: b.counters["ister_telemetry_faults_total"].WithLabelValues()}
	return &Metrics{
		registry: r, guard: b.guard,
		MetadataForked:   b.gauge("ister_node_metadata_forked", ""),
		MetadataDisputed: b.gauge("ister_node_metadata_disputed", ""),
		MetadataHealed:   b.gauge("ister_node_metadata_healed", ""),

		NodeReady: b.gauge("ister_node_ready", ""), NodeIsController: b.gauge("ister_node_is_controller", ""),
		NodeRevision: b.gauge("ister_node_metadata_revision", ""),
		Elections:    b.counter("ister_cluster_elections_total", ""),
		DiskCapacity: b.gauge("ister_disk_capacity_bytes", ""), DiskFree: b.gauge("ister_disk_free_bytes", ""),
		DiskFill:   b.gauge("ister_disk_fill_ratio", ""),
		DiskGrowth: b.gauge("ister_disk_growth_bytes_per_second", ""), DiskWatched: b.gauge("ister_disk_watched_seconds", ""),

		ClientMemoryLimit: b.gauge("ister_client_memory_limit_bytes", ""), ClientMemoryUsed: b.gauge("ister_client_memory_used_bytes", ""),
		Connections:    b.gauges["ister_connection_count"],
		PlainClients:   b.gauge("ister_connection_plain_count", ""),
		Certificates:   b.gauges["ister_certificate_remaining_seconds"],
		ClosedForLimit: b.counter("ister_connection_closed_total", "limit"), ClosedForMemory: b.counter("ister_connection_closed_total", "memory"),

		MQTTMessages: b.counters["ister_mqtt_messages_total"],
		denied:       b.counters["ister_access_denied_total"],

		ReplicasLeader: b.gauge("ister_replica_count", "leader"), ReplicasFollower: b.gauge("ister_replica_count", "follower"),
		ReplicasOffline: b.gauge("ister_replica_count", "offline"),
		UnderReplicated: b.gauge("ister_replica_under_replicated_count", ""), UnderMinISR: b.gauge("ister_replica_under_min_isr_count", ""),
		LeaderChanges: b.counter("ister_replica_leader_changes_total", ""),
		ISRExpanded:   b.counter("ister_replica_isr_changes_total", "expand"), ISRShrunk: b.counter("ister_replica_isr_changes_total", "shrink"),
		ISRRefused:  b.counter("ister_replica_isr_changes_total", "refused"),
		Faults:      b.counters["ister_replica_faults_total"],
		Quarantined: b.counter("ister_replica_quarantined_total", ""), TruncatedBytes: b.counter("ister_replica_truncated_bytes_total", ""),

		ProduceAccepted: b.counter("ister_produce_requests_total", "accepted"), ProduceRefused: b.counter("ister_produce_requests_total", "refused"),
		ProduceFailed: b.counter("ister_produce_requests_total", "failed"),
		ProduceBytes:  b.counter("ister_produce_bytes_total", ""), ProduceLatency: b.histograms["ister_produce_latency_seconds"],
		FetchConsumer: b.counter("ister_fetch_bytes_total", "consumer"), FetchFollower: b.counter("ister_fetch_bytes_total", "follower"),
		FetchMove:      b.counter("ister_fetch_bytes_total", "move"),
		ReplicateBytes: b.counter("ister_replicate_bytes_total", ""), ReplicateThrottled: b.counter("ister_replicate_throttled_total", ""),
		FlushLatency: b.histograms["ister_flush_seconds"], RetentionBytes: b.counter("ister_retention_deleted_bytes_total", ""),
		CompactionRead: b.counter("ister_compaction_read_bytes_total", ""), CompactionFreed: b.counter("ister_compaction_freed_bytes_total", ""),
		AdmissionWait:      b.counter("ister_admission_wait_seconds_total", ""),
		clientLoad:         b.gauges["ister_client_load_ratio"],
		clientResources:    b.gauges["ister_client_resource_ratio"],
		clientLoadUnknown:  b.gauges["ister_client_load_unknown"],
		saturated:          b.gauges["ister_admission_saturated"],
		heaviest:           b.gauges["ister_admission_heaviest_bytes_per_second"],
		ProducerEntries:    b.gauge("ister_producer_state_count", ""),
		ProducerEntriesMax: b.gauge("ister_producer_state_limit_count", ""),
		ProducersForgotten: b.counter("ister_producer_state_forgotten_total", ""),
		ProducersRefused:   b.counter("ister_producer_state_refused_total", ""),
		Groups:             b.gauges["ister_group_count"],
		ShareRejected:      b.counter("ister_share_given_up_total", "rejected"), ShareOverdone: b.counter("ister_share_given_up_total", "delivered"),
		TransactionsOpen:      b.gauge("ister_transaction_open_count", ""),
		TransactionsOldest:    b.gauge("ister_transaction_oldest_seconds", ""),
		TransactionsCommitted: b.counter("ister_transaction_ended_total", "committed"),
		TransactionsAborted:   b.counter("ister_transaction_ended_total", "aborted"),
		TransactionsTimedOut:  b.counter("ister_transaction_ended_total", "timed_out"),
		HTTPRequests:          b.counters["ister_http_requests_total"],
		HTTPErrors:            b.counters["ister_http_errors_total"],
		HTTPRecords:           b.counters["ister_http_records_total"],
		HTTPReceiving:         b.gauge("ister_http_receiving_count", ""),
		hasController:         b.gauges["ister_cluster_has_controller"],
		offlinePartitions:     b.gauges["ister_cluster_offline_partition_count"],
		brokersWanted:         b.gauges["ister_cluster_brokers_wanted"],
		groupLag:              b.gauges["ister_group_lag_records"],
		standbyRecords:        b.gauges["ister_standby_lag_records"],
		standbySeconds:        b.gauges["ister_standby_lag_seconds"],

		RemotePending:  b.gauge("ister_remote_pending_bytes", ""),
		RemoteStored:   b.gauge("ister_remote_stored_bytes", ""),
		RemoteDamaged:  b.gauge("ister_remote_damaged_partition_count", ""),
		RemoteCache:    b.gauge("ister_remote_cache_bytes", ""),
		remoteRequests: b.counters["ister_remote_requests_total"],
		remoteErrors:   b.counters["ister_remote_errors_total"],
		remoteUp:       b.counter("ister_remote_bytes_total", "up"),
		remoteDown:     b.counter("ister_remote_bytes_total", "down"),
		remoteStoreUp:  b.gauges["ister_remote_store_up"],

		groupMetrics: b.groupMetrics(),
	}
}

// Handler serves the metrics in the Prometheus text format. A collector that fails is left out of the page.
func (m *Metrics) Handler() http.Handler { return m.handlerOf(m.registry) }

func (m *Metrics) handlerOf(source prometheus.Gatherer) http.Handler {
	page := promhttp.HandlerFor(source, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, ErrorLog: m.guard})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.Guard("dead letters", m.measureDeadLetters)
		page.ServeHTTP(w, r)
	})
}

// Registry lets another adapter of the node add collectors of its own.
func (m *Metrics) Registry() prometheus.Registerer { return m.registry }

type builder struct {
	guard      *guard
	registry   *prometheus.Registry
	gauges     map[string]*prometheus.GaugeVec
	counters   map[string]*prometheus.CounterVec
	histograms map[string]prometheus.Histogram
}

func (b *builder) register(m Metric) {
	var labels []string
	if m.Label != "" {
		labels = strings.Split(m.Label, ", ")
	}
	switch m.Kind {
	case Gauge:
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: m.Name, Help: m.Help}, labels)
		b.registry.MustRegister(v)
		b.gauges[m.Name] = v
		for _, value := range m.Values {
			v.WithLabelValues(value) // what there is nothing of is 0 from the start
		}
	case Counter:
		v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: m.Name, Help: m.Help}, labels)
		b.registry.MustRegister(v)
		b.counters[m.Name] = v
		for _, value := range m.Values {
			v.WithLabelValues(value) // every series exists from the start, at 0
		}
	case Histogram:
		h := prometheus.NewHistogram(prometheus.HistogramOpts{Name: m.Name, Help: m.Help, Buckets: m.Buckets})
		b.registry.MustRegister(h)
		b.histograms[m.Name] = h
	}
}

func (b *builder) gauge(name, label string) prometheus.Gauge {
	return b.gauges[name].WithLabelValues(values(label)...)
}

func (b *builder) counter(name, label string) prometheus.Counter {
	return &guardedCounter{b.counters[name].WithLabelValues(values(label)...), name, b.guard}
}

func values(label string) []string {
	if label == "" {
		return nil
	}
	return []string{label}
}
