package records

import (
	"cmp"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
)

// Setting is the value of a topic's setting, whether its own or that of the brokers. It is empty for the default, and
// for a caller who may not see it.
func Setting(topic *adminv1.Topic, name string) string {
	return cmp.Or(topic.GetConfig()[name], topic.GetInherited().GetConfig()[name])
}

// WhyInvalid explains an INVALID_RECORD by the settings of the topic, which may be nil. The broker's response has the
// cause, but franz-go drops it.
func WhyInvalid(topic *adminv1.Topic, lacksKey bool) string {
	const (
		needsKey   = "a compacted topic takes no record without a key"
		validation = "a topic that validates records takes only those that are encoded by a schema of its subject"
		other      = "a topic takes no record while it is being restored, and none above max.decompressed.message.bytes"
	)
	validates := func(part Part) bool {
		mode := Setting(topic, string(part)+".schema.validation")
		return mode != "" && mode != "off"
	}
	areSettingsKnown := topic.GetMinInsyncReplicas() > 0
	switch {
	case lacksKey && strings.Contains(Setting(topic, "cleanup.policy"), "compact"):
		return needsKey
	case validates(Key) || validates(Value):
		return validation
	case areSettingsKnown:
		return other
	case lacksKey:
		return "the topic's settings could not be read, but " + needsKey + ", and " + validation
	}
	return "the topic's settings could not be read, but " + validation
}
