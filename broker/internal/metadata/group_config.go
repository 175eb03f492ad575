package metadata

import (
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&ConfigureGroup{}, "configure_group")
	registerResult(&GroupResult{}, "group")
	registerRecord(&GroupConfigured{}, "group_configured", Level2)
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
	KeyConsumerSession   = "consumer.session.timeout.ms"
	KeyConsumerHeartbeat = "consumer.heartbeat.interval.ms"
	KeyShareSession      = "share.session.timeout.ms"
	KeyShareHeartbeat    = "share.heartbeat.interval.ms"
	KeyShareLock         = "share.record.lock.duration.ms"
	KeyShareDeliveries   = "share.delivery.count.limit"
	KeyShareLocksMax     = "share.partition.max.record.locks"
	KeyShareReset        = "share.auto.offset.reset"
	KeyShareIsolation    = "share.isolation.level"
	KeyShareRenew        = "share.renew.acknowledge.enable"
	KeyDeadLetterTopic   = "errors.deadletterqueue.topic.name"
	KeyDeadLetterCopy    = "errors.deadletterqueue.copy.record.enable"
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
var GroupKeys = []ConfigKey{
	{Name: KeyConsumerHeartbeat, Type: ConfigInt, Default: "5000", Min: 500, Max: 60_000,
		Doc: "Milliseconds between heartbeats of consumers with group.protocol=consumer. While the group changes they are asked for one every half second."},
	{Name: KeyConsumerSession, Type: ConfigInt, Default: "45000", Min: 1000, Max: 1_800_000,
		Doc: "Milliseconds of silence after which such a consumer is taken for dead."},
	{Name: KeyDeadLetterCopy, Type: ConfigBoolean, Default: "true", Values: []string{"true", "false"},
		Doc: "Whether records in the dead letter topic have their key, value and headers, or only say where they were."},
	{Name: KeyDeadLetterTopic, Type: ConfigString, Default: "",
		Doc: "Topic that gets the records which a share group rejects or has delivered too often. Empty: they are dropped."},
	{Name: KeyShareReset, Type: ConfigString, Default: ResetLatest, Values: []string{ResetEarliest, ResetLatest, resetDuration + "PT1H"},
		Doc: "Where a share group begins in a partition that it never read: earliest, latest, or by_duration:PT1H for what is younger than that."},
	{Name: KeyShareDeliveries, Type: ConfigInt, Default: "5", Min: 1, Max: 1000,
		Doc: "How often a record is delivered to a share group before it is given up."},
	{Name: KeyShareHeartbeat, Type: ConfigInt, Default: "5000", Min: 500, Max: 60_000,
		Doc: "Milliseconds between heartbeats of share consumers."},
	{Name: KeyShareIsolation, Type: ConfigString, Default: "read_uncommitted", Values: []string{"read_uncommitted", ReadCommitted},
		Doc: "Whether a share group gets records of transactions that are open or were aborted."},
	{Name: KeyShareLocksMax, Type: ConfigInt, Default: "2000", Min: 100, Max: 10_000,
		Doc: "How many records of a partition may be between the first that is not done and the last that was delivered."},
	{Name: KeyShareLock, Type: ConfigInt, Default: "30000", Min: 1000, Max: 3_600_000,
		Doc: "Milliseconds for which a delivered record is locked. Then it is delivered again."},
	{Name: KeyShareRenew, Type: ConfigBoolean, Default: "true", Values: []string{"true", "false"},
		Doc: "Whether consumers may prolong their locks."},
	{Name: KeyShareSession, Type: ConfigInt, Default: "45000", Min: 1000, Max: 1_800_000,
		Doc: "Milliseconds of silence after which a share consumer is taken for dead."},
}

const (
	// groupsConfiguredMax bounds the groups with settings of their own.
	groupsConfiguredMax = 10_000
	// groupNameMax bounds their names, in bytes.
	groupNameMax = 1024
)

// duration reads a value as by_duration:P1DT2H3M4S.
var duration = regexp.MustCompile(`^by_duration:P(?:(\d{1,5})D)?(?:T(?:(\d{1,6})H)?(?:(\d{1,8})M)?(?:(\d{1,9})S)?)?$`)

// ResetAge is how far back a share group begins with by_duration; false for other values.
func ResetAge(value string) (time.Duration, bool) {
	parts := duration.FindStringSubmatch(value)
	if parts == nil || value == resetDuration+"P" || value == resetDuration+"PT" {
		return 0, false
	}
	var out time.Duration
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.Atoi("0" + parts[i+1])
		out += time.Duration(n) * unit
	}
	return out, true
}

// GroupKey finds a setting of groups by name.
func GroupKey(name string) (ConfigKey, bool) {
	for _, k := range GroupKeys {
		if k.Name == name {
			return k, true
		}
	}
	return ConfigKey{}, false
}

// GroupSetting is the value in force for a group, and whether it was set explicitly.
func (im *Image) GroupSetting(group, name string) (value string, explicit bool) {
	if v, ok := im.Groups[group][name]; ok {
		return v, true
	}
	k, _ := GroupKey(name)
	return k.Default, false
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

func checkGroupConfig(config map[string]string) error {
	for _, name := range sortedKeys(config) {
		k, isKnown := GroupKey(name)
		value := config[name]
		if !isKnown {
			return refusal.New(refusal.InvalidConfig, name, fmt.Sprintf("groups have no setting %q", name),
				"see docs/reference/group-settings.md for those they have")
		}
		// A dead letter has the key and value that a client wrote, which a coordinator would take for its own.
		topic := model.TopicName{Namespace: model.DefaultNamespace, Topic: value}
		if name == KeyDeadLetterTopic && topic.IsInternal() {
			return refusal.New(refusal.InvalidConfig, name, "the cluster writes "+value+" for itself",
				"choose another topic")
		}
		if _, isAge := ResetAge(value); name == KeyDeadLetterTopic || name == KeyShareReset && isAge {
			continue
		}
		if err := k.Check(value); err != nil {
			return err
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
	maps.Copy(config, canonical(c.Set, GroupKey))
	switch {
	case c.Group == "" || len(c.Group) > groupNameMax:
		return Decision{}, refusal.New(refusal.InvalidGroup, c.Group,
			fmt.Sprintf("a group's name has 1 to %d bytes, this one has %d", groupNameMax, len(c.Group)), "correct the name")
	case old == nil && len(im.Groups) >= groupsConfiguredMax:
		return Decision{}, refusal.New(refusal.InvalidConfig, c.Group,
			fmt.Sprintf("%d groups have settings of their own, which is the most", len(im.Groups)), "take those of groups back that are not used")
	}
	if err := checkGroupConfig(config); err != nil {
		return Decision{}, err
	}
	d := Decision{Result: &GroupResult{Config: config}}
	if !c.ValidateOnly && !maps.Equal(old, config) {
		d.Records = []Record{&GroupConfigured{Group: c.Group, Config: config}}
	}
	return d, nil
}
