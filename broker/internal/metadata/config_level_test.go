package metadata

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// scopedSetting is one setting with the commands that set it.
type scopedSetting struct {
	scope    string
	key      *ConfigKey // in its table
	commands []Command
}

// everySetting lists the settings of all scopes that can be set. The commands are for the topic of an image.
func everySetting(topic model.TopicID) (all []scopedSetting) {
	set := func(k *ConfigKey) map[string]string {
		if k.Type == ConfigInt || k.Type == ConfigLong {
			return map[string]string{k.Name: cmp.Or(k.Default, "1000")}
		}
		return map[string]string{k.Name: k.Default}
	}
	name := model.TopicName{Namespace: model.DefaultNamespace, Topic: "new"}
	for i := range ConfigKeys {
		k := &ConfigKeys[i]
		all = append(all, scopedSetting{"topic", k, []Command{
			&CreateTopic{Name: name, Config: set(k)}, &CreateTopic{Name: name, Config: set(k), ValidateOnly: true},
			&AlterTopic{ID: topic, Set: set(k)}, &AlterTopic{ID: topic, Set: set(k), ValidateOnly: true},
		}})
	}
	for i := range GroupKeys {
		k := &GroupKeys[i]
		all = append(all, scopedSetting{"group", k, []Command{
			&ConfigureGroup{Group: "g", Set: set(k)}, &ConfigureGroup{Group: "g", Set: set(k), ValidateOnly: true},
		}})
	}
	for i := range BrokerKeys {
		k := &BrokerKeys[i].ConfigKey
		commands := []Command{&ConfigureBrokers{Set: set(k)}, &ConfigureBrokers{Set: set(k), ValidateOnly: true}}
		switch BrokerKeys[i].Scope {
		case ReadOnly:
			continue
		case PerBroker:
			commands = append(commands, &ConfigureBrokers{Node: 1, Set: set(k)})
		}
		all = append(all, scopedSetting{"broker", k, commands})
	}
	return all
}

// Every setting is given each level in turn, also one that none has today, and is set at every level of the cluster.
func TestEverySettingWaitsForItsLevel(t *testing.T) {
	s := threeBrokers(t, "create orders")
	for _, setting := range everySetting(s.topicNamed("orders").ID) {
		declared := setting.key.Since
		for _, cmd := range setting.commands {
			decideAt := func(level Level) error {
				im := *s.image
				im.Level = level
				_, err := Decide(&im, cmd, s.env())
				return err
			}
			setting.key.Since = 0
			if err := decideAt(LevelNewest); err != nil {
				t.Errorf("%+v is refused whatever the level, so it shows nothing: %v", cmd, err)
				continue
			}
			for level := Level1; level <= LevelNewest; level++ {
				setting.key.Since = 0
				isRefusedAnyway := decideAt(level) != nil
				for since := Level2; since <= LevelNewest; since++ {
					setting.key.Since = since
					err := decideAt(level)
					if want := level < since || isRefusedAnyway; refusal.Is(err, refusal.LevelTooLow) != want {
						t.Errorf("%+v needs level %d, and at level %d got: %v", cmd, since, level, err)
					}
				}
			}
		}
		setting.key.Since = declared
	}
}

// The settings of brokers that are made from those of topics and groups are as new as these.
func TestDerivedSettingsHaveTheLevelOfTheirOrigin(t *testing.T) {
	group := ConfigKey{Name: KeyShareSession, Type: ConfigInt, Since: LevelNewest}
	topic := ConfigKey{Name: "new", Broker: []string{"log.new"}, Since: LevelNewest}
	for _, k := range append(groupBoundKeys(group), topicDefaultKey(topic)) {
		if k.Since != LevelNewest {
			t.Errorf("%s needs level %d, want %d", k.Name, k.Since, LevelNewest)
		}
	}
}

// A released build refuses every change beside a setting that it does not know. So a new setting has to name a level
// that no such build writes, and the settings that a released level allows never change.
func TestNewSettingsNameANewLevel(t *testing.T) {
	const released, want = Level6, "177 settings, 778e0a14"
	var names []string
	for _, setting := range everySetting(model.TopicID{}) {
		if setting.key.Since <= released {
			names = append(names, fmt.Sprint(setting.scope, " ", setting.key.Name, " ", setting.key.Since))
		}
	}
	slices.Sort(names)
	got := fmt.Sprintf("%d settings, %08x", len(names), crc32.ChecksumIEEE([]byte(strings.Join(names, "\n"))))
	if got != want {
		t.Errorf("level %d allows %s, and was released with %s: give a new setting Since: Level%d",
			released, got, want, LevelNewest)
	}
}
