package metadata

import (
	"testing"
	"time"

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
