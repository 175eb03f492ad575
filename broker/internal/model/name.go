package model

import (
	"slices"

	"github.com/ister-mq/ister/internal/leaf/names"
)

// DefaultNamespace is the namespace whose topics Kafka clients see by their
// bare name.
const DefaultNamespace = names.DefaultNamespace

// TopicName is the full name of a topic: /namespace/topic.
type TopicName struct {
	Namespace string
	Topic     string
}

// OffsetsTopic holds the consumer groups and their committed offsets. Kafka clients
// know it by this name as internal.
var OffsetsTopic = TopicName{Namespace: DefaultNamespace, Topic: "__consumer_offsets"}

// TransactionsTopic holds the transactional ids and their open transactions.
var TransactionsTopic = TopicName{Namespace: DefaultNamespace, Topic: "__transaction_state"}

// SchemasTopic holds the schema registry. Confluent's registry, which may run beside it, has "_schemas".
var SchemasTopic = TopicName{Namespace: DefaultNamespace, Topic: "__ister_schemas"}

// InternalTopics are those that the cluster writes for itself.
var InternalTopics = []TopicName{OffsetsTopic, TransactionsTopic, SchemasTopic}

// IsInternal reports one of the InternalTopics.
func (n TopicName) IsInternal() bool { return slices.Contains(InternalTopics, n) }

// String prints the full name.
func (n TopicName) String() string { return names.Topic(n).String() }

// Kafka prints the name that Kafka clients use: "topic" for /default/topic,
// "namespace.topic" otherwise.
func (n TopicName) Kafka() string { return names.Topic(n).Kafka() }

// MarshalText implements encoding.TextMarshaler.
func (n TopicName) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. It does not judge the
// name's characters: stored names were judged when they were created.
func (n *TopicName) UnmarshalText(b []byte) error {
	split, err := names.SplitTopic(string(b))
	if err == nil {
		*n = TopicName(split)
	}
	return err
}

// ParseTopicName reads a full name (/namespace/topic), or a bare topic of the
// default namespace, and checks both parts. What a user gave is read by Image.ParseTopicName, which knows the namespaces.
func ParseTopicName(s string) (TopicName, error) {
	n, err := names.ParseTopic(s, nil)
	return TopicName(n), err
}

// Check reports what is wrong with the name, or nil.
func (n TopicName) Check() error { return names.Topic(n).Check() }
