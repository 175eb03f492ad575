package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func (a *app) topicsDeleteRecordsCommand() *cobra.Command {
	var request adminv1.DeleteRecordsRequest
	var before string
	c := &cobra.Command{
		Use: "delete-records NAME", Short: "Delete the oldest records of a topic",
		Long: `Delete the oldest records of a topic, on all replicas. They cannot be brought back.

--before takes:
  latest                all records that there are now
  1234                  those before this offset
  2026-07-01T12:00:00Z  those before the first record of this time or later
  15m, 7d               the same for the time so long ago

A record batch is deleted as a whole, once all of its records are before that offset.`,
		Example: `  ister admin topics delete-records /default/orders --before latest --dry-run
  ister admin topics delete-records /default/orders --before 1234 --partition 0`,
		Args: oneArgument("NAME", topicExample), ValidArgsFunction: a.complete(topicNames),
		PreRunE: required("before", "latest"),
		RunE: a.run(func(c *call) error {
			if err := limitDeletion(&request, before); err != nil {
				return c.unreadable("--before", before, err)
			}
			request.Name = c.args[0]
			r, err := c.Topics.DeleteRecords(c.context, &request)
			if err != nil {
				return err
			}
			return cmp.Or(c.print(r, func(w io.Writer) { printDeletedRecords(w, r) }), unansweredDeletions(r))
		}),
	}
	c.Flags().StringVar(&before, "before", "", "the first record that stays: latest, an offset or a time")
	c.Flags().Int32SliceVar(&request.Partitions, "partition", nil, "only this partition; can be repeated (default: all)")
	_ = c.RegisterFlagCompletionFunc("before", words("latest"))
	dryRunFlag(c, &request.DryRun)
	return c
}

// limitDeletion reads --before.
func limitDeletion(request *adminv1.DeleteRecordsRequest, before string) error {
	p, err := userinput.ParsePosition(before, time.Now(), time.Local)
	switch p.Kind {
	case userinput.AtLatest:
		request.Before = &adminv1.DeleteRecordsRequest_Everything{Everything: true}
	case userinput.AtOffset:
		request.Before = &adminv1.DeleteRecordsRequest_Offset{Offset: p.Number}
	case userinput.AtTime:
		request.Before = &adminv1.DeleteRecordsRequest_Time{Time: timestamppb.New(p.Time)}
	default:
		return orTime("latest, an offset", cmp.Or(err, userinput.ErrNoPosition))
	}
	return nil
}

func printDeletedRecords(w io.Writer, r *adminv1.DeleteRecordsResponse) {
	header := "NEW LOG START"
	if r.GetDryRun() {
		header = "LOG START WOULD BE"
	}
	t := newTable("PARTITION", "OLD LOG START", header, "RECORDS")
	for _, p := range r.GetPartitions() {
		records := "-"
		if p.GetLogStartBefore() != nil && p.GetLogStartAfter() != nil {
			records = strconv.FormatInt(p.GetLogStartAfter().GetValue()-p.GetLogStartBefore().GetValue(), 10)
		}
		t.row(number(p.GetPartition()), knownNumber(p.GetLogStartBefore()), knownNumber(p.GetLogStartAfter()), records)
	}
	t.print(w)
	if r.GetDryRun() {
		fmt.Fprintln(w, "Dry run: nothing was deleted.")
	}
}

// unansweredDeletions is an error when a partition did not say that its records are gone.
func unansweredDeletions(r *adminv1.DeleteRecordsResponse) error {
	failed := xslices.Filter(r.GetPartitions(), func(p *adminv1.DeletedRecords) bool { return p.GetError() != "" })
	if len(failed) == 0 {
		return nil
	}
	return fmt.Errorf("%s not deleted from: partition %d: %s",
		plural.Phrase(len(failed), "partition was", "partitions were"), failed[0].GetPartition(), failed[0].GetError())
}

func (a *app) topicsRecoverCommand() *cobra.Command {
	var request adminv1.RecoverTopicRequest
	c := &cobra.Command{
		Use: "recover NAME", Short: "Run an unclean leader election for offline partitions, which may lose records",
		Long: `Run an unclean leader election for partitions whose leader is permanently lost.

The remaining replica with the highest log end offset becomes the leader. Acknowledged
records that it lacks are lost, also when the old leader comes back. So first try to bring that
back: "topics describe" says which node a partition waits for. --dry-run shows what
would be lost.

A partition whose replicas are all down begins again on another broker if --partition names
it, without records but those in the remote store. That also works for internal topics.`,
		Example: `  ister admin topics recover /default/orders --dry-run
  ister admin topics recover /default/orders --partition 3 --accept-data-loss`,
		Args: oneArgument("NAME", topicExample), ValidArgsFunction: a.complete(topicNames),
		RunE: a.run(func(c *call) error {
			request.Name = c.args[0]
			r, err := c.Topics.RecoverTopic(c.context, &request)
			if err != nil {
				return err
			}
			if err := c.print(r, func(w io.Writer) { printRecovered(w, request.GetName(), r) }); err != nil {
				return err
			}
			if left := unrecovered(r); left > 0 && !r.GetDryRun() {
				return &client.Refusal{
					Kind: adminv1.Refusal_PRECONDITION, Reason: "UNCLEAN_ELECTION_REFUSED", Subject: request.GetName(),
					Message: plural.Phrase(left, "partition has", "partitions have") + " no leader yet",
					Advice:  withoutCopies(request.GetName()),
				}
			}
			return nil
		}),
	}
	c.Flags().Int32SliceVar(&request.Partitions, "partition", nil, "only this partition; can be repeated (default: all without a leader)")
	c.Flags().BoolVar(&request.AcceptDataLoss, "accept-data-loss", false, "do it, and lose the records that no remaining replica has")
	dryRunFlag(c, &request.DryRun)
	return c
}

// unrecovered counts the partitions that stay without a leader.
func unrecovered(r *adminv1.RecoverTopicResponse) int {
	return xslices.Count(r.GetPartitions(), func(p *adminv1.RecoveredPartition) bool { return p.GetError() != "" })
}

// withoutCopies is the advice for a partition that cannot be recovered.
func withoutCopies(topic string) string {
	return "do what is said of each partition, and repeat; `topics describe " + topic + "` shows what they wait for"
}

// afterBeginningAgain says what it means for applications that a partition of a topic has lost all its replicas.
func afterBeginningAgain(topic string) string {
	switch strings.TrimPrefix(topic, "/default/") {
	case "__consumer_offsets":
		return "The groups of these partitions lose their offsets, and go on as their auto.offset.reset says."
	case "__transaction_state":
		return "The transactions of these partitions that have not ended are aborted. Restart their producers."
	case "__ister_schemas":
		return "All schemas are lost. New ones get other ids, so a backup or an import can bring the old ones back."
	}
	return "Offsets are given out again, so a consumer group may be ahead of the log: reset its offsets."
}

func printRecovered(w io.Writer, topic string, r *adminv1.RecoverTopicResponse) {
	if len(r.GetPartitions()) == 0 {
		fmt.Fprintln(w, "Every partition has a leader: there is nothing to recover.")
		return
	}
	t := newTable("PARTITION", "NEW LEADER", "NEW LOG END", "OLD LOG END", "LOST RECORDS")
	for _, p := range r.GetPartitions() {
		lost := "unknown"
		if p.GetEmpty() && p.GetStoredEndOffset() == 0 {
			lost = "all"
		} else if p.GetLogEndOffset() != nil && p.GetKnownEndOffset() != nil {
			lost = fmt.Sprintf("%d or more", max(0, p.GetKnownEndOffset().GetValue()-p.GetLogEndOffset().GetValue()))
		}
		t.row(number(p.GetPartition()), idOrNone(p.GetLeader()), knownNumber(p.GetLogEndOffset()), knownNumber(p.GetKnownEndOffset()), lost)
	}
	t.print(w)
	for _, p := range r.GetPartitions() {
		if p.GetEmpty() {
			fmt.Fprintf(w, "Partition %d has no replica that answers, and begins again on broker %d.\n",
				p.GetPartition(), p.GetLeader())
		}
		if end := p.GetStoredEndOffset(); end > 0 {
			fmt.Fprintf(w, "Partition %d has its records before offset %d in the remote store, "+
				"where they stay unless the topic is deleted.\n", p.GetPartition(), end)
		}
		if p.GetError() != "" {
			fmt.Fprintf(w, "Partition %d stays without a leader: %s.\n", p.GetPartition(), p.GetError())
		}
	}
	if slices.ContainsFunc(r.GetPartitions(), (*adminv1.RecoveredPartition).GetEmpty) {
		fmt.Fprintln(w, afterBeginningAgain(topic))
		if r.GetDryRun() {
			fmt.Fprintln(w, "If a broker with a replica can be started again, do that instead.")
		}
	}
	switch {
	case !r.GetDryRun():
	case unrecovered(r) == len(r.GetPartitions()):
		fmt.Fprintf(w, "Dry run: nothing can be recovered.\nWhat to do: %s.\n", withoutCopies(topic))
	default:
		fmt.Fprintln(w, "Dry run: nothing was changed. To do it, give --accept-data-loss.")
	}
}
