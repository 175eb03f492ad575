package metadata

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The names of the settings of brokers that code speaks of.
const (
	BrokerAutoCreate          = "auto.create.topics.enable"
	BrokerCleanup             = "log.cleanup.policy"
	BrokerCleanerRate         = "log.cleaner.io.max.bytes.per.second"
	BrokerCommitTextMax       = "offset.metadata.max.bytes"
	BrokerConnectionsMax      = "max.connections"
	BrokerConnectionsPerIP    = "max.connections.per.ip"
	BrokerDeleteTopics        = "delete.topic.enable"
	BrokerFollowerRate        = "follower.replication.throttled.rate"
	BrokerGroupStateBytesMax  = "group.coordinator.state.max.bytes"
	BrokerInitialDelay        = "group.initial.rebalance.delay.ms"
	BrokerLeaderRate          = "leader.replication.throttled.rate"
	BrokerMembersMax          = "group.max.size"
	BrokerOffsetsRetention    = "offsets.retention.minutes"
	BrokerPartitions          = "num.partitions"
	BrokerProducerEntriesMax  = "producer.state.max.entries"
	BrokerProducerExpiry      = "producer.id.expiration.ms"
	BrokerProducerExpiryCheck = "producer.id.expiration.check.interval.ms"
	BrokerReplicaLagMax       = "replica.lag.time.max.ms"
	BrokerReplicas            = "default.replication.factor"
	BrokerSessionMax          = "group.max.session.timeout.ms"
	BrokerSessionMin          = "group.min.session.timeout.ms"
	BrokerTransactionExpiry   = "transactional.id.expiration.ms"
	BrokerTransactionTimeout  = "transaction.max.timeout.ms"
)

// The defaults of the settings for producer state that no other package has.
const (
	DefaultProducerEntriesMax  = 1_000_000
	DefaultProducerExpiryCheck = 30 * time.Second
)

// BrokerScope says for what a setting of brokers can be changed.
type BrokerScope string

// The scopes.
const (
	PerBroker   BrokerScope = "" // for one broker, and for the cluster
	ClusterWide BrokerScope = "cluster"
	ReadOnly    BrokerScope = "read-only"
)

// BrokerKey describes one setting of brokers, under Kafka's name.
type BrokerKey struct {
	ConfigKey
	Scope BrokerScope
	// Topic is the topic setting whose default this is, if any.
	Topic string
	// Flag is the flag of `ister broker` that counts while the setting is not set, if any.
	Flag string
	// HasNoDefault marks a setting that is null until somebody sets it.
	HasNoDefault bool

	unitMs int64 // of a time that is not in milliseconds
}

const (
	minuteMs = 60_000
	hourMs   = 60 * minuteMs
)

func brokerInt(name, standard string, least int64, doc string) BrokerKey {
	return BrokerKey{ConfigKey: ConfigKey{
		Name: name, Type: ConfigInt, Default: standard, Min: least, Max: math.MaxInt32, Doc: doc,
	}}
}

func brokerBool(name, standard, doc string) BrokerKey {
	return BrokerKey{ConfigKey: ConfigKey{
		Name: name, Type: ConfigBoolean, Default: standard, Values: booleans, Doc: doc,
	}}
}

func brokerRate(name, doc string) BrokerKey {
	return BrokerKey{
		ConfigKey: ConfigKey{Name: name, Type: ConfigLong, Max: math.MaxInt64, Doc: doc}, HasNoDefault: true,
	}
}

// brokerFact is a setting whose value the node knows by itself.
func brokerFact(name string, kind ConfigType, doc string) BrokerKey {
	return BrokerKey{ConfigKey: ConfigKey{Name: name, Type: kind, Doc: doc}, Scope: ReadOnly, HasNoDefault: true}
}

func (k BrokerKey) flag(name string) BrokerKey  { k.Flag = name; return k }
func (k BrokerKey) atMost(most int64) BrokerKey { k.Max = most; return k }
func (k BrokerKey) inUnit(ms int64) BrokerKey   { k.unitMs = ms; return k }
func (k BrokerKey) of(topicKey string) BrokerKey {
	k.Topic, k.HasNoDefault = topicKey, k.Default == ""
	return k
}

const noThreads = "No effect: all work shares the machine's processors, and no pool has to be sized."

// ownBrokerKeys are the settings that are not made from those of topics and groups.
var ownBrokerKeys = []BrokerKey{
	brokerBool(BrokerAutoCreate, "true", "Whether a topic is created when a client asks for it and allows that.").
		flag("auto-create-topics"),
	brokerBool(BrokerDeleteTopics, "true", "Whether Kafka clients may delete topics. `ister admin` always may."),
	brokerInt(BrokerPartitions, "1", 1, "Partitions of a new topic for which no number is given.").
		atMost(TopicPartitionsMax).flag("default-partitions"),
	brokerInt(BrokerReplicas, "3", 1,
		"Replicas of a new topic for which no number is given; fewer while there are fewer brokers.").
		atMost(ReplicasMax).flag("default-replication-factor"),

	{Scope: ClusterWide, ConfigKey: brokerBool(BrokerRemoteStorage, "false",
		"Whether topics that are created without remote.storage.enable are tiered, unless they are compacted.").ConfigKey},

	brokerInt("log.retention.hours", "168", math.MinInt32,
		"As log.retention.ms, while neither that nor log.retention.minutes is set.").inUnit(hourMs).of(KeyRetentionMs),
	brokerInt("log.retention.minutes", "", math.MinInt32, "As log.retention.ms, while that is not set.").
		inUnit(minuteMs).of(KeyRetentionMs),
	brokerInt("log.roll.hours", "168", 1, "As log.roll.ms, while that is not set.").inUnit(hourMs).of(KeySegmentMs),
	{Flag: "compaction-bytes-per-second", ConfigKey: ConfigKey{
		Name: BrokerCleanerRate, Type: ConfigDouble, Default: "33554432", Min: 1, Max: math.MaxInt64,
		Doc: "Bytes per second that compaction reads and writes. Unless it is set, compaction may go faster while that slows no writes.",
	}},

	brokerRate(BrokerLeaderRate, "Bytes per second that a leader in a topic's "+KeyLeaderThrottled+
		" sends to replicas outside the ISR, over all such partitions."),
	brokerRate(BrokerFollowerRate, "Bytes per second that a broker gets for its replicas in a topic's "+
		KeyFollowerThrottled+" while they are outside the ISR, over all such partitions."),
	brokerRate("replica.alter.log.dirs.io.max.bytes.per.second", "No effect: a broker has one directory."),

	brokerInt(BrokerConnectionsMax, "10000", 1,
		"Connections of Kafka clients to each listener; fewer where the process may open few files.").
		flag("connections-max"),
	brokerInt(BrokerConnectionsPerIP, "8000", 1,
		"Connections from one address to each listener. Unless it is set, four fifths of max.connections.").
		flag("connections-per-address-max"),

	brokerInt(BrokerSessionMin, "6000", 0, "Shortest session.timeout.ms that a member of a classic group may ask for."),
	brokerInt(BrokerSessionMax, "1800000", 1,
		"Longest session.timeout.ms that a member of a classic group may ask for."),
	brokerInt(BrokerInitialDelay, "3000", 0,
		"Milliseconds that an empty classic group waits for more members after the first.").flag("group-initial-delay"),
	brokerInt(BrokerMembersMax, "10000", 1, "Members that a group of any kind may have.").flag("group-members-max"),
	brokerInt(BrokerGroupStateBytesMax, "33554432", 1<<20,
		"Bytes of offsets, or of members, in one partition of __consumer_offsets beyond which it takes no new group. "+
			"Kafka has no such limit."),
	brokerInt(BrokerOffsetsRetention, "10080", 1,
		"Minutes that committed offsets outlive the last member of their group.").
		inUnit(minuteMs).flag("offsets-retention"),
	brokerInt(BrokerCommitTextMax, "4096", 0, "Bytes of metadata that a committed offset may have.").
		atMost(math.MaxInt16),
	brokerInt(BrokerTransactionTimeout, "900000", 1, "Longest transaction.timeout.ms that a producer may ask for.").
		flag("transaction-timeout-max"),
	brokerInt(BrokerTransactionExpiry, "604800000", 1,
		"Milliseconds after which an idle transactional id is forgotten."),
	brokerInt(BrokerProducerExpiry, "604800000", 1,
		"Milliseconds after which a partition forgets an idle producer that has no open transaction. Keep it above the "+
			"producers' delivery.timeout.ms, or a late retry is written twice."),
	brokerInt(BrokerProducerExpiryCheck, strconv.FormatInt(DefaultProducerExpiryCheck.Milliseconds(), 10), 1,
		"Milliseconds between two looks for such producers in partitions that nobody writes to; counts as at least "+
			"a second."),
	brokerInt(BrokerProducerEntriesMax, strconv.Itoa(DefaultProducerEntriesMax), 1,
		"Entries of producer state on a broker: one of about 300 bytes for each producer id in each replica. Near it, "+
			"producers that have been idle for 5 minutes are forgotten; at it, new producers get a retriable error. "+
			"Kafka has no such limit."),

	brokerInt(BrokerReplicaLagMax, "2000", 500,
		"Milliseconds that a follower may be behind before its leader takes it out of the ISR; five times as many if "+
			"min ISR needs it. Writes wait that long for a follower that hangs. A needed follower that keeps copying gets "+
			"15 times as many."),

	brokerInt("background.threads", "10", 1, noThreads),
	brokerInt("log.cleaner.threads", "1", 0, "No effect: a broker compacts one log at a time."),
	brokerInt("num.io.threads", "8", 1, noThreads),
	brokerInt("num.network.threads", "3", 1, noThreads),
	brokerInt("num.recovery.threads.per.data.dir", "2", 1, noThreads),
	brokerInt("num.replica.fetchers", "1", 1, "No effect: two sessions carry all partitions between two brokers."),

	brokerFact("advertised.listeners", ConfigList, "The addresses that clients are given."),
	brokerFact("broker.id", ConfigInt, "The permanent number of this broker.").flag("node-id"),
	brokerFact("broker.rack", ConfigString, "The rack or zone of this broker.").flag("rack"),
	brokerFact("connections.max.idle.ms", ConfigLong, "Milliseconds after which an idle connection is closed."),
	brokerFact("connections.max.reauth.ms", ConfigLong,
		"Milliseconds after which a client has to authenticate again; 0 for never.").flag("login-lifetime"),
	brokerFact("fetch.max.bytes", ConfigInt, "Most bytes of records in the answer to one fetch."),
	brokerFact("inter.broker.protocol.version", ConfigString,
		"A release of Kafka, for tools that choose their requests by it."),
	brokerFact("log.dirs", ConfigList, "The directory of this broker's data.").flag("data-dir"),
	brokerFact("node.id", ConfigInt, "The permanent number of this broker.").flag("node-id"),
	brokerFact("offsets.topic.num.partitions", ConfigInt, "Partitions of `__consumer_offsets`, once it exists."),
	brokerFact("offsets.topic.replication.factor", ConfigInt,
		"Replicas of `__consumer_offsets`: 3, or fewer while there are fewer brokers."),
	brokerFact("process.roles", ConfigList, "Every broker can be the controller."),
	brokerFact("socket.request.max.bytes", ConfigInt, "Largest request; less where client memory is short.").
		flag("client-memory-bytes"),
	brokerFact("transaction.state.log.min.isr", ConfigInt, "Min ISR of `__transaction_state`."),
	brokerFact("transaction.state.log.num.partitions", ConfigInt,
		"Partitions of `__transaction_state`, once it exists."),
	brokerFact("transaction.state.log.replication.factor", ConfigInt,
		"Replicas of `__transaction_state`: 3, or fewer while there are fewer brokers."),
}

// BrokerKeys lists every setting of brokers, by name.
var BrokerKeys = func() []BrokerKey {
	keys := slices.Clone(ownBrokerKeys)
	for _, k := range ConfigKeys {
		if len(k.Broker) > 0 {
			keys = append(keys, topicDefaultKey(k))
		}
	}
	for _, k := range GroupKeys {
		keys = append(keys, groupBoundKeys(k)...)
		if hasBrokerDefault(k) {
			k.Doc, k.Name = "Default of the group setting "+k.Name+".", GroupDefaultName(k.Name)
			keys = append(keys, BrokerKey{ConfigKey: k, Scope: ClusterWide})
		}
	}
	slices.SortFunc(keys, func(a, b BrokerKey) int { return cmp.Compare(a.Name, b.Name) })
	return keys
}()

// topicDefaultKey makes the setting of brokers that is the default of a topic setting, in the same unit.
func topicDefaultKey(topic ConfigKey) BrokerKey {
	k := BrokerKey{ConfigKey: topic, Topic: topic.Name}
	k.Name, k.Broker, k.NonReliable = topic.Broker[0], nil, ""
	k.Doc = "Default of the topic setting " + topic.Name + "."
	switch topic.Name {
	case KeyCleanup:
		k.Scope = ClusterWide
		k.Doc = "The cleanup.policy of topics that are created without one. Topics that exist keep theirs."
	case KeyMinISR:
		k.Scope = ClusterWide // The controller decides by it who may lead.
	case KeyRetentionBytes:
		k.Doc += " A topic with a retention.ms of its own does not take it."
	case KeyRetentionMs:
		k.Min, k.HasNoDefault = math.MinInt64, true
	case KeySegmentMs, KeyFlushMs, "segment.jitter.ms":
		k.HasNoDefault = true
	}
	return k
}

// GroupDefaultName is the name of the setting of brokers that is the default of a group setting.
func GroupDefaultName(name string) string { return "group." + name }

// hasBrokerDefault reports the settings of groups for which Kafka's brokers have a default: the numbers.
func hasBrokerDefault(k ConfigKey) bool {
	return k.Type == ConfigInt && !strings.HasPrefix(k.Name, "errors.")
}

var brokerNames = func() []string {
	return xslices.Map(BrokerKeys, func(k BrokerKey) string { return k.Name })
}()

// LookupBrokerKey finds a setting of brokers by name.
func LookupBrokerKey(name string) (BrokerKey, bool) {
	i, isKnown := slices.BinarySearch(brokerNames, name)
	if !isKnown {
		return BrokerKey{}, false
	}
	return BrokerKeys[i], true
}

// Synonyms are the names under which the setting can be set, the one that counts first.
func (k BrokerKey) Synonyms() []string {
	topic, _ := LookupConfig(k.Topic)
	if at := slices.Index(topic.Broker, k.Name); at >= 0 {
		return topic.Broker[at:]
	}
	return []string{k.Name}
}
