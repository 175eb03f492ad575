package mcp

import (
	"fmt"

	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// topicChangeTools change topics that are used.
func topicChangeTools() []tool {
	return []tool{
		{
			op: ops.AlterTopic.Entry, title: "Change settings of a topic", toolset: toolsetChanges, list: "topic.partitions",
			doc: "Change settings of a topic. They take effect at once, also on records that are there: a shorter retention deletes.",
		},
		{
			op: ops.AddPartitions.Entry, title: "Give a topic more partitions", toolset: toolsetChanges, list: "topic.partitions",
			doc: "Give a topic more partitions. They are never taken away, and a key may go to another partition from then on.",
		},
		{
			op: ops.SetReplication.Entry, title: "Set a topic's replication factor", toolset: toolsetChanges, list: "operation.moves",
			doc: "Give each partition of a topic more or fewer replicas, as an operation. Not fewer than min.insync.replicas.",
		},
		{
			op: ops.DeleteRecords.Entry, title: "Delete records", toolset: toolsetChanges, list: "partitions",
			doc: "Delete the oldest records of a topic. They cannot be brought back. Give one of before_offset, before_time and everything.",
			arguments: []argument{
				{name: "partition", kind: kindInteger, doc: "only this partition; -1: all", min: -1, max: 9_999, fallback: int64(-1)},
				{name: "before_offset", kind: kindInteger, doc: "offset of the first record that stays", min: -1, max: 1 << 53, fallback: int64(-1)},
				{name: "before_time", kind: kindString, doc: "records before the first one of this time go, such as 2026-07-01T12:00:00Z"},
				{name: "everything", kind: kindBoolean, doc: "all records that there are now", fallback: false},
			},
			read: readDeletion,
		},
	}
}

func readDeletion(in input, into any) error {
	deletion := into.(*ops.DeleteRecordsInput)
	if p := in.id("partition"); p >= 0 {
		deletion.Partitions = []int32{p}
	}
	var limits []userinput.Position
	if offset := in.number("before_offset"); offset >= 0 {
		limits = append(limits, userinput.Position{Kind: userinput.AtOffset, Number: offset})
	}
	if in.yes("everything") {
		limits = append(limits, userinput.Position{Kind: userinput.AtLatest})
	}
	if text := in.text("before_time"); text != "" {
		at, err := timeOf(text)
		if err != nil {
			return invalid("before_time is no time: "+err.Error(), text, "such as 2026-07-01T12:00:00Z")
		}
		limits = append(limits, at)
	}
	if len(limits) != 1 {
		return invalid("say which records are to go", fmt.Sprintf("%d limits", len(limits)), "one of before_offset, before_time and everything")
	}
	deletion.Before = limits[0]
	return nil
}
