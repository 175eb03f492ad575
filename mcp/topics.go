package mcp

import "github.com/ister-mq/ister/admin/ops"

var topicArgument = argument{name: "name", kind: kindString, doc: "topic, or /namespace/topic", required: true, pattern: patternTopic}

func topicTools() []tool {
	return []tool{
		{
			op: ops.ListTopics.Entry, title: "List topics", toolset: toolsetTopics, list: "topics",
			doc: "List topics with their leaders, offline and under-replicated partitions.",
		},
		{
			op: ops.DescribeTopic.Entry, title: "Describe a topic and its size", toolset: toolsetTopics, list: "topic.partitions",
			doc: "A topic's settings and size in bytes on disk, and each partition's leader, replicas, " +
				"in-sync replicas, log end offset and moves.",
		},
		{
			op: ops.CreateTopic.Entry, title: "Create a topic", toolset: toolsetTopics, list: "topic.partitions",
			doc:       "Create a topic. Reliable: 3 replicas, on disk before an acknowledgement; non_reliable: one copy in the page cache.",
			arguments: []argument{{name: "partitions", kind: kindInteger, doc: "number of partitions", min: 1, max: 10_000, fallback: int64(1)}},
		},
		{
			op: ops.DeleteTopic.Entry, title: "Delete a topic", toolset: toolsetTopics,
			doc: "Delete a topic with all its records. It cannot be taken back.",
		},
		{
			op: ops.MoveTopic.Entry, title: "Move a topic", toolset: toolsetTopics, list: "operation.moves",
			doc: "Hand a topic's leaderships to another broker and, with replicas, relocate a copy of its data there.",
		},
	}
}

func namespaceTools() []tool {
	return []tool{
		{
			op: ops.ListNamespaces.Entry, title: "List namespaces", toolset: toolsetNamespaces, list: "namespaces",
			doc: "List the namespaces with their number of topics.",
		},
		{op: ops.CreateNamespace.Entry, title: "Create a namespace", toolset: toolsetNamespaces, doc: "Create a namespace, a group of topics."},
		{op: ops.DeleteNamespace.Entry, title: "Delete a namespace", toolset: toolsetNamespaces, doc: "Delete an empty namespace."},
	}
}
