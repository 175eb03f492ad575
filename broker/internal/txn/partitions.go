package txn

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Partition is a partition in a transaction. Its JSON extends that of a model.TopicPartition, which is all that earlier
// releases send and read.
type Partition struct {
	model.TopicPartition
	// TopicID tells the topic from others of the same name. If it is zero, whichever topic has the name is meant. That
	// is so for the log of groups, which is never deleted, and for what earlier releases and format levels have left.
	TopicID model.TopicID `json:",omitzero"`
}

// PartitionOf names a partition of the topic that has this Kafka name.
func PartitionOf(topic string, id model.Partition) Partition {
	return Partition{model.TopicPartition{Topic: topic, Partition: id.Index}, id.Topic}
}

func (p Partition) withoutID() Partition { return Partition{TopicPartition: p.TopicPartition} }

// topic is equal for the partitions of one topic.
func (p Partition) topic() Partition { return PartitionOf(p.Topic, model.Partition{Topic: p.TopicID}) }

func comparePartitions(a, b Partition) int {
	return cmp.Or(
		cmp.Compare(a.Topic, b.Topic), bytes.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Partition, b.Partition))
}

// partitionsOf lists the partitions of a transaction, sorted. One without an id stands for all of its name.
func partitionsOf(t *transaction) []Partition {
	all := slices.SortedFunc(maps.Keys(t.partitions), comparePartitions)
	return slices.DeleteFunc(all, func(at Partition) bool { return !at.TopicID.IsZero() && t.partitions[at.withoutID()] })
}

// hasAll reports that each of the partitions is sure to get the transaction's marker.
func (t *transaction) hasAll(partitions ...Partition) bool {
	isMissing := func(at Partition) bool { return !t.partitions[at] && !t.partitions[at.withoutID()] }
	return !slices.ContainsFunc(partitions, isMissing)
}

// hasNames reports that the transaction has each of the partitions, or its like in another topic of the same name.
func (t *transaction) hasNames(partitions ...Partition) bool {
	names := make(map[model.TopicPartition]bool, len(t.partitions))
	for at := range t.partitions {
		names[at.TopicPartition] = true
	}
	return !slices.ContainsFunc(partitions, func(at Partition) bool { return !names[at.TopicPartition] })
}
