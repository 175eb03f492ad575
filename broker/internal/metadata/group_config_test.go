package metadata

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func TestGroupSettings(t *testing.T) {
	im := Empty()
	im.Cluster, im.Level = "c", LevelNewest
	configure := func(c *ConfigureGroup) error {
		t.Helper()
		d, err := Decide(im, c, Env{})
		if err == nil {
			im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
		}
		return err
	}
	for name, value := range map[string]string{
		KeyShareReset: "by_duration:P1DT2H", KeyShareDeliveries: "7", KeyDeadLetterTopic: "dead", KeyConsumerSession: "9000",
	} {
		if err := configure(&ConfigureGroup{Group: "g", Set: map[string]string{name: value}}); err != nil {
			t.Errorf("%s=%s: %v", name, value, err)
		}
		if got, explicit := im.GroupSetting("g", name); got != value || !explicit {
			t.Errorf("%s is %s, want %s", name, got, value)
		}
	}
	for name, value := range map[string]string{
		KeyShareReset: "by_duration:PT", KeyShareDeliveries: "0", KeyShareIsolation: "dirty", "retention.ms": "1", KeyShareLock: "x",
		KeyDeadLetterTopic: "__consumer_offsets",
	} {
		if err := configure(&ConfigureGroup{Group: "g", Set: map[string]string{name: value}}); !refusal.Is(err, refusal.InvalidConfig) {
			t.Errorf("%s=%s: %v", name, value, err)
		}
	}
	if err := configure(&ConfigureGroup{}); !refusal.Is(err, refusal.InvalidGroup) {
		t.Errorf("a group without a name: %v", err)
	}
	if age, ok := ResetAge("by_duration:P1DT2H3M4S"); !ok || age != 26*time.Hour+3*time.Minute+4*time.Second {
		t.Errorf("a day and more is %v, %v", age, ok)
	}
	if got := im.GroupDuration("g", KeyConsumerSession); got != 9*time.Second {
		t.Errorf("the session timeout is %v", got)
	}
	if err := configure(&ConfigureGroup{Group: "g", Replace: true}); err != nil || len(im.Groups) > 0 {
		t.Errorf("without settings of its own the group stays: %v, error %v", im.Groups, err)
	}
}

func TestResetAgeReadsWhatJavaReads(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"P1DT1.5S": 24*time.Hour + 1500*time.Millisecond, "pt1h": time.Hour, "+PT0,25S": 250 * time.Millisecond,
		"PT1H-30M": 30 * time.Minute, "-PT-2S": 2 * time.Second, "PT3.S": 3 * time.Second, "PT0S": 0,
		"P999999999D": resetAgeMax,
	} {
		if got, ok := ResetAge(resetDuration + value); !ok || got != want {
			t.Errorf("%s is %v (%v), want %v", value, got, ok, want)
		}
	}
	for _, value := range []string{"", "P", "PT", "P1DT", "-PT1H", "PT-1S", "P1W", "P1M", "PT1.5H", "1h"} {
		if got, ok := ResetAge(resetDuration + value); ok {
			t.Errorf("%q is taken as %v", value, got)
		}
	}
}

func TestGroupSettingsAreJudgedTogether(t *testing.T) {
	type set = map[string]string
	for _, c := range []struct {
		stored, set set
		want        refusal.Reason
	}{
		{nil, set{KeyConsumerSession: "5000"}, refusal.InvalidConfig},
		{nil, set{KeyShareHeartbeat: "50000"}, refusal.InvalidConfig},
		{nil, set{KeyShareSession: "4000", KeyShareHeartbeat: "1000"}, ""},
		{nil, set{KeyDeadLetterTopic: "__a"}, refusal.InvalidConfig},
		{set{KeyShareSession: "4000", KeyDeadLetterTopic: "__a"}, set{KeyShareDeliveries: "3"}, ""},
		{nil, set{KeyConsumerAssignment: " 0", KeyShareOffload: "TRUE", KeyShareReset: "by_duration:pt1h"}, ""},
	} {
		im := Empty()
		im.Cluster, im.Level, im.Groups = "c", LevelNewest, map[string]set{"g": c.stored}
		_, err := Decide(im, &ConfigureGroup{Group: "g", Set: c.set, AsKafka: true}, Env{})
		if c.want == "" && err != nil || c.want != "" && !refusal.Is(err, c.want) {
			t.Errorf("%v beside %v: %v, want %q", c.set, c.stored, err, c.want)
		}
	}
}

// Backups may hold such settings, and a restore sets them through the admin API.
func TestAdminAPITakesGroupSettingsThatKafkaRefuses(t *testing.T) {
	im := Empty()
	im.Cluster, im.Level = "c", LevelNewest
	set := map[string]string{KeyShareSession: "4000", KeyDeadLetterTopic: "__a"}
	if _, err := Decide(im, &ConfigureGroup{Group: "g", Set: set}, Env{}); err != nil {
		t.Error(err)
	}
}

func TestBrokersBoundGroupSettings(t *testing.T) {
	im := Empty()
	im.Cluster, im.Level = "c", LevelNewest
	im.Groups = map[string]map[string]string{"g": {KeyConsumerSession: "9000"}}
	im.BrokerConfig = map[model.NodeID]map[string]string{model.NoNode: {
		"group.consumer.min.session.timeout.ms": "20000", "group.consumer.min.heartbeat.interval.ms": "100",
		"group.share.max.delivery.count.limit": "3",
	}}
	if err := checkBrokerConfig(model.NoNode, im.BrokerConfig[model.NoNode]); err != nil {
		t.Fatal(err)
	}
	session, limit := im.GroupNumber("g", KeyConsumerSession), im.GroupNumber("g", KeyShareDeliveries)
	if session != 20000 || limit != 3 {
		t.Errorf("the session is %d and the delivery limit %d, want the bounds", session, limit)
	}
	for _, c := range []struct {
		name, value string
		isTaken     bool
	}{{KeyConsumerSession, "19999", false}, {KeyConsumerHeartbeat, "100", true}, {KeyShareDeliveries, "4", false}} {
		_, err := Decide(im, &ConfigureGroup{Group: "g", Set: map[string]string{c.name: c.value}}, Env{})
		if (err == nil) != c.isTaken {
			t.Errorf("%s=%s: %v", c.name, c.value, err)
		}
	}
}
