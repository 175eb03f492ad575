package verb

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// findingCodes are the codes of the findings of health. A test compares them with the manual's list.
var findingCodes = []string{
	"ACL_DOUBTFUL", "ACL_NEVER_MATCHES", "BROKERS_BUSY", "BROKERS_WANTED",
	"BROKER_FENCED", "BROKER_LEAVING", "BROKER_NOT_ACTIVE", "BROKER_NOT_ADDED",
	"BROKER_NOT_ASKED", "BROKER_NOT_READY", "BROKER_REMOVED", "BROKER_SATURATED", "BROKER_SLOW", "BROKER_WAITS",
	"BROKER_WITHOUT_RACK", "CA_EXPIRES", "CERTIFICATE_NOT_RENEWED", "CLOCKS_APART", "CLUSTERS_DIFFER",
	"COMPACTION_BEHIND", "CONNECTIONS_FULL", "CONTROLLERS_DIFFER", "DATA_DIR_DAMAGED", "DEAD_LETTERS_INCOMPLETE",
	"DEAD_LETTERS_WAITING", "DEAD_LETTER_TOPIC_SMALL", "DISKS_UNEVEN",
	"DISK_FAULTS", "DISK_FILLS", "DISK_FULL", "DISK_LOW", "DISK_STALLED",
	"FOLLOWER_SLOW", "FOREIGN_CLUSTER", "FORKED_RECORDS_KEPT",
	"GROUP_LIMIT_NEAR", "GROUP_LIMIT_REACHED", "INTERNAL_TOPIC_FEW_REPLICAS",
	"LEADERS_UNBALANCED", "LEARNER", "LISTENER_CERTIFICATE", "LISTENER_NOT_CONFIRMED",
	"LISTENER_NOT_REACHED_FROM_HERE", "LISTENER_UNREACHABLE", "MEMBERSHIP_CHANGE_PENDING",
	"METADATA_DISPUTED", "METADATA_FORKED", "METADATA_HEALED", "METADATA_LOG_GROWS",
	"METRICS_NOT_READ", "NOT_READ", "NO_ADMIN_YET", "NO_CONTROLLER", "OPEN_FILES_LOW", "OPERATION_BLOCKED",
	"PARTITIONS_BELOW_MIN_ISR", "PARTITIONS_OFFLINE", "PARTITIONS_UNDERSIZED", "PARTITIONS_UNDER_REPLICATED",
	"PARTITION_HOT",
	"PRODUCERS_FORGOTTEN_EARLY", "PRODUCER_STATE_FULL", "QUARANTINE_KEPT", "QUORUM_LOST", "QUORUM_SMALL",
	"QUORUM_WITHOUT_SPARE", "QUOTA_NEVER_MATCHES", "RACK_BUSY", "REPLICAS_AT_LIMIT",
	"REPLICAS_OFFLINE", "REPLICAS_QUARANTINED", "REPLICAS_SHARE_MACHINE",
	"REPLICAS_SHARE_RACK", "REPLICA_DAMAGED", "RETENTION_BEHIND", "RETIRED_REPLICAS_KEPT", "SNAPSHOTS_BEHIND",
	"STANDBY_BEHIND", "STORE_AWAY", "STORE_DAMAGED", "STORE_NEVER_REACHED", "STORE_PURGE_STUCK", "STORE_REFUSED",
	"STORE_UNKNOWN_TOPIC", "TOO_FEW_BROKERS", "TOPIC_RESTORING", "TRAFFIC_UNEVEN",
	"TRANSACTION_OPEN_LONG", "UPLOADS_BEHIND",
	"VERSIONS_DIFFER", "VOTERS_SHARE_RACK", "VOTER_NOT_STORING", "WRITES_REFUSED", "WRITES_STALLED",
}

// errorCodesMax is above the code of any error that Kafka has.
const errorCodesMax = 255

// kafkaErrors are the names of Kafka's errors, with those that clients of other languages and the verbs use.
func kafkaErrors() []string {
	known := []string{"none", "NOT_LEADER_OR_FOLLOWER"}
	for code := range int16(errorCodesMax) {
		if name := kerr.TypedErrorForCode(code + 1).Message; !slices.Contains(known, name) {
			known = append(known, name)
		}
	}
	return known
}

// statesOf are the names of a protobuf enum as outputs have them.
func statesOf(enum map[int32]string, more ...string) []string {
	return append(xslices.Map(slices.Sorted(maps.Values(enum)), strings.ToLower), more...)
}

var (
	healthStatus = &spec.Domain{What: "health status", Values: []string{
		string(health.Healthy), string(health.Degraded), string(health.Unhealthy), string(health.NotKnown),
	}}
	findingCode = &spec.Domain{What: "code of a finding", Values: findingCodes}
	// namedFinding is a code with an object after it.
	namedFinding = &spec.Domain{What: "code of a finding", Values: findingCodes, IsFirstWord: true}
	kafkaError   = &spec.Domain{What: "Kafka error", Values: kafkaErrors(), MayBeSentence: true}
	brokerState  = &spec.Domain{What: "state of a broker", Values: statesOf(adminv1.Node_State_name)}
	endState     = &spec.Domain{What: "state of an operation", Values: statesOf(adminv1.Operation_State_name, "none")}
)

// domains are the values that outputs of text can have, by "VERB OUTPUT". Those of every verb have no VERB.
var domains = map[string]*spec.Domain{
	"refusals":                   kafkaError,
	"cluster.health status":      healthStatus,
	"cluster.health codes":       findingCode,
	"cluster.health named":       namedFinding,
	"message.produce error":      kafkaError,
	"message.produce errors":     kafkaError,
	"message.repeat old_error":   kafkaError,
	"message.repeat gap_error":   kafkaError,
	"message.repeat epoch_error": kafkaError,
	"offsets.epoch error":        kafkaError,
	"broker.activate state":      brokerState,
	"broker.unload broker_state": brokerState,
	"cluster.scale_in state":     brokerState,
	"broker.unload state":        endState,
	"brokers.rebalance state":    endState,
	"topic.move state":           endState,
	"given_up_with":              kafkaError,
	"health.verify status":       healthStatus,
	"health.verify hidden":       {What: "thing that health hides", Values: []string{"writes", "connections"}},
	"missed_bounds":              {What: "bound", Values: objectiveBounds},
	"cluster.add_node role":      {What: "role in the quorum", Values: []string{"voter", "learner", "none"}},
	"message.compare codecs":     {What: "codec", Values: []string{"none", "gzip", "snappy", "lz4", "zstd"}},
}

// addDomains gives the outputs of a verb the values that they can have.
func (v *Verb) addDomains() {
	for i, f := range v.Outputs.Fields {
		domain := domains[v.Name+" "+f.Name]
		if domain == nil {
			domain = domains[f.Name]
		}
		text := &v.Outputs.Fields[i].Type
		if text.Kind == spec.KindList {
			text = text.Elem
		}
		if text.Kind == spec.KindString {
			text.Domain = domain
		}
	}
}
