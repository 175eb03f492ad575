//go:build corpus

package corpus

import "strings"

// bug is a released bug of a package, with a correct program of ours that it breaks. README.md describes each.
type bug struct {
	name              string
	pkg, buggy, fixed string
	program           []string // its file or directory, and its arguments
	promise           []string // flags of `ister test`
	faults            string   // that show it
	effect            string
	python            string   // the version that the package's wheels need; "": 3.11
	with              []string // further packages
	// hasOtherBug: the default plan rightly fails the fixed version too, so that version gets only the bug's own
	// faults.
	hasOtherBug bool
}

var (
	atLeastOnce       = []string{"--output", "invoices"}
	ordered           = []string{"--output", "invoices", "--ordered"}
	minimalDuplicates = []string{"--output", "invoices", "--expect", "minimal-duplicates"}
	exactlyOnce       = []string{"--output", "invoices", "--expect", "exactly-once"}
	withPoison        = []string{"--output", "invoices", "--poison", "not an order"}
	eachFileOnce      = []string{"--output-command", "ls {{dir}}", "--expect", "exactly-once"}
	largeInvoices     = []string{"--output", "invoices", "--fan-out", "any", "--rate", "20"}
)

// times is for a fault that shows its bug only in some states of the client. A run ends with the first fault that shows
// it.
func times(n int, fault string) string { return strings.Repeat(fault+",", n-1) + fault }

var bugs = []bug{{
	name: "librdkafka-fetch-in-validation",
	pkg:  "confluent-kafka", buggy: "2.1.0", fixed: "2.1.1",
	program: []string{"python/confluent_relay.py"}, promise: minimalDuplicates,
	faults: "fetch-leader-election,fetch-leader-election", effect: "duplicated", hasOtherBug: true,
}, {
	name: "librdkafka-validation-loop",
	pkg:  "confluent-kafka", buggy: "2.2.0", fixed: "2.3.0",
	program: []string{"python/confluent_relay.py"}, promise: atLeastOnce,
	faults: "offset-for-leader-epoch-fenced-leader-epoch", effect: "stall",
}, {
	name: "librdkafka-validation-reset",
	pkg:  "confluent-kafka", buggy: "2.2.0", fixed: "2.3.0",
	program: []string{"python/confluent_relay.py"}, promise: minimalDuplicates,
	// A client that was held up during the election has a fetch in flight, whose response undoes the reset.
	faults: times(5, "offset-for-leader-epoch-topic-authorization-failed-lasting"), effect: "duplicated",
}, {
	name: "librdkafka-possibly-persisted",
	pkg:  "confluent-kafka", buggy: "2.2.0", fixed: "2.3.0",
	program: []string{"python/confluent_pipeline.py", "1"}, promise: atLeastOnce,
	// Another batch of the partition must be in flight behind the one that fails.
	faults: times(20, "produce-request-timed-out"), effect: "stall",
}, {
	name: "librdkafka-resume",
	pkg:  "confluent-kafka", buggy: "2.3.0", fixed: "2.4.0",
	program: []string{"python/confluent_relay.py", "resume"}, promise: minimalDuplicates,
	faults: "none", effect: "duplicated", hasOtherBug: true,
}, {
	name: "librdkafka-large-retry",
	pkg:  "confluent-kafka", buggy: "2.4.0", fixed: "2.5.0",
	// The client must wake within the microseconds between the backoffs of a batch's first and last record. With a
	// short backoff, a lasting error gives it thousands of chances.
	program: []string{"python/confluent_pipeline.py", "500", "retry.backoff.ms=1", "retry.backoff.max.ms=2"},
	promise: largeInvoices,
	faults:  times(3, "produce-not-enough-replicas-lasting"), effect: "stall", hasOtherBug: true,
}, {
	name: "librdkafka-missing-topic",
	pkg:  "confluent-kafka", buggy: "1.8.2", fixed: "1.9.0", python: "3.9",
	program: []string{"python/confluent_pipeline.py", "1"}, promise: atLeastOnce,
	faults: "metadata-unknown-topic-or-partition", effect: "stall", hasOtherBug: true,
}, {
	name: "kafka-python-pause",
	pkg:  "kafka-python", buggy: "2.1.1", fixed: "2.1.2",
	program: []string{"python/kafka_python_relay.py"}, promise: atLeastOnce,
	faults: "none", effect: "lost",
}, {
	name: "aiokafka-abort-marker",
	pkg:  "aiokafka", buggy: "0.7.2", fixed: "0.8.0",
	python: "3.9", with: []string{"kafka-python==2.0.2"},
	program: []string{"python/aiokafka_sink.py"}, promise: eachFileOnce,
	faults: "fetch-lone-abort-marker", effect: "stall",
}, {
	name: "quixstreams-early-commit",
	pkg:  "quixstreams", buggy: "2.4.2", fixed: "2.5.1",
	program: []string{"python/quixstreams_relay.py"}, promise: atLeastOnce,
	faults: "reject-produce", effect: "lost",
}, {
	name: "faststream-auto-commit",
	pkg:  "faststream", buggy: "0.6.2", fixed: "0.6.4",
	with:    []string{"aiokafka==0.12.0"},
	program: []string{"python/faststream_relay.py"}, promise: atLeastOnce,
	faults: "kill-after-commit", effect: "lost",
}, {
	name: "kafkajs-illegal-generation",
	pkg:  "kafkajs", buggy: "2.2.3", fixed: "2.2.4",
	program: []string{"node/relay.mjs"}, promise: atLeastOnce,
	faults: "offset-commit-illegal-generation", effect: "stall", hasOtherBug: true,
}, {
	name: "kafkajs-sequences",
	pkg:  "kafkajs", buggy: "1.16.0", fixed: "2.0.0",
	program: []string{"node/relay.mjs", "idempotent"}, promise: atLeastOnce,
	faults: "produce-hold-after,fail-produce", effect: "lost", hasOtherBug: true,
}, {
	name: "franz-go-timed-out",
	pkg:  "github.com/twmb/franz-go", buggy: "v1.20.6", fixed: "v1.20.7",
	program: []string{"go/franz_timeout"}, promise: atLeastOnce,
	faults: "produce-request-timed-out-after-lasting", effect: "lost",
}, {
	name: "franz-go-unstable-offsets",
	pkg:  "github.com/twmb/franz-go", buggy: "v1.20.7", fixed: "v1.21.0",
	program: []string{"go/franz_session"}, promise: exactlyOnce,
	faults: "end-txn-hold-over-rebalance", effect: "duplicated",
}, {
	name: "franz-go-unconfirmed-end",
	pkg:  "github.com/twmb/franz-go", buggy: "v1.21.5", fixed: "v1.21.6",
	program: []string{"go/franz_abort"}, promise: exactlyOnce,
	faults: "end-txn-unknown-server-error", effect: "duplicated",
}, {
	name: "franz-go-cancelled-commit",
	pkg:  "github.com/twmb/franz-go", buggy: "v1.16.0", fixed: "v1.16.1",
	program: []string{"go/franz_commit"}, promise: atLeastOnce,
	faults: "join-group-hold-before", effect: "stall",
}, {
	name: "sarama-retry-order",
	pkg:  "github.com/IBM/sarama", buggy: "v1.46.3", fixed: "v1.60.1",
	program: []string{"go/sarama_relay"}, promise: ordered,
	// The one request that overtakes must have a key of the failed request, and come within half a second.
	faults: times(5, "fail-produce") + ",produce-break-before", effect: "reordered",
}, {
	name: "java-revocation",
	pkg:  "org.apache.kafka:kafka-clients", buggy: "3.2.1", fixed: "3.2.3",
	program: []string{"java/AutoCommit.java"}, promise: minimalDuplicates,
	faults: "rebalance,rebalance", effect: "duplicated",
}, {
	name: "spring-async-acks",
	pkg:  "org.springframework.kafka:spring-kafka", buggy: "3.0.6", fixed: "3.0.7",
	program: []string{"java/SpringRelay.java", "async"}, promise: withPoison,
	faults: "none", effect: "stall",
}, {
	name: "spring-failed-commit",
	pkg:  "org.springframework.kafka:spring-kafka", buggy: "3.1.1", fixed: "3.1.3",
	program: []string{"java/SpringRelay.java", "batch"}, promise: atLeastOnce,
	faults: "offset-commit-rebalance-in-progress,offset-commit-rebalance-in-progress,offset-commit-rebalance-in-progress",
	effect: "lost",
}}
