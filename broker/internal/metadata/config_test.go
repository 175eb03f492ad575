package metadata

import (
	"flag"
	"fmt"
	"math"
	"os"
	"sort"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// What well-known tools set on the topics that they create.
func TestSettingsOfWellKnownTools(t *testing.T) {
	for tool, settings := range map[string]string{
		"Kafka Streams, changelog":          "cleanup.policy=compact message.timestamp.type=CreateTime",
		"Kafka Streams, windowed changelog": "cleanup.policy=compact,delete retention.ms=172800000 message.timestamp.type=CreateTime",
		"Kafka Streams, versioned store":    "cleanup.policy=compact min.compaction.lag.ms=86400000 message.timestamp.type=CreateTime",
		"Kafka Streams, repartition":        "cleanup.policy=delete segment.bytes=52428800 retention.ms=-1 message.timestamp.type=CreateTime",
		"Kafka Streams 2, repartition":      "cleanup.policy=delete segment.index.bytes=52428800 segment.bytes=52428800 segment.ms=600000 retention.ms=-1",
		"Kafka Connect":                     "cleanup.policy=compact min.insync.replicas=1 unclean.leader.election.enable=false",
		"Schema Registry":                   "cleanup.policy=compact",
		"ksqlDB, command topic":             "cleanup.policy=delete retention.ms=-1 min.insync.replicas=1 unclean.leader.election.enable=false",
		"MirrorMaker 2": "cleanup.policy=delete compression.type=producer delete.retention.ms=86400000 file.delete.delay.ms=60000 " +
			"flush.messages=9223372036854775807 flush.ms=9223372036854775807 index.interval.bytes=4096 max.compaction.lag.ms=9223372036854775807 " +
			"max.message.bytes=1048588 min.cleanable.dirty.ratio=0.5 min.compaction.lag.ms=0 preallocate=false retention.bytes=-1 " +
			"segment.jitter.ms=0 remote.storage.enable=false local.retention.ms=-2 local.retention.bytes=-2",
		"kafka-reassign-partitions --throttle": "leader.replication.throttled.replicas=0:1,0:2 follower.replication.throttled.replicas=*",
	} {
		config := map[string]string{}
		for _, s := range strings.Fields(settings) {
			name, value, _ := strings.Cut(s, "=")
			config[name] = value
		}
		if err := CheckConfig(config); err != nil {
			t.Errorf("%s: %v", tool, err)
		}
	}
}

func TestSettingsThatAreRefusedSayWhy(t *testing.T) {
	for setting, want := range map[string]string{
		"cleanup.policy=,":                          "a list of delete, compact",
		"cleanup.policy=compact,keep":               "a list of delete, compact",
		"min.cleanable.dirty.ratio=1.5":             "a number from 0 to 1",
		"min.cleanable.dirty.ratio=NaN":             "a number from 0 to 1",
		"unclean.leader.election.enable=true":       "never leads by itself",
		"message.format.version=2.8":                "removed from Kafka",
		"message.timestamp.difference.max.ms=10":    "message.timestamp.before.max.ms",
		"confluent.placement.constraints={}":        "is not known",
		"max.compaction.lag.ms=5":                   "",
		"min.compaction.lag.ms=9223372036854775807": "",
	} {
		name, value, _ := strings.Cut(setting, "=")
		err := CheckConfig(map[string]string{name: value})
		if want == "" && err != nil || want != "" && (!refusal.Is(err, refusal.InvalidConfig) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", setting, err, want)
		}
	}
	if err := CheckConfig(map[string]string{KeyMinCompactionLag: "10", KeyMaxCompactionLag: "9"}); !refusal.Is(err, refusal.InvalidConfig) {
		t.Errorf("a lag of at least 10 and at most 9: %v", err)
	}
}

func TestEverySettingHasAValidDefaultAndWords(t *testing.T) {
	if !sort.SliceIsSorted(ConfigKeys, func(i, j int) bool { return ConfigKeys[i].Name < ConfigKeys[j].Name }) {
		t.Error("the settings are not in the order of their names")
	}
	for _, k := range ConfigKeys {
		for _, d := range []Dispatch{Reliable, NonReliable} {
			if err := k.Check(k.DefaultFor(d)); err != nil {
				t.Errorf("default of %s topics: %v", d, err)
			}
		}
		if k.Doc == "" {
			t.Errorf("%s has no documentation", k.Name)
		}
	}
}

// The pages of settings are made of the tables: go test ./broker/internal/metadata -run Page -rewrite
func TestGeneratedSettingsPage(t *testing.T) {
	checkPage(t, "topic-settings.md", "# Topic settings\n\n"+
		"Generated from the broker's table of settings. They are Kafka's, with Kafka's names and meaning, and `flush.policy` and those for schemas. Set them with\n"+
		"`ister admin topics create|alter --config NAME=VALUE` or any Kafka client. A value in brackets is the default of `non_reliable` topics.\n\n",
		ConfigKeys)
	checkPage(t, "group-settings.md", "# Group settings\n\n"+
		"Generated from the broker's table of settings. They are for consumers with `group.protocol=consumer` and for share groups, and have\n"+
		"Kafka's names and meaning. Set them with `ister admin groups alter ID --config NAME=VALUE`, or with any Kafka client that changes settings\n"+
		"of the resource type GROUP. The group need not exist yet.\n\n",
		GroupKeys)
}

func checkPage(t *testing.T, name, head string, keys []ConfigKey) {
	var b strings.Builder
	b.WriteString(head + "| Setting | Default | Values | Meaning |\n|---|---|---|---|\n")
	for _, k := range keys {
		standard := "`" + k.Default + "`"
		if k.Default == "" {
			standard = "empty"
		}
		if k.NonReliable != "" {
			standard += " (`" + k.NonReliable + "`)"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", k.Name, standard, k.allowed(), k.Doc)
	}
	page := "../../../docs/reference/" + name
	if f := flag.Lookup("rewrite"); f != nil && f.Value.String() == "true" {
		if err := os.WriteFile(page, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != b.String() {
		t.Errorf("%s is not what the table says (%v); after a change that is meant, run this test with -rewrite", page, err)
	}
}

// allowed says in short which values a setting may have.
func (k ConfigKey) allowed() string {
	switch {
	case k.Values != nil:
		return strings.Join(k.Values, ", ")
	case k.Type == ConfigList:
		return "a list"
	case k.Type == ConfigString:
		return "any text"
	case k.Min <= math.MinInt32:
		return "any number"
	case k.Min == k.Max:
		return fmt.Sprint(k.Min)
	case fmt.Sprint(k.Max) == unlimited:
		return fmt.Sprintf("%d or more", k.Min)
	}
	return fmt.Sprintf("%d to %d", k.Min, k.Max)
}
