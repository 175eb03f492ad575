package mcp

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// topicChangeTools change topics that are used.
func topicChangeTools() []tool {
	return []tool{
		{
			name: "topics_alter", title: "Change settings of a topic", toolset: toolsetChanges, risk: Destructive,
			doc: "Change settings of a topic. They take effect at once, also on records that are there: a shorter retention deletes.",
			arguments: []argument{
				topicArgument,
				{name: "config", kind: kindMap, doc: `settings to change, by their Kafka names, such as {"retention.ms": "60000"}`},
				{name: "delete_config", kind: kindStrings, doc: "settings that go back to their defaults", split: splitNames},
			},
			result: messageSchema(&adminv1.AlterTopicResponse{}), list: "topic.partitions", run: alterTopic, plan: planAlter,
		},
		{
			name: "topics_add_partitions", title: "Give a topic more partitions", toolset: toolsetChanges, risk: Disruptive,
			doc: "Give a topic more partitions. They are never taken away, and a key may go to another partition from then on.",
			arguments: []argument{
				topicArgument,
				{name: "partitions", kind: kindInteger, doc: "how many the topic has afterwards, in all", min: 2, max: 10_000, required: true},
			},
			result: messageSchema(&adminv1.AddPartitionsResponse{}), list: "topic.partitions", run: addPartitions, plan: planAddPartitions,
		},
		{
			op: ops.SetReplication.Entry, title: "Set a topic's replication factor", toolset: toolsetChanges, list: "operation.moves",
			doc: "Give each partition of a topic more or fewer replicas, as an operation. Not fewer than min.insync.replicas.",
		},
		{
			name: "topics_delete_records", title: "Delete records", toolset: toolsetChanges, risk: Destructive, list: "partitions",
			doc: "Delete the oldest records of a topic. They cannot be brought back. Give one of before_offset, before_time and everything.",
			arguments: []argument{
				topicArgument,
				{name: "partition", kind: kindInteger, doc: "only this partition; -1: all", min: -1, max: 9_999, fallback: int64(-1)},
				{name: "before_offset", kind: kindInteger, doc: "offset of the first record that stays", min: -1, max: 1 << 53, fallback: int64(-1)},
				{name: "before_time", kind: kindString, doc: "records before the first one of this time go, such as 2026-07-01T12:00:00Z"},
				{name: "everything", kind: kindBoolean, doc: "all records that there are now", fallback: false},
			},
			result: messageSchema(&adminv1.DeleteRecordsResponse{}), run: deleteRecords, plan: planDeleteRecords,
		},
	}
}

// placement is the revision that a plan without moves is fenced on.
func (s *Server) placement(ctx context.Context) (uint64, error) {
	status, err := s.admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	return status.GetPlacementRevision(), err
}

func alterRequest(in input, dryRun bool) *adminv1.AlterTopicRequest {
	return &adminv1.AlterTopicRequest{Name: in.text("name"), Config: in.pairs("config"), DeleteConfig: in.texts("delete_config"), DryRun: dryRun}
}

func planAlter(ctx context.Context, s *Server, in input) (*effect, error) {
	revision, err := s.placement(ctx)
	if err != nil {
		return nil, err
	}
	now, err := s.admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: in.text("name")})
	if err != nil {
		return nil, err
	}
	r, err := s.admin.Topics.AlterTopic(ctx, alterRequest(in, true))
	if err != nil {
		return nil, err
	}
	was, after := now.GetTopic().GetConfig(), r.GetTopic().GetConfig()
	summary := fmt.Sprintf("topic %s has the settings %s instead of %s, and defaults for the rest",
		in.text("name"), settingsText(after), settingsText(was))
	if maps.Equal(was, after) {
		summary = fmt.Sprintf("topic %s has these settings already", in.text("name"))
	}
	return &effect{what: map[string]any{"topic": in.text("name"), "config_now": was, "config_after": after}, revision: revision, summary: summary}, nil
}

func alterTopic(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Topics.AlterTopic(ctx, alterRequest(in, false))
	if err != nil {
		return nil, err
	}
	return message(r, fmt.Sprintf("Topic %s has the settings %s, and defaults for the rest",
		r.GetTopic().GetName(), settingsText(r.GetTopic().GetConfig())))
}

func settingsText(config map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(config)) {
		pairs = append(pairs, name+"="+config[name])
	}
	return cmp.Or(strings.Join(pairs, ", "), "(none)")
}

func planAddPartitions(ctx context.Context, s *Server, in input) (*effect, error) {
	revision, err := s.placement(ctx)
	if err != nil {
		return nil, err
	}
	now, err := s.admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: in.text("name")})
	if err != nil {
		return nil, err
	}
	if _, err := s.admin.Topics.AddPartitions(ctx, &adminv1.AddPartitionsRequest{Name: in.text("name"), Partitions: in.id("partitions"), DryRun: true}); err != nil {
		return nil, err
	}
	had := now.GetTopic().GetPartitionCount()
	return &effect{
		what: map[string]any{"topic": in.text("name"), "partitions_now": had, "partitions_after": in.id("partitions")}, revision: revision,
		summary: fmt.Sprintf("topic %s gets %s more, for ever", in.text("name"), plural.Count(int(in.id("partitions")-had), "partition")),
	}, nil
}

func addPartitions(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Topics.AddPartitions(ctx, &adminv1.AddPartitionsRequest{Name: in.text("name"), Partitions: in.id("partitions")})
	if err != nil {
		return nil, err
	}
	return message(r, topicSummary(r.GetTopic()))
}

func deletionRequest(in input, dryRun bool) (*adminv1.DeleteRecordsRequest, error) {
	r := &adminv1.DeleteRecordsRequest{Name: in.text("name"), DryRun: dryRun}
	if p := in.id("partition"); p >= 0 {
		r.Partitions = []int32{p}
	}
	given := 0
	if offset := in.number("before_offset"); offset >= 0 {
		r.Before, given = &adminv1.DeleteRecordsRequest_Offset{Offset: offset}, given+1
	}
	if in.yes("everything") {
		r.Before, given = &adminv1.DeleteRecordsRequest_Everything{Everything: true}, given+1
	}
	if text := in.text("before_time"); text != "" {
		at, err := timeOf(text)
		if err != nil {
			return nil, &failure{
				Code: codeInvalidArgument, Message: "before_time is no time: " + err.Error(),
				Got: abridge(text), Expected: "such as 2026-07-01T12:00:00Z",
			}
		}
		r.Before, given = &adminv1.DeleteRecordsRequest_Time{Time: timestamppb.New(at)}, given+1
	}
	if given != 1 {
		return nil, &failure{Code: codeInvalidArgument, Message: "say which records are to go", Got: fmt.Sprintf("%d limits", given), Expected: "one of before_offset, before_time and everything"}
	}
	return r, nil
}

func planDeleteRecords(ctx context.Context, s *Server, in input) (*effect, error) {
	revision, err := s.placement(ctx)
	if err != nil {
		return nil, err
	}
	request, err := deletionRequest(in, true)
	if err != nil {
		return nil, err
	}
	r, err := s.admin.Topics.DeleteRecords(ctx, request)
	if err != nil {
		return nil, err
	}
	// A topic that is written to has other records at each call: how many is a note.
	return &effect{
		what: map[string]any{"topic": in.text("name"), "deletes": "records of " + plural.Count(len(r.GetPartitions()), "partition")},
		note: map[string]any{"records": countDeleted(r)}, revision: revision,
		summary: fmt.Sprintf("topic %s loses its oldest records: %s", in.text("name"), countDeleted(r)),
	}, nil
}

// countDeleted says how many records go, as far as the partitions answered.
func countDeleted(r *adminv1.DeleteRecordsResponse) string {
	records, silent := int64(0), 0
	for _, p := range r.GetPartitions() {
		if p.GetError() != "" {
			silent++
		}
		records += p.GetLogStartAfter().GetValue() - p.GetLogStartBefore().GetValue()
	}
	if silent > 0 {
		return fmt.Sprintf("%d, and an unknown number in %s that did not answer", records, plural.Count(silent, "partition"))
	}
	return fmt.Sprint(records)
}

func deleteRecords(ctx context.Context, s *Server, in input) (*answer, error) {
	request, err := deletionRequest(in, false)
	if err != nil {
		return nil, err
	}
	r, err := s.admin.Topics.DeleteRecords(ctx, request)
	if err != nil {
		return nil, err
	}
	return message(r, fmt.Sprintf("Records deleted from %s: %s", in.text("name"), countDeleted(r)))
}
