package model

import (
	"cmp"
	"strings"
)

// TopicPartition names a partition as clients do, by the topic's Kafka name.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// Compare orders by topic, then by partition.
func (t TopicPartition) Compare(other TopicPartition) int {
	return cmp.Or(strings.Compare(t.Topic, other.Topic), cmp.Compare(t.Partition, other.Partition))
}
