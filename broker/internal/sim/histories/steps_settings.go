package histories

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

func init() {
	steps = append(steps,
		&step{"set-topic", settings, 6, true, []string{"topics alter"}, setTopic},
		&step{"set-brokers", settings, 3, true, []string{"config set", "config unset", "log-level"}, setBrokers},
		&step{"set-group", settings, 1, true, []string{"groups alter"}, setGroup},
		&step{"set-retention", deletion, 3, true, []string{"topics alter"}, setRetention},
		&step{"finalize", upgrades, 1, true, []string{"cluster upgrade finalize"}, finalize},
	)
}

// tellingValues are values of settings that have an effect within a history. Settings of brokers that give a topic
// setting its default take that one's.
var tellingValues = map[string][]string{
	"cleanup.policy": {"delete", "compact"}, "delete.retention.ms": {"2000"}, "min.cleanable.dirty.ratio": {"0.01"},
	"min.compaction.lag.ms": {"0", "3000"}, "max.compaction.lag.ms": {"4000"},
	"retention.ms": {"4000", "20000", "-1"}, "retention.bytes": {"20000", "-1"},
	"segment.bytes": {"16384", "65536"}, "internal.segment.bytes": {"16384"}, "segment.ms": {"500", "3000"},
	"index.interval.bytes": {"0", "512"}, "flush.ms": {"50", "2000"}, "min.insync.replicas": {"1", "2", "3"},
	"local.retention.ms": {"1000", "-2"}, "local.retention.bytes": {"16384", "-2"},
	"remote.copy.lag.ms": {"0", "1000", "-1"}, "remote.copy.lag.bytes": {"16384", "-1"},
	"remote.storage.enable": {"true", "false"}, "remote.log.copy.disable": {"true", "false"},
	"compression.type": {"gzip", "zstd", "uncompressed", "producer"}, "compression.gzip.level": {"1", "9"},
	"message.timestamp.type":                {"LogAppendTime", "CreateTime"},
	"leader.replication.throttled.replicas": {"*"}, "follower.replication.throttled.replicas": {"*"},
	"leader.replication.throttled.rate": {"1048576"}, "follower.replication.throttled.rate": {"1048576"},
	"replica.alter.log.dirs.io.max.bytes.per.second": {"1048576"},
	"log.retention.minutes":                          {"1"}, "log.remote.storage.enable": {"true", "false"},
	"errors.deadletterqueue.topic.name": {"dead"}, "streams.rack.aware.assignment.tags": {"zone"},
}

// excusedSettings are not drawn.
var excusedSettings = map[string]string{
	"restore.backup":      "`backup restore` sets it, and is drawn",
	"restore.in.progress": "`backup restore` sets it, and is drawn",
}

// valuesOf are what is drawn for a setting: its telling values, else all that it allows, else its default and twice
// that. There are none for a setting that has to be added to tellingValues or excusedSettings.
func valuesOf(k metadata.ConfigKey) []string {
	if values := tellingValues[k.Name]; values != nil || excusedSettings[k.Name] != "" {
		return values
	}
	n, err := strconv.ParseInt(k.Default, 10, 64)
	switch {
	case k.Values != nil:
		return k.Values
	case err == nil && n > 0 && n < math.MaxInt32/2 && 2*n <= k.Max:
		return []string{k.Default, fmt.Sprint(2 * n)}
	case k.Default != "":
		return []string{k.Default}
	}
	return nil
}

// settingKeys are the settings that can be changed while brokers run, by what they are of.
func settingKeys() map[string][]metadata.ConfigKey {
	var keys []metadata.ConfigKey
	for _, k := range metadata.BrokerKeys {
		if topic, isDefault := metadata.LookupConfig(k.Topic); isDefault && topic.Broker[0] == k.Name {
			k.Values = valuesOf(topic)
		}
		if k.Scope != metadata.ReadOnly {
			keys = append(keys, k.ConfigKey)
		}
	}
	return map[string][]metadata.ConfigKey{
		"broker": keys, "topic": slices.Clone(metadata.ConfigKeys), "group": slices.Clone(metadata.GroupKeys),
	}
}

// drawSetting draws NAME=VALUE, and a telling one more often.
func (h *history) drawSetting(kind string) (name, setting string) {
	isTelling := !h.oneIn(3)
	fit := slices.DeleteFunc(settingKeys()[kind], func(k metadata.ConfigKey) bool { return valuesOf(k) == nil })
	telling := slices.DeleteFunc(slices.Clone(fit), func(k metadata.ConfigKey) bool {
		return tellingValues[k.Name] == nil && k.Values == nil
	})
	if isTelling {
		fit = telling
	}
	k := pick(h, fit)
	h.coverage.note("setting", kind+" "+k.Name)
	return k.Name, k.Name + "=" + pick(h, valuesOf(k))
}

// onOffOn switches something on, and perhaps off and on again, with other steps in between.
func (h *history) onOffOn(s *site, on, off []string) {
	for _, words := range [][]string{on, off, on} {
		if !h.may(s, words...).isDone() || h.oneIn(2) {
			return
		}
		h.sleep(h.upTo(gapMax))
		h.meanwhile(s)
	}
}

func setTopic(h *history, s *site) bool {
	t := h.pickTopic(s, settings, anyTopic)
	if t != nil {
		name, setting := h.drawSetting("topic")
		h.onOffOn(s, line("topics alter %v --config %s", t.name, setting),
			line("topics alter %v --delete-config %s", t.name, name))
	}
	return t != nil
}

func setBrokers(h *history, s *site) bool {
	s.touch(settings)
	name, setting := h.drawSetting("broker")
	var only []string
	if h.oneIn(4) {
		only = []string{"--broker-id", h.pickBroker(s)}
		h.may(s, append(line("log-level info --for 1m"), only...)...)
	}
	h.onOffOn(s, append(line("config set %s", setting), only...), append(line("config unset %s", name), only...))
	return true
}

func setGroup(h *history, s *site) bool {
	group := pick(h, groups)
	name, setting := h.drawSetting("group")
	h.onOffOn(s, line("groups alter %s --config %s", group, setting),
		line("groups alter %s --delete-config %s", group, name))
	return true
}

func setRetention(h *history, s *site) bool {
	t := h.pickTopic(s, deletion, anyTopic)
	if t != nil {
		name := pick(h, []string{"retention.ms", "retention.bytes"})
		h.onOffOn(s, line("topics alter %v --config %s=%s", t.name, name, tellingValues[name][0]),
			line("topics alter %v --delete-config %s", t.name, name))
	}
	return t != nil
}

// finalize finds nothing to do, since no level is above the lowest that is served.
func finalize(h *history, s *site) bool {
	h.must(s, "cluster", "upgrade", "finalize")
	return true
}
