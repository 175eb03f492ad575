package metadata

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/spelling"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// ConfigType is the type of a topic setting, by Kafka's names.
type ConfigType string

// The types.
const (
	ConfigInt     ConfigType = "int"
	ConfigLong    ConfigType = "long"
	ConfigDouble  ConfigType = "double"
	ConfigBoolean ConfigType = "boolean"
	ConfigString  ConfigType = "string"
	ConfigList    ConfigType = "list" // values separated by commas
)

// ConfigKey describes one topic setting.
type ConfigKey struct {
	Name    string
	Type    ConfigType
	Default string
	// NonReliable is the default of non_reliable topics, where it differs.
	NonReliable string
	// Min and Max are the inclusive bounds of numbers.
	Min, Max int64
	// Values are the allowed values of strings and booleans, and the elements that a list may
	// have. A string or list without them may hold anything.
	Values []string
	// Why says why no other value is allowed, where a user of Kafka would expect one.
	Why string
	Doc string
	// Broker names the settings of brokers that give a topic setting its default, the one that counts first.
	Broker []string
	// IsHidden keeps a setting out of descriptions while it is not set.
	IsHidden bool
}

// number returns the value of a setting that Check has accepted.
func (t *Topic) number(name string) int64 {
	v, _ := t.Setting(name)
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("metadata: topic %s: stored setting %s=%q is not a number", t.Name, name, v))
	}
	return n
}

// LookupConfig finds a setting by name.
func LookupConfig(name string) (ConfigKey, bool) {
	i, ok := configIndex[name]
	if !ok {
		return ConfigKey{}, false
	}
	return ConfigKeys[i], true
}

var settingNames = func() []string {
	return xslices.Map(ConfigKeys, func(k ConfigKey) string { return k.Name })
}()

var configIndex = func() map[string]int {
	index := make(map[string]int, len(ConfigKeys))
	for i, k := range ConfigKeys {
		index[k.Name] = i
	}
	return index
}()

// DefaultFor is the setting's default in a dispatch class.
func (k ConfigKey) DefaultFor(d Dispatch) string {
	if d == NonReliable && k.NonReliable != "" {
		return k.NonReliable
	}
	return k.Default
}

// settingBytesMax bounds the value of a setting that may be any text.
const settingBytesMax = 255

// Check judges one value.
func (k ConfigKey) Check(value string) error {
	expected := ""
	switch k.Type {
	case ConfigInt, ConfigLong:
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < k.Min || n > k.Max {
			expected = fmt.Sprintf("a whole number from %d to %d", k.Min, k.Max)
		}
	case ConfigDouble:
		if n, err := strconv.ParseFloat(value, 64); err != nil || !(n >= float64(k.Min) && (n <= float64(k.Max) || k.Max == math.MaxInt64)) {
			expected = fmt.Sprintf("a number from %d to %d", k.Min, k.Max)
		}
	case ConfigList:
		elements := listed(value)
		isUnknown := func(v string) bool { return !slices.Contains(k.Values, v) }
		if k.Values != nil && (len(elements) == 0 && value != "" || slices.ContainsFunc(elements, isUnknown)) {
			expected = "a list of " + strings.Join(k.Values, ", ")
		}
	default:
		if k.Values == nil && len(value) > settingBytesMax {
			expected = fmt.Sprintf("at most %d bytes", settingBytesMax)
		} else if k.Values != nil && !slices.Contains(k.Values, value) {
			expected = "one of " + strings.Join(k.Values, ", ")
		}
	}
	if expected == "" {
		return nil
	}
	if len(k.Values) == 1 {
		expected = k.Values[0]
	}
	if k.Why != "" {
		expected += ", since " + k.Why
	}
	return refusal.New(refusal.InvalidConfig, k.Name, fmt.Sprintf("%s is %q, expected %s", k.Name, value, expected), "correct the value")
}

// checkNew judges a value that is being set. It also refuses what Check has to let pass because topics and backups
// may hold it.
func (k ConfigKey) checkNew(value string) error {
	expected := ""
	switch k.Name {
	case KeyGzipLevel:
		if k.KafkaForm(value) == "0" {
			expected = "a level from 1 to 9, or -1"
		}
	case KeyLeaderThrottled, KeyFollowerThrottled:
		if _, isValid := parseReplicaList(value); !isValid {
			expected = "* or a list of PARTITION:BROKER"
		}
	case "log.retention.ms", "log.retention.minutes", "log.retention.hours":
		if k.KafkaForm(value) == "0" {
			expected = "1 or more, or -1 for ever"
		}
	}
	if expected == "" {
		return k.Check(value)
	}
	return refusal.New(refusal.InvalidConfig, k.Name,
		fmt.Sprintf("%s is %q, expected %s", k.Name, value, expected), "correct the value")
}

// checkChanged judges all explicit settings of a topic, and by checkNew those that differ from what it had.
func checkChanged(had, config map[string]string) error {
	if err := CheckConfig(config); err != nil {
		return err
	}
	for _, name := range sortedKeys(config) {
		if k, _ := LookupConfig(name); had[name] != config[name] {
			if err := k.checkNew(config[name]); err != nil {
				return err
			}
		}
	}
	return nil
}

// CheckConfig judges a whole set of explicit settings.
func CheckConfig(config map[string]string) error {
	for _, name := range sortedKeys(config) {
		k, known := LookupConfig(name)
		if !known {
			return errUnknownSetting(name)
		}
		if err := k.Check(config[name]); err != nil {
			return err
		}
	}
	t := &Topic{Config: config}
	if least, most := t.number(KeyMinCompactionLag), t.number(KeyMaxCompactionLag); least > most {
		return refusal.New(refusal.InvalidConfig, KeyMinCompactionLag,
			fmt.Sprintf("%s is %d, which is more than %s with %d", KeyMinCompactionLag, least, KeyMaxCompactionLag, most), "lower the first, or raise the second")
	}
	return nil
}

func errUnknownSetting(name string) error {
	if instead, ok := formerSettings[name]; ok {
		return refusal.New(refusal.InvalidConfig, name, fmt.Sprintf("setting %q was removed from Kafka with version 4", name), instead)
	}
	advice := "use one of " + strings.Join(settingNames, ", ")
	if near := spelling.Nearest(name, settingNames); near != "" {
		advice = "did you mean " + near + "?"
	}
	return refusal.New(refusal.InvalidConfig, name, fmt.Sprintf("setting %q is not known", name), advice)
}

// Setting is the value in force and whether it was set explicitly.
func (t *Topic) Setting(name string) (value string, explicit bool) {
	if v, ok := t.Config[name]; ok {
		return v, true
	}
	if v, ok := t.inherited(name); ok {
		return v, false
	}
	k, _ := LookupConfig(name)
	return k.DefaultFor(t.Dispatch), false
}

// MinISR is min.insync.replicas as set; see Image.MinISR for what is in force.
func (t *Topic) MinISR() int { return int(t.number(KeyMinISR)) }

// FlushSync reports whether records are synced before an ack.
func (t *Topic) FlushSync() bool { v, _ := t.Setting(KeyFlushPolicy); return v == FlushSync }

// FlushInterval is the milliseconds between syncs, 0 unless flush.policy is
// interval.
func (t *Topic) FlushInterval() int64 {
	if v, _ := t.Setting(KeyFlushPolicy); v != FlushInterval {
		return 0
	}
	return max(1, t.number(KeyFlushMs))
}

// SegmentBytes is the size at which a segment is closed.
func (t *Topic) SegmentBytes() int64 {
	if _, isSet := t.Config[keyInternalSegment]; isSet {
		return max(t.number(keyInternalSegment), minSegmentBytes)
	}
	return max(t.number(KeySegmentBytes), minSegmentBytes)
}

// minSegmentBytes is the size of the smallest segments: each takes a file.
const minSegmentBytes = 16 << 10

// IndexInterval is the bytes between two entries of a segment's index.
func (t *Topic) IndexInterval() int { return max(1, int(t.number(KeyIndexInterval))) }

// SegmentMs is the age at which a segment is closed.
func (t *Topic) SegmentMs() int64 { return t.number(KeySegmentMs) }

// Deletes and Compacts say what cleanup.policy asks for. Both may be true.
func (t *Topic) Deletes() bool { return t.cleanup(CleanupDelete) }

// Restoring reports whether records come back from a backup, at the offsets that they had.
func (t *Topic) Restoring() bool {
	v, _ := t.Setting(KeyRestoring)
	return v == "true"
}

// Compacts reports whether only the last record of each key has to stay.
func (t *Topic) Compacts() bool { return t.cleanup(CleanupCompact) }

func (t *Topic) cleanup(policy string) bool {
	v, _ := t.Setting(KeyCleanup)
	return slices.Contains(listed(v), policy)
}

// RetentionMs is how long closed segments are kept; -1 for ever.
func (t *Topic) RetentionMs() int64 {
	if !t.Deletes() {
		return -1
	}
	return t.number(KeyRetentionMs)
}

// RetentionBytes is how much is kept for each partition; -1 for no bound.
func (t *Topic) RetentionBytes() int64 {
	if !t.Deletes() {
		return -1
	}
	return max(-1, t.number(KeyRetentionBytes))
}

// MaxMessageBytes bounds one record batch.
func (t *Topic) MaxMessageBytes() int { return t.Rules().BatchBytesMax }

// Rules is what the settings ask of records that clients produce.
func (t *Topic) Rules() *record.Rules {
	if t.rules != nil {
		return t.rules
	}
	return t.makeRules() // of a topic that is in no image
}

func (t *Topic) makeRules() *record.Rules {
	kind, _ := t.Setting(KeyTimestampType)
	codec, _ := t.Setting(KeyCompression)
	r := &record.Rules{
		BatchBytesMax: int(min(t.number(KeyMaxMessage), maxMessageBytes)),
		Keyed:         t.Compacts(),
		AppendTime:    kind == TimestampAppend,
		BeforeMax:     t.number(KeyTimestampBefore),
		AfterMax:      t.number(KeyTimestampAfter),
		Codec:         codecs[codec],
		Restoring:     t.Restoring(),
		Key:           t.validation(keyKeyValidation, keyKeyStrategy),
		Value:         t.validation(keyValueValidation, keyValueStrategy),
	}
	if n := t.number(KeyMaxDecompressed); n < decompressedMax {
		r.RecordBytesMax = int(n)
	}
	switch r.Codec {
	case record.Gzip:
		r.Level = int(t.number(KeyGzipLevel))
	case record.LZ4:
		r.Level = int(t.number(KeyLZ4Level))
	case record.Zstd:
		r.Level = int(t.number(KeyZstdLevel))
	}
	r.Complete()
	return r
}

func (t *Topic) validation(depthKey, strategyKey string) record.Validation {
	depth, _ := t.Setting(depthKey)
	strategy, _ := t.Setting(strategyKey)
	return record.Validation{
		Depth:    record.ValidationDepth(slices.Index(validationDepths, depth)),
		Strategy: record.SubjectStrategy(slices.Index(subjectStrategies, strategy)),
	}
}

// maxMessageBytes is the largest batch that any topic takes: a request has to fit into a
// broker's memory beside those of others.
const maxMessageBytes = 64 << 20

var codecs = map[string]record.Codec{
	CompressionProducer: record.AnyCodec, "uncompressed": record.None,
	"gzip": record.Gzip, "snappy": record.Snappy, "lz4": record.LZ4, "zstd": record.Zstd,
}

// Compaction is what the settings ask of the cleaner.
type Compaction struct {
	// DirtyRatio is the least share of the log that must be new since it was last cleaned.
	DirtyRatio float64
	// Records are left alone for LagMin milliseconds, and cleaned after LagMax whatever the ratio is.
	LagMin, LagMax int64
	// DeleteRetention is how many milliseconds a tombstone stays after the log was cleaned up to it.
	DeleteRetention int64
}

// Compaction is nil for topics that are not compacted.
func (t *Topic) Compaction() *Compaction {
	if !t.Compacts() {
		return nil
	}
	v, _ := t.Setting(KeyDirtyRatio)
	ratio, err := strconv.ParseFloat(v, 64)
	if err != nil {
		ratio = math.NaN() // never cleans by ratio; Check lets no such value in
	}
	lagMin := t.number(KeyMinCompactionLag) // One of the two lags may be inherited, and contradict the other.
	return &Compaction{
		DirtyRatio: ratio, LagMin: lagMin, LagMax: max(lagMin, t.number(KeyMaxCompactionLag)),
		DeleteRetention: t.number(KeyDeleteRetention),
	}
}

// ThrottledReplicas reads KeyLeaderThrottled or KeyFollowerThrottled.
func (t *Topic) ThrottledReplicas(name string) ReplicaList {
	list, _ := parseReplicaList(t.Config[name])
	return list
}
