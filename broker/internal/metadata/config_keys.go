package metadata

import "math"

// The keys of the topic settings that this code speaks of.
const (
	KeyCleanup           = "cleanup.policy"
	KeyCompression       = "compression.type"
	KeyGzipLevel         = "compression.gzip.level"
	KeyLZ4Level          = "compression.lz4.level"
	KeyZstdLevel         = "compression.zstd.level"
	KeyDeleteRetention   = "delete.retention.ms"
	KeyFlushMs           = "flush.ms"
	KeyFlushPolicy       = "flush.policy"
	KeyFollowerThrottled = "follower.replication.throttled.replicas"
	KeyLeaderThrottled   = "leader.replication.throttled.replicas"
	KeyMaxDecompressed   = "max.decompressed.message.bytes"
	keyInternalSegment   = "internal.segment.bytes"
	KeyIndexInterval     = "index.interval.bytes"
	KeyMaxCompactionLag  = "max.compaction.lag.ms"
	KeyMaxMessage        = "max.message.bytes"
	KeyTimestampAfter    = "message.timestamp.after.max.ms"
	KeyTimestampBefore   = "message.timestamp.before.max.ms"
	KeyTimestampType     = "message.timestamp.type"
	KeyDirtyRatio        = "min.cleanable.dirty.ratio"
	KeyMinCompactionLag  = "min.compaction.lag.ms"
	KeyMinISR            = "min.insync.replicas"
	KeyRetentionBytes    = "retention.bytes"
	KeyRetentionMs       = "retention.ms"
	KeyRestoreBackup     = "restore.backup"
	KeyRestoring         = "restore.in.progress"
	KeySegmentBytes      = "segment.bytes"
	KeySegmentMs         = "segment.ms"
	KeyUnclean           = "unclean.leader.election.enable"
	keyKeyValidation     = "key.schema.validation"
	keyKeyStrategy       = "key.subject.name.strategy"
	keyValueValidation   = "value.schema.validation"
	keyValueStrategy     = "value.subject.name.strategy"
)

// The values of flush.policy.
const (
	FlushSync     = "sync"     // fsync on every replica that counts, before an ack
	FlushInterval = "interval" // fsync each flush.ms; loses up to that if all replicas lose power at once
	FlushOS       = "os"       // when the operating system writes back
)

// The values of cleanup.policy and others that this code speaks of.
const (
	CleanupDelete       = "delete"
	CleanupCompact      = "compact"
	CompressionProducer = "producer"
	TimestampCreate     = "CreateTime"
	TimestampAppend     = "LogAppendTime"
)

// unlimited is Kafka's value for "no bound".
const unlimited = "9223372036854775807"

// decompressedMax is the default of max.decompressed.message.bytes, which means no bound.
const decompressedMax = math.MaxInt32 - 8

var booleans = []string{"true", "false"}

// The values of the schema settings, in the order of record.ValidationDepth and record.SubjectStrategy.
var (
	validationDepths  = []string{"off", "id", "payload"}
	subjectStrategies = []string{"TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"}
)

// ConfigKeys lists every topic setting, by name: those of Kafka 4.4, which tools send when they
// create topics, and flush.policy. What has no effect here says so, and why nothing is missing.
var ConfigKeys = withBrokerNames([]ConfigKey{
	{Name: KeyCleanup, Type: ConfigList, Default: CleanupDelete, Values: []string{CleanupDelete, CleanupCompact},
		Doc: "What happens to old records: delete (segments go by retention.ms and retention.bytes), compact (of each key the last record stays, and no record without a key), or both. Empty keeps everything."},
	{Name: KeyGzipLevel, Type: ConfigInt, Default: "-1", Min: -1, Max: 9,
		Doc: "Level for compression.type=gzip, from 1 to 9; -1 is the codec's own."},
	{Name: KeyLZ4Level, Type: ConfigInt, Default: "9", Min: 1, Max: 17,
		Doc: "Level for compression.type=lz4; 9 is the highest that differs."},
	{Name: KeyCompression, Type: ConfigString, Default: CompressionProducer,
		Values: []string{CompressionProducer, "uncompressed", "gzip", "snappy", "lz4", "zstd"},
		Doc:    "How batches are stored: as the producer compressed them, or compressed again by the leader where the producer used something else."},
	{Name: KeyZstdLevel, Type: ConfigInt, Default: "3", Min: -131072, Max: 22,
		Doc: "Level for compression.type=zstd."},
	{Name: KeyDeleteRetention, Type: ConfigLong, Default: "86400000", Min: 0, Max: math.MaxInt64,
		Doc: "Milliseconds that a record without a value (a tombstone) stays in a compacted log once everything before it is clean. It also stays while a replica is away. A reader that takes longer to read the log may miss deletions."},
	{Name: "errors.deadletterqueue.group.enable", Type: ConfigBoolean, Default: "false", Values: booleans,
		Doc: "No effect: any topic can take the dead letters of a share group, and ACLs say who may choose it."},
	{Name: "file.delete.delay.ms", Type: ConfigLong, Default: "60000", Min: 0, Max: math.MaxInt64,
		Doc: "No effect: segments are deleted at once, and reads that are under way finish."},
	{Name: "flush.messages", Type: ConfigLong, Default: unlimited, Min: 1, Max: math.MaxInt64,
		Doc: "No effect: flush.policy says when records are synced, by default before each acknowledgement."},
	{Name: KeyFlushMs, Type: ConfigLong, Default: "100", Min: 0, Max: math.MaxInt64,
		Doc: "Milliseconds between syncs under flush.policy=interval."},
	{Name: KeyFlushPolicy, Type: ConfigString, Default: FlushSync, NonReliable: FlushOS,
		Values: []string{FlushSync, FlushInterval, FlushOS},
		Doc:    "When appended records are synced: sync (before an ack, on every replica that counts), interval (each flush.ms; a power loss of all replicas at once loses what is younger), os (never by the broker)."},
	{Name: KeyFollowerThrottled, Type: ConfigList, Default: "",
		Doc: "Replicas, as PARTITION:BROKER or * for all, that catch up within their broker's " +
			"follower.replication.throttled.rate."},
	{Name: KeyIndexInterval, Type: ConfigInt, Default: "16384", Min: 0, Max: math.MaxInt32,
		Doc: "Bytes between two entries of a segment's index. In force when a log is opened."},
	{Name: keyInternalSegment, Type: ConfigInt, Default: "268435456", Min: math.MinInt32, Max: math.MaxInt32,
		IsHidden: true, Doc: "Replaces segment.bytes while it is set. Tests written for Kafka use it."},
	{Name: keyKeyValidation, Type: ConfigString, Default: "off", Values: validationDepths, IsHidden: true,
		Doc: "As value.schema.validation, for keys."},
	{Name: keyKeyStrategy, Type: ConfigString, Default: subjectStrategies[0], Values: subjectStrategies,
		IsHidden: true, Doc: "As value.subject.name.strategy, for keys."},
	{Name: KeyLeaderThrottled, Type: ConfigList, Default: "",
		Doc: "Replicas, as PARTITION:BROKER or * for all, that as leaders feed others within their broker's " +
			"leader.replication.throttled.rate."},
	{Name: KeyLocalRetentionBytes, Type: ConfigLong, Default: "-2", Min: -2, Max: math.MaxInt64,
		Doc: "Bytes of a tiered partition that each replica keeps on its disk; -2 for retention.bytes, -1 for no bound."},
	{Name: KeyLocalRetentionMs, Type: ConfigLong, Default: "-2", Min: -2, Max: math.MaxInt64,
		Doc: "Milliseconds that a record of a tiered topic stays on the disks; -2 for retention.ms, -1 for ever."},
	{Name: KeyMaxCompactionLag, Type: ConfigLong, Default: unlimited, Min: 1, Max: math.MaxInt64,
		Doc: "Milliseconds after which a record is compacted, however little of the log is new."},
	{Name: KeyMaxDecompressed, Type: ConfigInt, Default: "2147483639", Min: 1, Max: decompressedMax,
		Doc: "Largest record of a compressed batch, in bytes once it is decompressed."},
	{Name: KeyMaxMessage, Type: ConfigInt, Default: "1048588", Min: 0, Max: math.MaxInt32,
		Doc: "Largest record batch in bytes; at most 64 MiB are in force."},
	{Name: KeyTimestampAfter, Type: ConfigLong, Default: unlimited, Min: 0, Max: math.MaxInt64,
		Doc: "Milliseconds that a record's time may be ahead of the broker's clock. Kafka 4 has one hour, since times in the future keep its retention from working; here retention goes by the time of the append."},
	{Name: KeyTimestampBefore, Type: ConfigLong, Default: unlimited, Min: 0, Max: math.MaxInt64,
		Doc: "Milliseconds that a record's time may be behind the broker's clock."},
	{Name: KeyTimestampType, Type: ConfigString, Default: TimestampCreate, Values: []string{TimestampCreate, TimestampAppend},
		Doc: "Whose time records have: the producer's (CreateTime), or the leader's when it appends them (LogAppendTime)."},
	{Name: KeyDirtyRatio, Type: ConfigDouble, Default: "0.5", Min: 0, Max: 1,
		Doc: "Share of a compacted log that must be new since it was last cleaned, before it is cleaned again."},
	{Name: KeyMinCompactionLag, Type: ConfigLong, Default: "0", Min: 0, Max: math.MaxInt64,
		Doc: "Milliseconds that a record stays in a compacted log, whatever follows it."},
	{Name: KeyMinISR, Type: ConfigInt, Default: "2", NonReliable: "1", Min: 1, Max: math.MaxInt32,
		Doc: "In-sync replicas needed to commit; lowered to the replication factor, or to the number of brokers, where that is smaller."},
	{Name: "preallocate", Type: ConfigBoolean, Default: "false", Values: []string{"true", "false"},
		Doc: "No effect: the journal, which small appends are synced to, is preallocated for all topics."},
	{Name: keyCopyLagBytes, Type: ConfigLong, Default: "-1", Min: -1, Max: math.MaxInt64,
		Doc: "Bytes that follow a segment before it is uploaded, unless remote.copy.lag.ms has passed; " +
			"-1 for the local retention."},
	{Name: keyCopyLagMs, Type: ConfigLong, Default: "0", Min: -1, Max: math.MaxInt64,
		Doc: "Milliseconds that a segment waits for its upload; 0 for none, -1 for the local retention."},
	{Name: keyCopyDisable, Type: ConfigBoolean, Default: "false", Values: booleans,
		Doc: "Stops the uploads of a tiered topic. What is in the remote store can still be read."},
	{Name: keyDeleteOnDisable, Type: ConfigBoolean, Default: "false", Values: booleans,
		Doc: "Allows remote.storage.enable to become false, which deletes the records in the remote store."},
	{Name: KeyRemoteStorage, Type: ConfigBoolean, Default: "false", Values: booleans,
		Doc: "Whether records go to the remote store, so that replicas keep and copy only the newest."},
	{Name: KeyRestoreBackup, Type: ConfigString, Default: "",
		Doc: "Set by `ister admin backup restore` until the topic is whole: the backup and the topic in it that the " +
			"records come from. A restore that was interrupted goes on only with the same."},
	{Name: KeyRestoring, Type: ConfigBoolean, Default: "false", Values: []string{"true", "false"},
		Doc: "While true, only `ister admin backup restore` writes and reads the topic. To other clients its partitions " +
			"have no leader, so they wait."},
	{Name: KeyRetentionBytes, Type: ConfigLong, Default: "-1", Min: math.MinInt64, Max: math.MaxInt64,
		Doc: "Bytes kept for each partition where cleanup.policy has delete; below 0 for no bound."},
	{Name: KeyRetentionMs, Type: ConfigLong, Default: "604800000", Min: -1, Max: math.MaxInt64,
		Doc: "Milliseconds that a record is kept after its first append where cleanup.policy has delete; -1 for ever. " +
			"A segment goes once its last record is that old, also the open one."},
	{Name: KeySegmentBytes, Type: ConfigInt, Default: "268435456", Min: 14, Max: math.MaxInt32,
		Doc: "Bytes at which a segment file is closed; at least 16 KiB are in force."},
	{Name: "segment.index.bytes", Type: ConfigInt, Default: "10485760", Min: 4, Max: math.MaxInt32,
		Doc: "No effect: an index grows with its segment."},
	{Name: "segment.jitter.ms", Type: ConfigLong, Default: "0", Min: 0, Max: math.MaxInt64,
		Doc: "No effect: segments that are due are closed one after the other, and synced by the flusher's rounds."},
	{Name: KeySegmentMs, Type: ConfigLong, Default: "604800000", Min: 1, Max: math.MaxInt64,
		Doc: "Milliseconds after its first record at which a segment file is closed, full or not, so that " +
			"compaction reaches it. A shorter retention.ms closes it earlier."},
	{Name: KeyUnclean, Type: ConfigBoolean, Default: "false", Values: []string{"false"},
		Why: "a replica that may lack committed records never leads by itself: bring back a node that has them",
		Doc: "Always false: a replica that is neither in the ISR nor an eligible leader replica never becomes leader by itself."},
	{Name: keyValueValidation, Type: ConfigString, Default: "off", Values: validationDepths, IsHidden: true,
		Doc: "Which values are taken: all (off), those that name a version of their subject in the schema registry (id), " +
			"or those that also match that schema (payload). Null passes."},
	{Name: keyValueStrategy, Type: ConfigString, Default: subjectStrategies[0], Values: subjectStrategies,
		IsHidden: true, Doc: "The subject of a value: TOPIC-value, the full name of its record, or TOPIC-NAME."},
})

// withBrokerNames fills in the names that Kafka has for the brokers' defaults of topic settings.
func withBrokerNames(keys []ConfigKey) []ConfigKey {
	names := map[string][]string{
		KeyCleanup:             {BrokerCleanup},
		KeyRetentionMs:         {"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
		KeySegmentMs:           {"log.roll.ms", "log.roll.hours"},
		KeyCompression:         {KeyCompression},
		KeyGzipLevel:           {KeyGzipLevel},
		KeyLZ4Level:            {KeyLZ4Level},
		KeyZstdLevel:           {KeyZstdLevel},
		KeyMaxDecompressed:     {KeyMaxDecompressed},
		KeyMinISR:              {KeyMinISR},
		KeyUnclean:             {KeyUnclean},
		KeyDeleteRetention:     {"log.cleaner.delete.retention.ms"},
		KeyDirtyRatio:          {"log.cleaner.min.cleanable.ratio"},
		KeyFlushMs:             {"log.flush.interval.ms"},
		KeyIndexInterval:       {"log.index.interval.bytes"},
		KeyMaxCompactionLag:    {"log.cleaner.max.compaction.lag.ms"},
		KeyMaxMessage:          {"message.max.bytes"},
		KeyMinCompactionLag:    {"log.cleaner.min.compaction.lag.ms"},
		KeyRetentionBytes:      {"log.retention.bytes"},
		KeySegmentBytes:        {"log.segment.bytes"},
		KeyTimestampAfter:      {"log.message.timestamp.after.max.ms"},
		KeyTimestampBefore:     {"log.message.timestamp.before.max.ms"},
		KeyTimestampType:       {"log.message.timestamp.type"},
		"file.delete.delay.ms": {"log.segment.delete.delay.ms"},
		"flush.messages":       {"log.flush.interval.messages"},
		KeyLocalRetentionBytes: {"log.local.retention.bytes"},
		KeyLocalRetentionMs:    {"log.local.retention.ms"},
		"preallocate":          {"log.preallocate"},
		keyCopyLagBytes:        {"log.remote.copy.lag.bytes"},
		keyCopyLagMs:           {"log.remote.copy.lag.ms"},
		"segment.index.bytes":  {"log.index.size.max.bytes"},
		"segment.jitter.ms":    {"log.roll.jitter.ms"},
	}
	for i := range keys {
		keys[i].Broker = names[keys[i].Name]
	}
	return keys
}

// formerSettings are what Kafka had before version 4, and what to do instead.
var formerSettings = map[string]string{
	"message.format.version":              "leave it out: format 2 is the only one",
	"message.downconversion.enable":       "leave it out: records are served as they are stored",
	"message.timestamp.difference.max.ms": "use " + KeyTimestampBefore + " and " + KeyTimestampAfter,
}
