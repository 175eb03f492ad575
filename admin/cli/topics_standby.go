package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

// followFlags are those of `topics create` that make a standby.
type followFlags struct {
	source adminv1.Source
	delay  time.Duration
}

func (f *followFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.source.Topic, "follow", "", "make a standby of this topic: it gets its records, at the same offsets")
	c.Flags().StringVar(&f.source.Cluster, "source-cluster", "", "with --follow: brokers of another cluster (host:port,...), or its name in the brokers' --clusters-file")
	c.Flags().DurationVar(&f.delay, "delay", 0, "with --follow: how long after their append records arrive, such as 1h")
	c.Flags().StringVar(&f.source.Keys, "filter", "", "with --follow: only records whose key matches this regular expression")
}

// create makes the standby that the flags ask for, or without them a plain topic.
func (f *followFlags) create(c *call, in ops.CreateTopicInput) (*adminv1.CreateTopicResponse, error) {
	if f.source.Topic == "" {
		return ops.CreateTopic.Do(c.context, c.ops(), in)
	}
	for _, name := range []string{"partitions", "dispatch-strategy"} {
		if c.command.Flags().Changed(name) {
			return nil, c.misuse("--"+name+" is taken from the topic that is followed", "leave it out")
		}
	}
	if f.delay != 0 {
		f.source.Delay = durationpb.New(f.delay)
	}
	r, err := ops.FollowTopic.Do(c.context, c.ops(), ops.FollowInput{
		Name: in.Name, Source: &f.source, ReplicationFactor: in.ReplicationFactor, Config: in.Config, DryRun: in.DryRun,
	})
	return &adminv1.CreateTopicResponse{Topic: r.GetTopic(), DryRun: r.GetDryRun()}, err
}

// check refuses flags that only a standby has.
func (f *followFlags) check(c *call) error {
	for _, name := range []string{"source-cluster", "delay", "filter"} {
		if f.source.Topic == "" && c.command.Flags().Changed(name) {
			return c.misuse("--"+name+" needs --follow", "name the topic to follow")
		}
	}
	return nil
}

func init() {
	prints(ops.Standby, printStandby)
	printsWith(ops.PromoteTopic, func(w io.Writer, _ *call, in ops.PromoteTopicInput, r *adminv1.PromoteTopicResponse) {
		printStandby(w, r.GetStandby())
		if in.AcceptDataLoss {
			fmt.Fprintln(w, "\nWhatever the source has beyond these offsets is given up.")
		}
		if in.DryRun {
			fmt.Fprintln(w, "\nDry run: nothing was changed.")
			return
		}
		fmt.Fprintf(w, "\nClients can write to %s.\n", r.GetStandby().GetName())
	})
}

func printStandby(w io.Writer, s *adminv1.Standby) {
	fmt.Fprintf(w, "%s follows %s.\n\n", s.GetName(), sourceWords(s.GetSource()))
	t := newTable("PARTITION", "LOG END", "SOURCE LOG END", "LAG", "TIME LAG", "SOURCE SEEN")
	for _, p := range s.GetPartitions() {
		lacks := "unknown"
		if p.GetEndOffset() != nil && p.GetSourceEndOffset() != nil { // Older brokers do not tell lacks.
			lacks = fmt.Sprint(max(0, p.GetSourceEndOffset().GetValue()-p.GetEndOffset().GetValue()))
		}
		behind := "unknown"
		if p.GetEndOffset() != nil {
			behind = p.GetBehind().AsDuration().Truncate(time.Second).String()
		}
		t.row(number(p.GetPartition()), knownNumber(p.GetEndOffset()), knownNumber(p.GetSourceEndOffset()), lacks, behind, moment(p.GetSourceSeenAt()))
	}
	t.print(w)
	var notes []string
	for _, p := range s.GetPartitions() {
		for _, note := range standbyNotes(s.GetName(), p) {
			notes = append(notes, fmt.Sprintf("Partition %d: %s.", p.GetPartition(), note))
		}
	}
	if problem := s.GetGroupsProblem(); problem != "" {
		notes = append(notes, "Committed offsets of groups do not arrive: "+strings.TrimSuffix(problem, ".")+".")
	}
	if problem := s.GetSchemasProblem(); problem != "" {
		notes = append(notes, "Schemas: "+problem+".")
	}
	if len(notes) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
}

// standbyNotes says what the table cannot.
func standbyNotes(topic string, p *adminv1.StandbyPartition) (notes []string) {
	if p.GetProblem() != "" {
		notes = append(notes, strings.TrimSuffix(p.GetProblem(), "."))
	}
	end, last := p.GetEndOffset(), p.GetLastSourceEndOffset()
	if p.GetSourceEndOffset() == nil && end != nil && last.GetValue() > end.GetValue() {
		notes = append(notes, fmt.Sprintf("at least the offsets %d to %d of the source have not arrived",
			end.GetValue(), last.GetValue()-1))
	}
	if open := p.GetOpenTransactionOffset(); open != nil {
		notes = append(notes, fmt.Sprintf("a transaction is open at the source from offset %d; "+
			"the records behind it arrive when it is committed or aborted", open.GetValue()))
	}
	if start := p.GetStartOffset().GetValue(); p.GetExpired() > 0 {
		notes = append(notes, fmt.Sprintf("the offsets %d to %d are deleted here, and the source keeps them",
			start-p.GetExpired(), start-1))
	}
	if p.SourceStartOffset != nil {
		notes = append(notes, fmt.Sprintf("the source has deleted the offsets before %d, and those from %d on are "+
			"still here; `ister admin topics delete-records %s --partition %d --before %d` deletes them for good",
			p.GetSourceStartOffset(), p.GetStartOffset().GetValue(), topic, p.GetPartition(),
			min(p.GetSourceStartOffset(), end.GetValue())))
	}
	if p.GetMissed() > 0 {
		notes = append(notes, fmt.Sprintf("the source deleted %d offsets before their records arrived", p.GetMissed()))
	}
	return notes
}

// sourceWords names what a topic follows.
func sourceWords(s *adminv1.Source) string {
	out := s.GetTopic()
	if s.GetCluster() != "" {
		out += " at " + s.GetCluster()
	}
	if s.GetDelay() != nil {
		out += ", " + s.GetDelay().AsDuration().String() + " later"
	}
	if s.GetKeys() != "" {
		out += ", keys " + s.GetKeys()
	}
	return out
}
