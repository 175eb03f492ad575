package txn

import (
	"encoding/binary"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The versions of Kafka's record formats that are written and read.
const (
	keyVersion   int16 = 0
	valueVersion int16 = 1 // with compact types and tags
)

// Tags of a value. Kafka has the first ones, and passes over the others.
const (
	tagPrevious      = 0
	tagNext          = 1
	tagClientVersion = 2
	tagNumber        = 100
	tagLastEpoch     = 101
)

// tagTopicID is the tag of a topic in the list of partitions. Kafka passes over it.
const tagTopicID = 100

// bumpingVersion is the transaction.version of clients that get a new epoch with each end.
const bumpingVersion = 2

// statuses are the phases by Kafka's numbers.
var statuses = []Phase{Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort}

func key(id ID) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(keyVersion))
	b = binary.BigEndian.AppendUint16(b, uint16(len(id)))
	return append(b, id...)
}

// Marker is a record that changes nothing: it forgets a transactional id that cannot be.
func Marker() record.Rec { return record.Rec{Key: key("")} }

// record encodes a transaction as it is now.
func (t *transaction) record() record.Rec {
	b := binary.BigEndian.AppendUint16(nil, uint16(valueVersion))
	b = binary.BigEndian.AppendUint64(b, uint64(t.producer.ID))
	b = binary.BigEndian.AppendUint16(b, uint16(t.producer.Epoch))
	b = binary.BigEndian.AppendUint32(b, uint32(t.timeout.Milliseconds()))
	for status, phase := range statuses {
		if phase == t.phase {
			b = append(b, byte(status))
		}
	}
	b = t.appendPartitions(b)
	b = binary.BigEndian.AppendUint64(b, uint64(t.updated.UnixMilli()))
	b = binary.BigEndian.AppendUint64(b, uint64(millis(t.started)))
	b = t.appendTags(b)
	return record.Rec{Timestamp: t.updated.UnixMilli(), Key: key(t.id), Value: b}
}

// millis writes the zero time as -1.
func millis(t time.Time) int64 {
	if t.IsZero() {
		return -1
	}
	return t.UnixMilli()
}

func (t *transaction) appendPartitions(b []byte) []byte {
	topics := xslices.Runs(partitionsOf(t), Partition.topic)
	b = binary.AppendUvarint(b, uint64(len(topics)+1))
	for _, run := range topics {
		b = binary.AppendUvarint(b, uint64(len(run[0].Topic)+1))
		b = append(b, run[0].Topic...)
		b = binary.AppendUvarint(b, uint64(len(run)+1))
		for _, at := range run {
			b = binary.BigEndian.AppendUint32(b, uint32(at.Partition))
		}
		if id := run[0].TopicID; !id.IsZero() {
			b = append(b, 1, tagTopicID, byte(len(id)))
			b = append(b, id[:]...)
		} else {
			b = append(b, 0)
		}
	}
	return b
}

// appendTags writes what differs from its default.
func (t *transaction) appendTags(b []byte) []byte {
	count, tags := uint64(0), []byte(nil)
	add := func(tag uint64, size int, value uint64) {
		count++
		tags = binary.AppendUvarint(tags, tag)
		tags = binary.AppendUvarint(tags, uint64(size))
		if size == 2 {
			tags = binary.BigEndian.AppendUint16(tags, uint16(value))
		} else {
			tags = binary.BigEndian.AppendUint64(tags, value)
		}
	}
	if t.previous != model.NoProducer {
		add(tagPrevious, 8, uint64(t.previous))
	}
	if t.next != model.NoProducer {
		add(tagNext, 8, uint64(t.next))
	}
	if t.hasBumped {
		add(tagClientVersion, 2, bumpingVersion)
	}
	if t.number > 0 {
		add(tagNumber, 8, uint64(t.number))
	}
	if t.last != noEpoch {
		add(tagLastEpoch, 2, uint64(t.last))
	}
	return append(binary.AppendUvarint(b, count), tags...)
}

// cursor reads fields, and knows what it means when they do not fit.
type cursor struct{ record.Fields }

func (c *cursor) end(what string) error {
	if c.Bad || len(c.Left) != 0 {
		return refusal.New(refusal.CorruptBatch, what, "a record of the log of transactions does not decode as "+what,
			"keep the data directories of all replicas and compare them")
	}
	return nil
}

func unsupported(what string) error {
	return refusal.New(refusal.UnsupportedFormat, what, "the log of transactions holds "+what+" of another version",
		"run the version of Ister that wrote it")
}

func decodeKey(b []byte) (ID, error) {
	c := cursor{record.Fields{Left: b}}
	if version := int16(c.Number(2)); !c.Bad && version != keyVersion {
		return "", unsupported("a key")
	}
	id := ID(c.Take(int(c.Number(2))))
	return id, c.end("the key of a transaction")
}

// decode reads a record's value.
func decode(id ID, b []byte) (*transaction, error) {
	c := cursor{record.Fields{Left: b}}
	if version := int16(c.Number(2)); !c.Bad && version != valueVersion {
		return nil, unsupported("a transaction")
	}
	t := &transaction{id: id, last: noEpoch, previous: model.NoProducer, next: model.NoProducer, partitions: map[Partition]bool{}}
	t.producer = Producer{model.ProducerID(c.Number(8)), model.ProducerEpoch(c.Number(2))}
	t.timeout = time.Duration(int32(c.Number(4))) * time.Millisecond
	if status := int(c.Number(1)); status < len(statuses) {
		t.phase = statuses[status]
	} else {
		c.Bad = true
	}
	for topics := c.Uvarint(); topics > 1 && !c.Bad; topics-- {
		c.topic(t.partitions)
	}
	t.updated = time.UnixMilli(int64(c.Number(8)))
	if started := int64(c.Number(8)); started >= 0 {
		t.started = time.UnixMilli(started)
	}
	c.tags(func(tag int, value *cursor) {
		switch tag {
		case tagPrevious:
			t.previous = model.ProducerID(value.Number(8))
		case tagNext:
			t.next = model.ProducerID(value.Number(8))
		case tagClientVersion:
			t.hasBumped = value.Number(2) >= bumpingVersion
		case tagNumber:
			t.number = int64(value.Number(8))
		case tagLastEpoch:
			t.last = model.ProducerEpoch(value.Number(2))
		}
	})
	return t, c.end("a transaction")
}

// topic reads the partitions of one topic.
func (c *cursor) topic(into map[Partition]bool) {
	name := string(c.Take(c.Uvarint() - 1))
	var indexes []int32
	for n := c.Uvarint(); n > 1 && !c.Bad; n-- {
		indexes = append(indexes, int32(c.Number(4)))
	}
	var id model.TopicID
	c.tags(func(tag int, value *cursor) {
		if tag == tagTopicID {
			copy(id[:], value.Take(len(id)))
		}
	})
	for _, index := range indexes {
		into[PartitionOf(name, model.Partition{Topic: id, Index: index})] = true
	}
}

func (c *cursor) tags(each func(tag int, value *cursor)) {
	for n := c.Uvarint(); n > 0 && !c.Bad; n-- {
		tag, size := binary.Uvarint(c.Left)
		if size <= 0 {
			c.Bad = true
			return
		}
		c.Left = c.Left[size:]
		value := &cursor{record.Fields{Left: c.Take(c.Uvarint())}}
		each(int(tag), value)
		c.Bad = c.Bad || value.Bad
	}
}
