package verb

import (
	"strings"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// Aim is what the inputs of a step say that it is meant to hit.
type Aim struct {
	// Partitions has -1 for every partition of a topic.
	Partitions []history.Slot
	// IsAtRole says that it picks a broker for its work, such as the controller or a leader, and not by its name or place.
	IsAtRole bool
}

// AimOf reads inputs whose roles have not been resolved. It ignores those that Resolve refuses.
func (v *Verb) AimOf(env *ClusterEnv, with map[string]any) (aim Aim) {
	if topic := v.movedTopic(with); topic != "" {
		return Aim{Partitions: []history.Slot{{Topic: kafkaName(topic), Partition: -1}}}
	}
	field, _ := v.Inputs.Field("broker")
	brokers := field.Default
	if with["broker"] != nil {
		brokers = spec.Format(with["broker"])
	}
	for _, word := range BrokersIn(brokers) {
		written, _ := parseRole(word)
		switch r := written.forStep(with); r.kind {
		case roleController, roleCoordinator:
			aim.IsAtRole = true
		case roleLeader, roleFollower:
			aim.IsAtRole = true
			if r.of == "" {
				r.of, _ = env.firstTopic()
			}
			aim.Partitions = append(aim.Partitions, history.Slot{Topic: kafkaName(r.of), Partition: int32(r.partition)})
		}
	}
	return aim
}

// movedTopic is the topic that a step moves, or "".
func (v *Verb) movedTopic(with map[string]any) string {
	switch v.Name {
	case "topic.move":
		return spec.Format(with["name"])
	case adminVerb:
		_, rest, _ := strings.Cut(spec.Format(with[v.Main]), "topics move ")
		if words := strings.Fields(rest); len(words) > 0 && !strings.HasPrefix(words[0], "-") {
			return strings.Trim(words[0], `"'`)
		}
	}
	return ""
}
