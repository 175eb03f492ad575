package kafkaops

import (
	"slices"
	"strconv"
	"strings"
)

// The configs that an operation changes.
const (
	leaderRate       = "leader.replication.throttled.rate"
	followerRate     = "follower.replication.throttled.rate"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
	cordonedDirs     = "cordoned.log.dirs"
	// everything is the value of a list that stands for all replicas, or all log directories.
	everything = "*"

	// entriesMax bounds how many entries of one list the journal remembers as ours, beside those that are in it.
	entriesMax = 1000
)

// resource is a topic or, without one, a broker. Only the broker itself takes a change of its configs.
type resource struct {
	Topic  string `json:"topic,omitempty"`
	Broker int32  `json:"broker,omitempty"`
}

func brokerResource(id int32) resource { return resource{Broker: id} }

func (r resource) String() string {
	if r.Topic != "" {
		return "topic " + r.Topic
	}
	return "broker " + number(r.Broker)
}

type configKey struct {
	resource
	Name string `json:"name"`
}

func (k configKey) String() string { return k.Name + " of " + k.resource.String() }

// isList reports a list of replicas, to which we add entries. The configs of a broker are replaced as a whole.
func (k configKey) isList() bool { return k.Topic != "" }

// covers reports whether a value has all that is wanted. A nil value is not set.
func (k configKey) covers(value *string, wanted string) bool {
	if value == nil || !k.isList() {
		return value != nil && *value == wanted
	}
	has := entries(value)
	return slices.Contains(has, everything) || len(without(entries(&wanted), has)) == 0
}

// command is how a person sets the config to a value.
func (k configKey) command(value *string) string {
	line := "kafka-configs.sh --alter --entity-type brokers --entity-name " + number(k.Broker)
	if k.Topic != "" {
		line = "kafka-configs.sh --alter --entity-type topics --entity-name " + k.Topic
	}
	if value == nil {
		return line + " --delete-config " + k.Name
	}
	return line + " --add-config '" + k.Name + "=[" + *value + "]'"
}

// setting is a config that an operation has changed, or is about to.
type setting struct {
	configKey
	// Former is the value that the resource itself had. It is nil if that inherited a value or had none; then the
	// config is deleted, so that it inherits again.
	Former *string `json:"former"`
	// Ours are all values that the operation may have written. Those of a list are cut down to two: all entries that it
	// has added, and the last value.
	Ours []string `json:"ours"`
	// TopicID tells the topic from a later one of its name. Earlier releases wrote none.
	TopicID string `json:"topic_id,omitempty"`
}

// added are the entries of a list that are there for us only.
func (s setting) added() []string {
	var added []string
	isSeen := map[string]bool{}
	for _, entry := range entries(s.Former) {
		isSeen[entry] = true
	}
	for _, entry := range entries(new(strings.Join(s.Ours, ","))) {
		if !isSeen[entry] {
			added, isSeen[entry] = append(added, entry), true
		}
	}
	return added
}

// restored is the value to write in place of the present one. A value that somebody else has set meanwhile stays, but
// for our entries in a list of replicas.
func (s setting) restored(now *string) *string {
	switch {
	case now == nil:
		return s.Former
	case !s.isList() && slices.Contains(s.Ours, *now):
		return s.Former
	case !s.isList():
		return now
	}
	theirs := without(entries(now), s.added())
	switch {
	case len(theirs) == 0, isSameSet(theirs, entries(s.Former)):
		return s.Former // It is the very text that was there.
	case len(theirs) == len(entries(now)):
		return now
	}
	return new(strings.Join(theirs, ","))
}

// with returns the value that has what is wanted, and the setting that has to be in the journal before it is written.
func (s setting) with(now *string, wanted string) (string, setting) {
	if !s.isList() {
		if now != nil && !slices.Contains(s.Ours, *now) {
			s.Former = now // Somebody may have set it meanwhile, and gets it back.
		}
		if !slices.Contains(s.Ours, wanted) {
			s.Ours = append(slices.Clip(s.Ours), wanted)
		}
		return wanted, s
	}
	added := s.added()
	s.Former = s.restored(now)
	theirs := entries(s.Former)
	if slices.Contains(theirs, everything) {
		return everything, s // Kafka takes nothing beside it.
	}
	fresh := without(entries(&wanted), theirs)
	// An entry that has left the list is remembered for a while, since a broker that lags still shows it.
	gone := without(added, slices.Concat(entries(now), fresh))
	added = without(added, gone[:max(0, len(gone)-entriesMax)])
	value := strings.Join(slices.Concat(theirs, fresh), ",")
	s.Ours = []string{strings.Join(slices.Concat(added, without(fresh, added)), ","), value}
	return value, s
}

// isLowered reports a rate that somebody has set below ours while we ran. They have a reason, so it stays.
func (s setting) isLowered(now *string, wanted string) bool {
	if now == nil || s.isList() || slices.Contains(s.Ours, *now) || isSameValue(now, s.Former) {
		return false
	}
	theirs, err := strconv.ParseInt(*now, 10, 64)
	ours, _ := strconv.ParseInt(wanted, 10, 64) // A cordon is no number, and nothing is below 0.
	return err == nil && theirs < ours
}

// onAnotherTopic is the setting once its topic has been deleted and made again. What the old topic had is nothing to
// the new one. Only our last write can have reached that, if it was sent just then.
func (s setting) onAnotherTopic(id string, now *string) setting {
	next := setting{configKey: s.configKey, Former: now, TopicID: id}
	if now != nil && len(s.Ours) > 0 && *now == s.Ours[len(s.Ours)-1] {
		next.Former, next.Ours = nil, []string{*now}
	}
	return next
}

func isSameValue(a, b *string) bool { return a == b || a != nil && b != nil && *a == *b }

// entries splits a list of replicas, such as 0:1,0:2.
func entries(list *string) []string {
	if list == nil {
		return nil
	}
	return strings.FieldsFunc(*list, func(r rune) bool { return r == ',' || r == ' ' })
}
