package metadata

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&ConfigureGroup{}, "configure_group", Everywhere)
	brokerBounds = append(brokerBounds, groupBoundPairs()...)
	registerResult(&GroupResult{}, "group")
	registerRecord(&GroupConfigured{}, "group_configured")
}

// ConfigureGroup changes the settings of a consumer or share group, which need not exist yet. Set,
// Delete and Replace are as in AlterTopic. Result: GroupResult.
type ConfigureGroup struct {
	Group   string            `json:"group"`
	Set     map[string]string `json:"set,omitempty"`
	Delete  []string          `json:"delete,omitempty"`
	Replace bool              `json:"replace,omitempty"`
	// ValidateOnly decides and writes nothing.
	ValidateOnly bool `json:"validate_only,omitempty"`
	// AsKafka also refuses what Kafka does: a session that is not longer than the heartbeat interval, and any dead letter
	// topic that begins with two underscores. The admin API takes both, since backups may hold them.
	AsKafka bool `json:"as_kafka,omitempty"`
}

// GroupResult is the explicit settings of a group after a change.
type GroupResult struct {
	Config map[string]string `json:"config,omitempty"`
}

// GroupConfigured is all explicit settings of a group; none forget it.
type GroupConfigured struct {
	Group  string            `json:"group"`
	Config map[string]string `json:"config,omitempty"`
}

func (r *GroupConfigured) apply(d *draft) {
	if groups := own(&d.groups, &d.image.Groups); len(r.Config) == 0 {
		delete(groups, r.Group)
	} else {
		groups[r.Group] = r.Config
	}
}

// The keys of the settings of groups.
const (
	KeyConsumerSession    = "consumer.session.timeout.ms"
	KeyConsumerHeartbeat  = "consumer.heartbeat.interval.ms"
	KeyConsumerAssignment = "consumer.assignment.interval.ms"
	KeyConsumerOffload    = "consumer.assignor.offload.enable"
	KeyShareAssignment    = "share.assignment.interval.ms"
	KeyShareOffload       = "share.assignor.offload.enable"
	KeyShareSession       = "share.session.timeout.ms"
	KeyShareHeartbeat     = "share.heartbeat.interval.ms"
	KeyShareLock          = "share.record.lock.duration.ms"
	KeyShareDeliveries    = "share.delivery.count.limit"
	KeyShareLocksMax      = "share.partition.max.record.locks"
	KeyShareReset         = "share.auto.offset.reset"
	KeyShareIsolation     = "share.isolation.level"
	KeyShareKeyOrder      = "share.key.ordering.enable"
	KeyShareRenew         = "share.renew.acknowledge.enable"
	KeyDeadLetterTopic    = "errors.deadletterqueue.topic.name"
	KeyDeadLetterCopy     = "errors.deadletterqueue.copy.record.enable"
)

// The values of share.auto.offset.reset, beside by_duration:PT1H and the like.
const (
	ResetEarliest = "earliest"
	ResetLatest   = "latest"
	resetDuration = "by_duration:"
)

// ReadCommitted is the value of share.isolation.level that leaves aborted records out.
const ReadCommitted = "read_committed"

// GroupKeys lists every setting of groups, by name, as in Kafka.
var GroupKeys = append([]ConfigKey{
	{Name: KeyConsumerAssignment, Type: ConfigInt, Default: "500", Min: 0, Max: 15_000,
		Doc: "Least milliseconds between two assignments of a group with group.protocol=consumer. " +
			"Members that join meanwhile share the next one."},
	{Name: KeyConsumerOffload, Type: ConfigBoolean, Default: "false", Values: []string{"true", "false"},
		Doc: offloadDoc},
	{Name: KeyConsumerHeartbeat, Type: ConfigInt, Default: "5000", Min: 500, Max: 60_000,
		Doc: "Milliseconds between heartbeats of consumers with group.protocol=consumer. While the group changes they are asked for one every half second."},
	{Name: KeyConsumerSession, Type: ConfigInt, Default: "45000", Min: 1000, Max: 1_800_000,
		Doc: "Milliseconds of silence after which such a consumer is taken for dead. " + sessionDoc},
	{Name: KeyDeadLetterCopy, Type: ConfigBoolean, Default: "true", Values: []string{"true", "false"},
		Doc: "Whether records in the dead letter topic have their key, value and headers, or only say where they were."},
	{Name: KeyDeadLetterTopic, Type: ConfigString, Default: "",
		Doc: "Topic that gets the records which a share group rejects or has delivered too often. Empty: they are dropped."},
	{Name: KeyShareAssignment, Type: ConfigInt, Default: "500", Min: 0, Max: 15_000,
		Doc: "Least milliseconds between two assignments of a share group."},
	{Name: KeyShareOffload, Type: ConfigBoolean, Default: "false", Values: []string{"true", "false"},
		Doc: offloadDoc},
	{Name: KeyShareReset, Type: ConfigString, Default: ResetLatest, Values: []string{ResetEarliest, ResetLatest, resetDuration + "PT1H"},
		Doc: "Where a share group begins in a topic that it never read: earliest, latest, or by_duration: and an " +
			"ISO 8601 duration for what is younger than that."},
	{Name: KeyShareDeliveries, Type: ConfigInt, Default: "5", Min: 1, Max: 1000,
		Doc: "How often a record is delivered to a share group before it is given up."},
	{Name: KeyShareHeartbeat, Type: ConfigInt, Default: "5000", Min: 500, Max: 60_000,
		Doc: "Milliseconds between heartbeats of share consumers."},
	{Name: KeyShareIsolation, Type: ConfigString, Default: "read_uncommitted", Values: []string{"read_uncommitted", ReadCommitted},
		Doc: "Whether a share group gets records of transactions that are open or were aborted."},
	{Name: KeyShareKeyOrder, Type: ConfigBoolean, Default: "false", Values: []string{"true", "false"},
		Doc: "Whether the records of a key are delivered one at a time, in the order of their offsets. Kafka has no such setting."},
	{Name: KeyShareLocksMax, Type: ConfigInt, Default: "2000", Min: 100, Max: 10_000,
		Doc: "How many records of a partition may be between the first that is not done and the last that was delivered."},
	{Name: KeyShareLock, Type: ConfigInt, Default: "30000", Min: 1000, Max: 3_600_000,
		Doc: "Milliseconds for which a delivered record is locked. Then it is delivered again."},
	{Name: KeyShareRenew, Type: ConfigBoolean, Default: "true", Values: []string{"true", "false"},
		Doc: "Whether consumers may prolong their locks."},
	{Name: KeyShareSession, Type: ConfigInt, Default: "45000", Min: 1000, Max: 1_800_000,
		Doc: "Milliseconds of silence after which a share consumer is taken for dead. " + sessionDoc},
}, streamsKeys...)

const sessionDoc = "Unless the heartbeat interval is shorter than this, a third of this is used for it."

const offloadDoc = "Has no effect: it chooses one of Kafka's thread pools, and the assignment is the same with either."

// sessionKeys pairs each session timeout with the heartbeat interval that has to be shorter.
var sessionKeys = []struct{ session, heartbeat string }{
	{KeyConsumerSession, KeyConsumerHeartbeat},
	{KeyShareSession, KeyShareHeartbeat},
	{KeyStreamsSession, KeyStreamsHeartbeat},
}

const (
	// GroupsConfiguredMax bounds the groups with settings of their own.
	GroupsConfiguredMax = 10_000
	// groupNameMax bounds their names, in bytes.
	groupNameMax = 1024
)

const (
	// BatchBytesCeiling is the most that max.message.bytes counts for.
	BatchBytesCeiling = maxMessageBytes
	// deadLetterOverhead is room for the headers that say where a dead letter comes from. They hold a group id.
	deadLetterOverhead = 64 << 10
)

// DeadLetterConfig is the settings of a dead letter topic that a broker creates for records of up to some size. They do
// not follow the cluster's defaults, by which letters could be too large, or be compacted away.
func DeadLetterConfig(recordBytesMax int) map[string]string {
	return map[string]string{
		KeyMaxMessage: strconv.Itoa(min(recordBytesMax+deadLetterOverhead, BatchBytesCeiling)),
		KeyCleanup:    "delete",
	}
}

// isoDuration matches what java.time.Duration parses: the sign, days, hours, minutes and seconds.
var isoDuration = regexp.MustCompile(
	`^by_duration:(?i)([-+]?)P(?:([-+]?\d+)D)?(?:T(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+(?:[.,]\d{0,9})?)S)?)?$`)

// resetAgeMax stands for every longer age, which a time.Duration may not hold. No record is that old.
const resetAgeMax = 200 * 365 * 24 * time.Hour

// ResetAge is how far back a share group begins with by_duration; false for other values and negative durations.
func ResetAge(value string) (time.Duration, bool) {
	parts := isoDuration.FindStringSubmatch(value)
	if parts == nil || strings.ContainsAny(value[len(value)-1:], "PpTt") {
		return 0, false
	}
	var seconds float64
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, err := strconv.ParseFloat(strings.Replace(cmp.Or(parts[i+2], "0"), ",", ".", 1), 64)
		if err != nil {
			return 0, false
		}
		seconds += n * unit.Seconds()
	}
	if parts[1] == "-" {
		seconds = -seconds
	}
	if seconds < 0 {
		return 0, false
	}
	return time.Duration(min(seconds, resetAgeMax.Seconds()) * float64(time.Second)), true
}

// GroupKey finds a setting of groups by name.
func GroupKey(name string) (ConfigKey, bool) {
	return xslices.Find(GroupKeys, func(k ConfigKey) bool { return k.Name == name })
}

// boundedSuffixes are the settings that brokers bound for each type of groups, without the type.
var boundedSuffixes = []string{
	"assignment.interval.ms", "delivery.count.limit", "heartbeat.interval.ms", "partition.max.record.locks",
	"record.lock.duration.ms", "session.timeout.ms",
}

// groupBoundNames names the settings of brokers that bound a group setting, such as group.share.min.session.timeout.ms.
func groupBoundNames(name string) (least, most string, isBounded bool) {
	kind, rest, _ := strings.Cut(name, ".")
	if !slices.Contains(boundedSuffixes, rest) {
		return "", "", false
	}
	return "group." + kind + ".min." + rest, "group." + kind + ".max." + rest, true
}

// groupBoundKeys makes those settings of brokers. Times may be bounded anywhere, counts only within their range.
func groupBoundKeys(k ConfigKey) []BrokerKey {
	least, most, isBounded := groupBoundNames(k.Name)
	if !isBounded {
		return nil
	}
	bound := func(name string, standard int64, word string) BrokerKey {
		key := ConfigKey{Name: name, Type: k.Type, Default: strconv.FormatInt(standard, 10), Min: k.Min, Max: k.Max}
		if strings.HasSuffix(name, ".ms") {
			key.Min, key.Max = min(k.Min, 1), math.MaxInt32
		}
		key.Doc = word + " " + k.Name + " of a group. One that is set beyond it counts as this."
		return BrokerKey{ConfigKey: key, Scope: ClusterWide}
	}
	return []BrokerKey{bound(least, k.Min, "Least"), bound(most, k.Max, "Greatest")}
}

// groupBoundPairs lists the names of all such bounds, each lower one with its upper one.
func groupBoundPairs() [][2]string {
	var out [][2]string
	for _, k := range GroupKeys {
		if least, most, isBounded := groupBoundNames(k.Name); isBounded {
			out = append(out, [2]string{least, most})
		}
	}
	return out
}

// boundedGroupKey is GroupKey with the range that the cluster allows.
func (im *Image) boundedGroupKey(name string) (ConfigKey, bool) {
	k, isKnown := GroupKey(name)
	if least, most, isBounded := groupBoundNames(name); isBounded {
		k.Min, k.Max = im.BrokerNumber(model.NoNode, least, k.Min), im.BrokerNumber(model.NoNode, most, k.Max)
		k.Why = least + " and " + most + " say so"
	}
	return k, isKnown
}

// GroupSetting is the value in force for a group, and whether it was set explicitly.
func (im *Image) GroupSetting(group, name string) (value string, explicit bool) {
	value, explicit = im.Groups[group][name]
	isSet := explicit
	if !isSet {
		value, isSet = im.BrokerConfig[model.NoNode][GroupDefaultName(name)]
	}
	if !isSet {
		k, _ := GroupKey(name)
		value = k.Default
		if len(im.BrokerConfig[model.NoNode]) == 0 {
			return value, false
		}
	}
	// The bounds may have changed since the value was set.
	if k, _ := im.boundedGroupKey(name); k.Type == ConfigInt {
		if n, err := strconv.ParseInt(value, 10, 64); err == nil && (n < k.Min || n > k.Max) {
			value = strconv.FormatInt(min(max(n, k.Min), k.Max), 10)
		}
	}
	return value, explicit
}

// GroupNumber is GroupSetting for numbers.
func (im *Image) GroupNumber(group, name string) int {
	v, _ := im.GroupSetting(group, name)
	n, _ := strconv.Atoi(v) // it was checked when it was set
	return n
}

// GroupDuration is GroupSetting for milliseconds.
func (im *Image) GroupDuration(group, name string) time.Duration {
	return time.Duration(im.GroupNumber(group, name)) * time.Millisecond
}

// checkGroupSetting judges a value that is being set. Stored values are not judged again, so that none of them
// blocks a change to another.
func (im *Image) checkGroupSetting(name, value string, asKafka bool) error {
	k, isKnown := im.boundedGroupKey(name)
	isInternal := model.TopicName{Namespace: model.DefaultNamespace, Topic: value}.IsInternal()
	_, isAge := ResetAge(value)
	switch {
	case !isKnown:
		return refusal.New(refusal.InvalidConfig, name, fmt.Sprintf("groups have no setting %q", name),
			"see docs/reference/group-settings.md for those they have")
	case name == KeyDeadLetterTopic && (isInternal || asKafka && strings.HasPrefix(value, "__")):
		// A dead letter has the key and value that a client wrote, which a coordinator would take for its own.
		return refusal.New(refusal.InvalidConfig, name,
			fmt.Sprintf("%s is %q, but names that begin with __ are for internal topics", name, value),
			"choose another topic")
	case name == KeyDeadLetterTopic, name == KeyShareReset && isAge:
		return nil
	}
	return k.Check(value)
}

// checkSessions refuses a change after which the members of a group would time out between two heartbeats.
func (im *Image) checkSessions(group string, config map[string]string) error {
	changed := *im
	changed.Groups = map[string]map[string]string{group: config}
	old := im.Groups[group]
	for _, k := range sessionKeys {
		if old[k.session] == config[k.session] && old[k.heartbeat] == config[k.heartbeat] {
			continue
		}
		session, heartbeat := changed.GroupNumber(group, k.session), changed.GroupNumber(group, k.heartbeat)
		if session <= heartbeat {
			return refusal.New(refusal.InvalidConfig, k.session,
				fmt.Sprintf("%s is %d, expected more than %s, which is %d", k.session, session, k.heartbeat, heartbeat),
				"change both in one request")
		}
	}
	return nil
}

func (c *ConfigureGroup) decide(im *Image, _ Env) (Decision, error) {
	old := im.Groups[c.Group]
	config := map[string]string{}
	if !c.Replace {
		maps.Copy(config, old)
	}
	for _, name := range c.Delete {
		delete(config, name)
	}
	set := canonical(c.Set, GroupKey)
	maps.Copy(config, set)
	switch {
	case c.Group == "" || len(c.Group) > groupNameMax:
		return Decision{}, refusal.New(refusal.InvalidGroup, refusal.OfGroup(c.Group),
			fmt.Sprintf("a group's name has 1 to %d bytes, this one has %d", groupNameMax, len(c.Group)), "correct the name")
	case old == nil && len(config) > 0 && len(im.Groups) >= GroupsConfiguredMax:
		return Decision{}, refusal.New(refusal.InvalidConfig, refusal.OfGroup(c.Group),
			fmt.Sprintf("%d groups have settings of their own, which is the most", len(im.Groups)),
			"take back those of groups that are not used, with --delete-config of `groups alter`")
	}
	for _, name := range sortedKeys(set) {
		if err := im.checkGroupSetting(name, set[name], c.AsKafka); err != nil {
			return Decision{}, err
		}
	}
	if err := im.checkSessions(c.Group, config); err != nil && c.AsKafka {
		return Decision{}, err
	}
	d := Decision{Result: &GroupResult{Config: config}}
	if !c.ValidateOnly && !maps.Equal(old, config) {
		d.Records = []Record{&GroupConfigured{Group: c.Group, Config: config}}
	}
	return d, nil
}

// The keys of the settings of streams groups.
const (
	KeyStreamsAssignment   = "streams.assignment.interval.ms"
	KeyStreamsHeartbeat    = "streams.heartbeat.interval.ms"
	KeyStreamsInitialDelay = "streams.initial.rebalance.delay.ms"
	KeyStreamsRecoveryLag  = "streams.acceptable.recovery.lag"
	KeyStreamsSession      = "streams.session.timeout.ms"
	KeyStreamsStandbys     = "streams.num.standby.replicas"
	KeyStreamsTags         = "streams.rack.aware.assignment.tags"
	KeyStreamsTaskOffsets  = "streams.task.offset.interval.ms"
)

// streamsKeys are the part of GroupKeys that is for streams groups, by name.
var streamsKeys = []ConfigKey{
	{Name: KeyStreamsRecoveryLag, Type: ConfigLong, Default: "10000", Min: 0, Max: math.MaxInt64,
		Doc: "Passed on to Kafka Streams, which applies it to warm-up tasks. As in Kafka 4.4, none are assigned."},
	{Name: KeyStreamsAssignment, Type: ConfigInt, Default: "1000", Min: 0, Max: 15_000,
		Doc: "Least milliseconds between two assignments of a group with group.protocol=streams."},
	{Name: "streams.assignor.name", Type: ConfigString, Default: "sticky", Values: []string{"sticky"},
		Why: "other assignors are Java plugins", Doc: "The assignor of tasks."},
	{Name: "streams.assignor.offload.enable", Type: ConfigBoolean, Default: "false", Values: []string{"true", "false"},
		Doc: offloadDoc},
	{Name: KeyStreamsHeartbeat, Type: ConfigInt, Default: "5000", Min: 500, Max: 60_000,
		Doc: "Milliseconds between heartbeats of stream threads; half a second while the group changes."},
	{Name: KeyStreamsInitialDelay, Type: ConfigInt, Default: "3000", Min: 0, Max: math.MaxInt32,
		Doc: "Milliseconds for which the first assignment waits for more members after one has joined an empty group."},
	{Name: KeyStreamsStandbys, Type: ConfigInt, Default: "0", Min: 0, Max: 10,
		Doc: "Standby tasks for each stateful task, each in another instance of the application."},
	{Name: "streams.num.warmup.replicas", Type: ConfigInt, Default: "2", Min: 0, Max: 20,
		Doc: "Has no effect: as in Kafka 4.4, no warm-up tasks are assigned."},
	{Name: KeyStreamsTags, Type: ConfigList, Default: "",
		Doc: "Keys of client tags, such as zone, in which a task and its standby tasks should differ."},
	{Name: KeyStreamsSession, Type: ConfigInt, Default: "45000", Min: 1000, Max: 1_800_000,
		Doc: "Milliseconds of silence after which a stream thread loses its tasks. " + sessionDoc},
	{Name: KeyStreamsTaskOffsets, Type: ConfigInt, Default: "60000", Min: 1000, Max: math.MaxInt32,
		Doc: "Milliseconds between a member's reports of the state that it has on disk, which the assignor prefers."},
}

// StreamsTags lists the keys of the client tags by which a streams group places its standby tasks.
func (im *Image) StreamsTags(group string) []string {
	value, _ := im.GroupSetting(group, KeyStreamsTags)
	return listed(value)
}

// CopiesDeadLetters reports whether a change of a group's settings may have its records copied somewhere else.
func CopiesDeadLetters(set map[string]string, deleted []string) bool {
	copies, isSet := set[KeyDeadLetterCopy]
	enablesCopies := isSet && copies != "false" || slices.Contains(deleted, KeyDeadLetterCopy)
	return enablesCopies || set[KeyDeadLetterTopic] != ""
}
