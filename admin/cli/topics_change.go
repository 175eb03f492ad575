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

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

func init() {
	adjusts(ops.DeleteRecords, func(_ *app, c *cobra.Command, in *ops.DeleteRecordsInput) {
		before := c.Flags().String("before", "", "the first record that stays: latest, an offset or a time")
		_ = c.RegisterFlagCompletionFunc("before", words("latest"))
		afterInputs(c, func() error { return cmp.Or(requireFlag(c, "before", "latest"), readBefore(c, *before, in)) })
	})
	prints(ops.DeleteRecords, printDeletedRecords)
	exitsWith(ops.DeleteRecords, func(dry *adminv1.DeleteRecordsResponse) error { return ops.DeletionResult(dry).Err() })
	printsWith(ops.RecoverTopic, func(w io.Writer, _ *call, in ops.RecoverTopicInput, r *adminv1.RecoverTopicResponse) {
		printRecovered(w, in.Name, r)
	})
}

func readBefore(c *cobra.Command, before string, in *ops.DeleteRecordsInput) (err error) {
	in.Before, err = userinput.ParsePosition(before, time.Now(), time.Local)
	switch in.Before.Kind {
	case userinput.AtLatest, userinput.AtOffset, userinput.AtTime:
		return nil
	}
	return unreadable(c, "--before", before, orTime("latest, an offset", cmp.Or(err, userinput.ErrNoPosition)))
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
	case ops.Unrecovered(r) == len(r.GetPartitions()):
		fmt.Fprintf(w, "Dry run: nothing can be recovered.\nWhat to do: %s.\n", ops.WithoutCopies(topic))
	default:
		fmt.Fprintln(w, "Dry run: nothing was changed. To do it, give --accept-data-loss.")
	}
}
