package group

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The versions of Kafka's record formats that are written and read.
const (
	offsetKeyVersion   int16 = 1
	groupKeyVersion    int16 = 2
	groupValueVersion  int16 = 3
	offsetValueVersion int16 = 4 // with compact types and the topic's id as tag 0
	// tagFromSource is an empty tagged field of an offset, which Kafka does not have.
	tagFromSource = 2
)

func appendInt16(b []byte, v int16) []byte { return binary.BigEndian.AppendUint16(b, uint16(v)) }
func appendInt32(b []byte, v int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(v)) }
func appendInt64(b []byte, v int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(v)) }

func appendString[T ~string](b []byte, s T) []byte {
	return append(appendInt16(b, int16(len(s))), s...)
}

// appendOptional writes "" as null.
func appendOptional[T ~string](b []byte, s T) []byte {
	if s == "" {
		return appendInt16(b, -1)
	}
	return appendString(b, s)
}

func appendBytes(b, v []byte) []byte { return append(appendInt32(b, int32(len(v))), v...) }

func groupKey(id ID) []byte { return appendString(appendInt16(nil, groupKeyVersion), id) }

func offsetKey(id ID, at TopicPartition) []byte {
	b := appendString(appendInt16(nil, offsetKeyVersion), id)
	return appendInt32(appendString(b, at.Topic), at.Partition)
}

func offsetRecord(id ID, at TopicPartition, o Offset) record.Rec {
	b := appendInt16(nil, offsetValueVersion)
	b = appendInt64(b, int64(o.Offset))
	b = appendInt32(b, int32(o.LeaderEpoch))
	b = binary.AppendUvarint(b, uint64(len(o.Metadata)+1))
	b = append(b, o.Metadata...)
	b = appendInt64(b, o.CommittedAt)
	tags := len(b)
	if b = append(b, 0); !o.TopicID.IsZero() {
		b[tags]++
		b = append(append(b, 0, byte(len(o.TopicID))), o.TopicID[:]...)
	}
	if o.Origin == FromSource {
		b[tags]++
		b = append(b, tagFromSource, 0)
	}
	return record.Rec{Timestamp: o.CommittedAt, Key: offsetKey(id, at), Value: b}
}

// groupValue encodes a group between rebalances.
func groupValue(g *group) []byte {
	b := appendString(appendInt16(nil, groupValueVersion), g.protocolType)
	b = appendInt32(b, int32(g.generation))
	b = appendOptional(b, g.protocol)
	b = appendOptional(b, g.leader)
	b = appendInt64(b, g.since.UnixMilli())
	b = appendInt32(b, int32(len(g.members)))
	for _, m := range g.sorted() {
		b = appendString(b, m.id)
		b = appendOptional(b, m.instance)
		b = appendString(b, m.clientID)
		b = appendString(b, m.clientHost)
		b = appendInt32(b, int32(m.rebalance.Milliseconds()))
		b = appendInt32(b, int32(m.session.Milliseconds()))
		b = appendBytes(b, m.metadata(g.protocol))
		b = appendBytes(b, m.assignment)
	}
	return b
}

// cursor reads the same types.
type cursor struct{ record.Fields }

func (c *cursor) int16() int16 { return int16(c.Number(2)) }
func (c *cursor) int32() int32 { return int32(c.Number(4)) }
func (c *cursor) int64() int64 { return int64(c.Number(8)) }

// string reads null as "".
func (c *cursor) string() string {
	n := c.int16()
	if n == -1 {
		return ""
	}
	return string(c.Take(int(n)))
}

// bytes reads null as nil, and copies.
func (c *cursor) bytes() []byte {
	n := c.int32()
	if n == -1 {
		return nil
	}
	return append([]byte(nil), c.Take(int(n))...)
}

// end reports what is wrong with what was read.
func (c *cursor) end(what string) error {
	if c.Bad || len(c.Left) != 0 {
		return refusal.New(refusal.CorruptBatch, what, "a record of the log of groups does not decode as "+what,
			"keep the data directories of all replicas and compare them")
	}
	return nil
}

func unsupported(what string, version int16) error {
	return refusal.New(refusal.UnsupportedFormat, what, "the log of groups holds "+what+" records of another version",
		"run the version of Ister that wrote them")
}

// logKey is a decoded record key: that of a group, or of one of its offsets.
type logKey struct {
	group  ID
	part   part
	at     TopicPartition // of an offset
	kind   Kind           // of a group whose partitions the coordinator assigns
	member MemberID       // of such a group
	shared model.Partition
}

func decodeKey(b []byte) (logKey, error) {
	c := cursor{record.Fields{Left: b}}
	switch version := c.int16(); {
	case c.Bad:
		return logKey{}, c.end("a key")
	case version == groupKeyVersion:
		k := logKey{group: ID(c.string())}
		return k, c.end("the key of a group")
	case version == offsetKeyVersion:
		k := logKey{part: offsetPart, group: ID(c.string())}
		k.at.Topic, k.at.Partition = c.string(), c.int32()
		return k, c.end("the key of an offset")
	case version == sharedKeyVersion:
		k := logKey{part: sharedPart, kind: Share, group: ID(c.string())}
		copy(k.shared.Topic[:], c.Take(len(k.shared.Topic)))
		k.shared.Index = c.int32()
		return k, c.end("the key of a share group")
	case version == topicKeyVersion:
		k := logKey{part: topicPart, kind: Share, group: ID(c.string())}
		k.at.Topic = c.string()
		return k, c.end("the key of a share group's topic")
	case version == sessionKeyVersion:
		k := logKey{part: sessionPart, group: ID(c.string())}
		return k, c.end("the key of an MQTT session")
	default:
		kind, about, isKnown := partOf(version)
		if !isKnown {
			return logKey{}, unsupported("key", version)
		}
		k := logKey{group: ID(c.string()), kind: kind, part: about}
		if about.hasMember() {
			k.member = MemberID(c.string())
		}
		return k, c.end("the key of a group")
	}
}

func decodeOffset(b []byte) (Offset, error) {
	c := cursor{record.Fields{Left: b}}
	if version := c.int16(); version != offsetValueVersion {
		return Offset{}, unsupported("offset", version)
	}
	o := Offset{Offset: model.Offset(c.int64()), LeaderEpoch: model.LeaderEpoch(c.int32())}
	o.Metadata = string(c.Take(c.Uvarint() - 1))
	o.CommittedAt = c.int64()
	for tags := c.Uvarint(); tags > 0 && !c.Bad; tags-- {
		tag, value := c.Uvarint(), c.Take(c.Uvarint())
		if tag == 0 && len(value) == len(o.TopicID) {
			o.TopicID = model.TopicID(value)
		} else if tag == tagFromSource {
			o.Origin = FromSource
		}
	}
	return o, c.end("an offset")
}

// restore decodes a group into one without members.
func (s *State) restore(g *group, b []byte) error {
	c := cursor{record.Fields{Left: b}}
	if version := c.int16(); version != groupValueVersion {
		return unsupported("group", version)
	}
	g.protocolType, g.generation = c.string(), Generation(c.int32())
	g.protocol, g.leader = c.string(), MemberID(c.string())
	g.since = time.UnixMilli(c.int64())
	for n := c.int32(); n > 0 && !c.Bad; n-- {
		m := &member{
			id:         MemberID(c.string()),
			instance:   InstanceID(c.string()),
			clientID:   c.string(),
			clientHost: c.string(),
		}
		m.rebalance, m.session = time.Duration(c.int32())*time.Millisecond, time.Duration(c.int32())*time.Millisecond
		m.protocols, m.isPartial = []Protocol{{Name: g.protocol, Metadata: c.bytes()}}, true
		m.assignment = c.bytes()
		g.arrivals++
		m.arrival = g.arrivals
		g.members[m.id] = m
		g.votes[g.protocol]++
		if m.instance != "" {
			g.instances[m.instance] = m.id
		}
		s.grow(g, m.size())
		g.state = Stable
	}
	return c.end("a group")
}

// subscription is what a member of a consumer group says of itself in the classic protocol.
type subscription struct {
	topics []string // sorted
	owned  []TopicPartition
	rack   string
}

// readSubscription reports false for what is in no known form.
func readSubscription(b []byte) (subscription, bool) {
	c := cursor{record.Fields{Left: b}}
	version := c.int16() // later ones only add at the end
	var out subscription
	for n := c.int32(); n > 0 && !c.Bad; n-- {
		out.topics = append(out.topics, c.string())
	}
	isKnown := !c.Bad
	c.bytes()
	if version >= 1 {
		out.owned = c.partitions()
	}
	if version >= 2 {
		c.int32() // the generation in which they were owned
	}
	if version >= 3 {
		out.rack = c.string()
	}
	if c.Bad { // some clients leave the end out
		out.owned, out.rack = nil, ""
	}
	slices.Sort(out.topics)
	out.topics = slices.Compact(out.topics)
	return out, isKnown
}

// writeSubscription encodes what a consumer of the classic protocol says of itself.
func writeSubscription(topics []string) []byte {
	b := appendInt32(appendInt16(nil, 0), int32(len(topics)))
	for _, t := range topics {
		b = appendString(b, t)
	}
	return appendInt32(b, -1)
}

// partitions reads partitions by topic.
func (c *cursor) partitions() []TopicPartition {
	var out []TopicPartition
	for n := c.int32(); n > 0 && !c.Bad; n-- {
		topic := c.string()
		for p := c.int32(); p > 0 && !c.Bad; p-- {
			out = append(out, TopicPartition{Topic: topic, Partition: c.int32()})
		}
	}
	return out
}

// writeAssignment encodes what a member of the classic protocol is assigned.
func writeAssignment(version int16, list []TopicPartition) []byte {
	topics := xslices.Runs(list, func(at TopicPartition) string { return at.Topic })
	b := appendInt32(appendInt16(nil, version), int32(len(topics)))
	for _, run := range topics {
		b = appendInt32(appendString(b, run[0].Topic), int32(len(run)))
		for _, at := range run {
			b = appendInt32(b, at.Partition)
		}
	}
	return appendInt32(b, -1) // no bytes of the assignor's own
}

// readAssignment reads what the leader of a consumer group assigned to a member. It reports false
// for what is in no known form.
func readAssignment(b []byte) ([]TopicPartition, bool) {
	c := cursor{record.Fields{Left: b}}
	c.int16()
	out := c.partitions()
	if c.Bad {
		return nil, false
	}
	return out, true
}
