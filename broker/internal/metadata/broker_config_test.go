package metadata

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func settingsOf(text string) map[string]string {
	out := map[string]string{}
	for _, pair := range strings.Fields(text) {
		name, value, _ := strings.Cut(pair, "=")
		out[name] = value
	}
	return out
}

func threeBrokers(t *testing.T, lines ...string) *story {
	s := &story{t: t, image: Empty()}
	for _, line := range append([]string{"form 3", "up 1,2,3"}, lines...) {
		s.line(line)
	}
	return s
}

func (s *story) configure(node model.NodeID, settings string) {
	s.t.Helper()
	cmd := &ConfigureBrokers{Node: node, Set: settingsOf(settings)}
	if _, err := Decide(s.image, cmd, s.env()); err != nil {
		s.t.Fatal(err)
	}
	s.propose(cmd)
}

func (s *story) topicNamed(name string) *Topic { return s.image.TopicByKafkaName(name) }

func TestTopicsInheritTheDefaultsOfBrokers(t *testing.T) {
	s := threeBrokers(t, "create before", "create own retention.ms=5000 max.message.bytes=900")
	old := s.image
	s.configure(model.NoNode,
		"log.retention.hours=2 message.max.bytes=700 num.partitions=4 default.replication.factor=2")
	s.configure(2, "log.retention.minutes=1 message.max.bytes=800")
	s.line("create after")
	if got := s.image.ChangedSince(old).Configured; len(got) != 2 {
		t.Errorf("%d topics count as configured, want both that existed", len(got))
	}
	if after := s.topicNamed("after"); len(after.Partitions) != 4 || after.DesiredReplicas != 2 {
		t.Errorf("a new topic has %d partitions of %d replicas", len(after.Partitions), after.DesiredReplicas)
	}
	snapshot, err := s.image.Encode()
	if err != nil {
		t.Fatal(err)
	}
	restarted, err := DecodeImage(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	for _, im := range []*Image{s.image, restarted} {
		for _, c := range []struct {
			topic     string
			node      model.NodeID
			retention int64
			batch     int
		}{
			{"before", 1, 7_200_000, 700}, {"before", 2, 60_000, 800}, {"after", 3, 7_200_000, 700},
			{"after", 2, 60_000, 800}, {"own", 1, 5000, 900}, {"own", 2, 5000, 900},
		} {
			topic := im.TopicByKafkaName(c.topic)
			on := topic.On(c.node)
			if on.RetentionMs() != c.retention || on.MaxMessageBytes() != c.batch ||
				topic.RulesOn(c.node).BatchBytesMax != c.batch {
				t.Errorf("%+v: got %d ms and %d bytes", c, on.RetentionMs(), on.MaxMessageBytes())
			}
		}
	}
	s.configure(model.NoNode, "log.retention.ms=-7") // It wins over minutes, also over those of a broker.
	if got := s.topicNamed("before").On(2).RetentionMs(); got != -1 {
		t.Errorf("retention is %d, want for ever", got)
	}
	s.propose(&ConfigureBrokers{Replace: true})
	s.propose(&ConfigureBrokers{Node: 2, Delete: []string{"log.retention.minutes", "message.max.bytes", "unknown"}})
	if got := s.topicNamed("before").On(2); got.RetentionMs() != 604_800_000 || s.image.BrokerConfig != nil {
		t.Errorf("with nothing set, retention is %d and the image has %v", got.RetentionMs(), s.image.BrokerConfig)
	}
}

func TestChangedDefaultsDeleteNothingThatATopicKeeps(t *testing.T) {
	s := threeBrokers(t, "create __consumer_offsets", "create __transaction_state", "create plain",
		"create ledger retention.ms=-1", "create table cleanup.policy=compact min.compaction.lag.ms=9000")
	old := s.image
	s.configure(model.NoNode, "log.retention.ms=1 log.retention.bytes=1 log.cleanup.policy=compact,delete "+
		"message.max.bytes=1 min.insync.replicas=1 log.cleaner.max.compaction.lag.ms=1")
	s.configure(1, "log.retention.ms=2 log.segment.bytes=20000")
	for _, name := range []string{"__consumer_offsets", "__transaction_state"} {
		for _, k := range ConfigKeys {
			was, _ := old.TopicByKafkaName(name).Setting(k.Name)
			if now, _ := s.topicNamed(name).On(1).Setting(k.Name); now != was {
				t.Errorf("%s: %s went from %s to %s", name, k.Name, was, now)
			}
		}
	}
	for _, name := range []string{"ledger", "table"} {
		if on := s.topicNamed(name).On(1); on.RetentionMs() != -1 || on.RetentionBytes() != -1 {
			t.Errorf("%s is cut to %d ms and %d bytes", name, on.RetentionMs(), on.RetentionBytes())
		}
	}
	if c := s.topicNamed("table").Compaction(); c.LagMax < c.LagMin {
		t.Errorf("compaction is %+v", c)
	}
	plain := s.topicNamed("plain")
	if plain.Compacts() || s.topicNamed("ledger").Compacts() || plain.RetentionBytes() != 1 {
		t.Error("the cleanup policy reached a topic that existed, or the size did not")
	}
	s.line("create later")
	s.line("create restored restore.in.progress=true")
	s.line("alter later -cleanup.policy")
	s.propose(&ConfigureBrokers{Replace: true})
	if !s.topicNamed("later").Compacts() || s.topicNamed("restored").Compacts() {
		t.Error("a new topic did not keep the default policy, or a restored one took it")
	}
}

func TestInheritedConfigHasTheLongestRetentionOfAnyBroker(t *testing.T) {
	s := threeBrokers(t, "create orders segment.ms=5")
	s.configure(model.NoNode, "log.retention.ms=1000 log.roll.hours=1 compression.type=zstd")
	s.configure(1, "log.retention.ms=10 message.max.bytes=5")
	s.configure(2, "log.retention.ms=-1")
	got := s.topicNamed("orders").InheritedConfig()
	if !maps.Equal(got, settingsOf("retention.ms=-1 compression.type=zstd")) {
		t.Errorf("inherited: %v", got)
	}
}

func TestDefaultMinISRChangesAsThatOfATopicDoes(t *testing.T) {
	lines := []string{"create orders rf=3 p=2", "create single rf=1", "isr orders/0 to=1"}
	byTopic, byDefault := threeBrokers(t, lines...), threeBrokers(t, lines...)
	if len(byDefault.topicNamed("orders").Partitions[0].Eligible) == 0 {
		t.Fatal("no replica is eligible")
	}
	byTopic.line("alter orders min.insync.replicas=1")
	byDefault.configure(model.NoNode, "min.insync.replicas=1")
	if want, got := byTopic.image.SortedPartitions(), byDefault.image.SortedPartitions(); len(got[0].Eligible) > 0 ||
		got[0].PartitionEpoch < want[0].PartitionEpoch || !reflect.DeepEqual(want[1:], got[1:]) {
		t.Errorf("partitions are %+v %+v %+v, want %+v %+v %+v", got[0], got[1], got[2], want[0], want[1], want[2])
	}
}

func TestWrongSettingsOfBrokersAreRefused(t *testing.T) {
	s := threeBrokers(t)
	s.configure(3, "group.max.session.timeout.ms=7000")
	for _, c := range []struct {
		node           model.NodeID
		settings, want string
	}{
		{0, "log.retention.m=1", "did you mean log.retention.ms?"},
		{0, "retention.ms=1", "is called log.retention.ms"},
		{0, "log.retention.hours=0", "-1 for ever"},
		{0, "log.dirs=/x", "cannot be changed"},
		{0, "unclean.leader.election.enable=true", "never leads by itself"},
		{0, "leader.replication.throttled.rate=-1", "a whole number from 0"},
		{0, "group.min.session.timeout.ms=8000", "on broker 3"},
		{0, "group.share.heartbeat.interval.ms=45000", "group.share.session.timeout.ms"},
		{1, "min.insync.replicas=1", "the same for all brokers"},
		{1, "log.cleanup.policy=compact", "the same for all brokers"},
		{9, "num.partitions=2", "9"},
	} {
		_, err := Decide(s.image, &ConfigureBrokers{Node: c.node, Set: settingsOf(c.settings)}, s.env())
		if refusal.As(err) == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s on %d: %v, want %q", c.settings, c.node, err, c.want)
		}
	}
}

func TestSettingsOfBrokersAreReadInTheirUnits(t *testing.T) {
	s := threeBrokers(t)
	s.configure(model.NoNode, "offsets.retention.minutes=2 auto.create.topics.enable=FALSE "+
		"group.share.delivery.count.limit=7 log.cleaner.io.max.bytes.per.second=1.7976931348623157E308")
	s.configure(2, "offsets.retention.minutes=2147483647 log.cleaner.io.max.bytes.per.second=1.5e3")
	im := s.image
	if im.BrokerDuration(1, BrokerOffsetsRetention, 0) != 2*time.Minute || im.BrokerBool(2, BrokerAutoCreate, true) ||
		im.BrokerDuration(2, BrokerOffsetsRetention, 0) < 200*365*24*time.Hour ||
		im.BrokerDuration(1, BrokerSessionMin, time.Second) != time.Second ||
		im.BrokerNumber(1, BrokerCleanerRate, 0) < 1<<62 || im.BrokerNumber(2, BrokerCleanerRate, 0) != 1500 ||
		im.GroupNumber("any", KeyShareDeliveries) != 7 {
		t.Errorf("misread: %v", im.BrokerConfig)
	}
}

func TestEverySpellingThatKafkaTakesIsTaken(t *testing.T) {
	for _, c := range [][3]string{
		{KeyRetentionMs, " +0900\t", "900"}, {KeyRetentionMs, "١٢", "12"}, {KeyRetentionBytes, "-77", "-77"},
		{"preallocate", "TRUE", "true"}, {KeyUnclean, "False", "false"}, {KeyMinISR, "33", "33"},
		{KeyDirtyRatio, ".5", "0.5"}, {KeyDirtyRatio, "0.5f", "0.5"}, {KeyDirtyRatio, "0x1p-1", "0.5"},
		{KeyDirtyRatio, "1", "1.0"}, {KeyDirtyRatio, "0.0001", "1.0E-4"},
		{KeyCleanup, "compact , delete", "compact,delete"}, {KeyCleanup, "delete,delete", "delete"},
		{KeyCleanup, "", ""},
		{KeyLeaderThrottled, "0:1, 1:2", "0:1,1:2"}, {KeyFollowerThrottled, " * ", "*"},
	} {
		config := canonical(map[string]string{c[0]: c[1]}, LookupConfig)
		k, _ := LookupConfig(c[0])
		if err := checkChanged(nil, config); err != nil || k.KafkaForm(config[c[0]]) != c[2] {
			t.Errorf("%s=%q is told as %q, want %q: %v", c[0], c[1], k.KafkaForm(config[c[0]]), c[2], err)
		}
	}
	for _, stored := range []string{"compression.gzip.level=0", "leader.replication.throttled.replicas=*,0:1"} {
		if config := settingsOf(stored); checkChanged(nil, config) == nil || checkChanged(config, config) != nil {
			t.Errorf("%s must be refused as a new value, and pass as one that a topic has", stored)
		}
	}
	if none := (&Topic{Config: settingsOf("cleanup.policy=")}); none.RetentionMs() != -1 || none.Compacts() {
		t.Error("an empty cleanup policy removes records")
	}
}

func TestGeneratedBrokerConfigPage(t *testing.T) {
	var keys []ConfigKey
	for _, k := range BrokerKeys {
		if !k.HasNoDefault {
			if err := k.Check(k.Default); err != nil {
				t.Error(err)
			}
		} else if k.Default = ""; k.Scope == ReadOnly {
			k.Values = []string{"read-only"}
		}
		if k.Scope == ClusterWide {
			k.Doc += " For the cluster only."
		}
		if k.Flag != "" {
			k.Doc += " Flag: `--" + k.Flag + "`."
		}
		keys = append(keys, k.ConfigKey)
	}
	if len(slices.Compact(slices.Clone(brokerNames))) != len(brokerNames) {
		t.Error("a setting is listed twice")
	}
	checkPage(t, "broker-config.md", "# Broker settings under Kafka's names\n\n"+
		"Generated from the broker's table of settings. Change them while brokers run, with `ister admin config set`"+
		" or\nany Kafka client: see [Settings](../operate/settings.md).\n\n", keys)
}
