package ops

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// DeleteRecordsInput says which records go.
type DeleteRecordsInput struct {
	Name       string             `arg:"NAME" of:"topic" doc:"topic, or /namespace/topic"`
	Partitions []int32            `flag:"partition" name:"-" doc:"only this partition; can be repeated (default: all)"`
	Before     userinput.Position // the first record that stays: the latest, an offset or a time
	DryRun     bool
}

// DeleteRecords deletes the oldest records of a topic.
var DeleteRecords = define(Op[DeleteRecordsInput, *adminv1.DeleteRecordsResponse]{
	Info: Info{
		Command: "topics delete-records NAME", Tool: "topics_delete_records", Risk: Destructive,
		Short: "Delete the oldest records of a topic",
		Long: `Delete the oldest records of a topic, on all replicas. They cannot be brought back.

--before takes:
  latest                all records that there are now
  1234                  those before this offset
  2026-07-01T12:00:00Z  those before the first record of this time or later
  15m, 7d               the same for the time so long ago

A record batch is deleted as a whole, once all of its records are before that offset.`,
		Example: `  ister admin topics delete-records /default/orders --before latest --dry-run
  ister admin topics delete-records /default/orders --before 1234 --partition 0`,
	},
	Send: func(ctx context.Context, c Cluster, in DeleteRecordsInput) (*adminv1.DeleteRecordsResponse, error) {
		request := &adminv1.DeleteRecordsRequest{Name: in.Name, Partitions: in.Partitions, DryRun: in.DryRun}
		switch in.Before.Kind { // The cluster refuses a request without a limit.
		case userinput.AtLatest:
			request.Before = &adminv1.DeleteRecordsRequest_Everything{Everything: true}
		case userinput.AtOffset:
			request.Before = &adminv1.DeleteRecordsRequest_Offset{Offset: in.Before.Number}
		case userinput.AtTime:
			request.Before = &adminv1.DeleteRecordsRequest_Time{Time: timestamppb.New(in.Before.Time)}
		}
		return c.Topics.DeleteRecords(ctx, request)
	},
	// A topic that is written to has other records at each call, so their number is a note.
	Plan: func(ctx context.Context, c Cluster, in DeleteRecordsInput, dry *adminv1.DeleteRecordsResponse) (*Plan, error) {
		revision, err := c.placementRevision(ctx)
		partitions := plural.Count(len(dry.GetPartitions()), "partition")
		return &Plan{
			What: map[string]any{"topic": in.Name, "deletes": "records of " + partitions},
			Note: map[string]any{"records": countDeleted(dry)}, Revision: revision,
			Summary: fmt.Sprintf("topic %s loses its oldest records: %s", in.Name, countDeleted(dry)),
		}, err
	},
	Judge: func(
		_ context.Context, _ Cluster, _ DeleteRecordsInput, r *adminv1.DeleteRecordsResponse, _ bool,
	) client.Result {
		return DeletionResult(r)
	},
	Summary: func(in DeleteRecordsInput, r *adminv1.DeleteRecordsResponse) string {
		return fmt.Sprintf("Records deleted from %s: %s", in.Name, countDeleted(r))
	},
})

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

// DeletionResult is whole if each partition has said that its records are gone.
func DeletionResult(r *adminv1.DeleteRecordsResponse) client.Result {
	failed := xslices.Filter(r.GetPartitions(), func(p *adminv1.DeletedRecords) bool { return p.GetError() != "" })
	if len(failed) == 0 {
		return client.Whole
	}
	return client.Result{
		Extent: client.Unknown, Reason: "DELETION_INCOMPLETE", Advice: "repeat it once every partition has a leader",
		Message: fmt.Sprintf("%s not deleted from: partition %d: %s",
			plural.Phrase(len(failed), "partition was", "partitions were"), failed[0].GetPartition(), failed[0].GetError()),
	}
}

// RecoverTopicInput names partitions whose leader is lost.
type RecoverTopicInput struct {
	Name           string  `arg:"NAME" of:"topic" doc:"topic, or /namespace/topic"`
	Partition      []int32 `doc:"only this partition; can be repeated (default: all without a leader)"`
	AcceptDataLoss bool    `doc:"do it, and lose the records that no remaining replica has"`
	DryRun         bool
}

// RecoverTopic runs an unclean leader election.
var RecoverTopic = define(Op[RecoverTopicInput, *adminv1.RecoverTopicResponse]{
	Info: Info{
		Command: "topics recover NAME", Risk: Destructive,
		Short: "Run an unclean leader election for offline partitions, which may lose records",
		Long: `Run an unclean leader election for partitions whose leader is permanently lost.

The remaining replica with the highest log end offset becomes the leader. Acknowledged
records that it lacks are lost, also when the old leader comes back. So first try to bring that
back: "topics describe" says which node a partition waits for. --dry-run shows what
would be lost.

A partition whose replicas are all down begins again on another broker if --partition names
it, without records but those in the remote store. That also works for internal topics.`,
		Example: `  ister admin topics recover /default/orders --dry-run
  ister admin topics recover /default/orders --partition 3 --accept-data-loss`,
	},
	Send: func(ctx context.Context, c Cluster, in RecoverTopicInput) (*adminv1.RecoverTopicResponse, error) {
		return c.Topics.RecoverTopic(ctx, &adminv1.RecoverTopicRequest{
			Name: in.Name, Partitions: in.Partition, AcceptDataLoss: in.AcceptDataLoss, DryRun: in.DryRun,
		})
	},
	Judge: func(
		_ context.Context, _ Cluster, in RecoverTopicInput, r *adminv1.RecoverTopicResponse, _ bool,
	) client.Result {
		if Unrecovered(r) == 0 {
			return client.Whole
		}
		return client.Result{
			Extent: client.Partly, Reason: "UNCLEAN_ELECTION_REFUSED", Subject: in.Name, Advice: WithoutCopies(in.Name),
			Message: plural.Phrase(Unrecovered(r), "partition has", "partitions have") + " no leader yet",
		}
	},
})

// Unrecovered counts the partitions that stay without a leader.
func Unrecovered(r *adminv1.RecoverTopicResponse) int {
	return xslices.Count(r.GetPartitions(), func(p *adminv1.RecoveredPartition) bool { return p.GetError() != "" })
}

// WithoutCopies is the advice for a partition that cannot be recovered.
func WithoutCopies(topic string) string {
	return "do what is said of each partition, and repeat; `topics describe " + topic + "` shows what they wait for"
}
