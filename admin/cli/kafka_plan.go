package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// planOptions are the flags that say what a plan may touch, and where it is saved.
type planOptions struct {
	topics, excluded, receivers []string
	saveAs                      string
}

func (o *planOptions) addFlags(c *cobra.Command, kind kafkaops.Kind) {
	if kind == kafkaops.Rebalance {
		c.Flags().StringSliceVar(&o.topics, "topics", nil,
			"balance only these topics, among themselves; comma-separated, with * for any text (default: all)")
		c.Flags().StringSliceVar(&o.excluded, "exclude", nil, "topics that count, but do not move; as for --topics")
	}
	c.Flags().StringSliceVar(&o.receivers, "to", nil, "ids of the only brokers that get new replicas (default: all)")
	c.Flags().StringVar(&o.saveAs, "save", "",
		"change nothing, and write the plan into this file, for ister kafka run or kafka-reassign-partitions")
}

// scaleInScope plans or runs a goal as the flags narrow it.
func (k *apache) scaleInScope(c *call, cluster *kafkaops.Cluster, goal kafkaops.Goal, o *scaleOptions) error {
	// An empty value, as of a shell variable that is not set, must not widen a plan, nor run one that was to be saved.
	for _, name := range []string{"topics", "exclude", "to", "save"} {
		flag := c.command.Flags().Lookup(name)
		if flag != nil && flag.Changed && slices.Contains([]string{"", "[]"}, flag.Value.String()) {
			return c.wrong("--"+name, `""`, "a value")
		}
	}
	for _, word := range o.plan.receivers {
		id, err := strconv.ParseUint(word, 10, 31)
		if err != nil {
			return c.wrong("--to", strconv.Quote(word), "the node.id of a broker, 0 or more")
		}
		goal.Receivers = append(goal.Receivers, int32(id))
	}
	goal.Receivers = sortedSet(goal.Receivers)
	goal.Topics, goal.Excluded = sortedSet(o.plan.topics), sortedSet(o.plan.excluded)
	o.dryRun = o.dryRun || o.plan.saveAs != ""
	return k.scale(c, cluster, goal, o)
}

func sortedSet[T cmp.Ordered](list []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(list)))
}

// save writes a plan that can run, if that was asked for, and returns the file's name.
func (o *planOptions) save(c *call, plan *kafkaops.Plan) (string, error) {
	if o.saveAs == "" {
		return "", nil
	}
	if err := plan.Save(o.saveAs); err != nil {
		return "", c.misuse(err.Error(), "give --save a file in a directory that exists and can be written")
	}
	return o.saveAs, nil
}

func (k *apache) runCommand() *cobra.Command {
	o := &scaleOptions{}
	c := &cobra.Command{
		Use: "run FILE", Short: "Carry out a plan that rebalance or decommission has saved",
		Long: `Carry out a plan that rebalance or decommission has saved with --save.

It makes exactly the moves of the file, and passes over those that are done. It refuses another
cluster, a topic that was made again, a partition that has moved since, and a move that would
give up a rack or fill a disk. Lines of the file may be changed or taken out.`,
		RunE: k.run(func(c *call, cluster *kafkaops.Cluster) error {
			if len(c.args) != 1 {
				return c.misuse(fmt.Sprintf("got %d arguments, expected FILE", len(c.args)),
					"give the file that --save has written, such as: "+c.command.CommandPath()+" plan.json")
			}
			goal, err := kafkaops.LoadGoal(c.args[0])
			if err != nil {
				return c.misuse(err.Error(), "correct the file, or make a new plan with --save")
			}
			return k.scale(c, cluster, goal, o)
		}),
	}
	o.addFlags(c)
	return c
}

func printKafkaPlan(w io.Writer, p *kafkaops.Plan, isResumed bool) {
	if isResumed {
		_, _ = fmt.Fprintln(w, "An earlier call has begun this operation. The moves that it has under way count as done.")
	}
	if len(p.Moves) == 0 {
		_, _ = fmt.Fprintln(w, "Plan: there is nothing to move.")
	} else {
		t := newTable("TOPIC", "PARTITION", "FROM", "TO (LEADER FIRST)")
		for _, m := range p.Moves {
			t.row(m.Topic, number(m.Index), joinIDs(m.From), joinIDs(m.To))
		}
		t.print(w)
		printBrokerChanges(w, p.Brokers)
		_, _ = fmt.Fprintf(w, "Plan: %s.\n", planSummary(&adminv1.Plan{
			Moves: make([]*adminv1.Move, len(p.Moves)), BytesMoved: p.BytesMoved,
			ReplicaMoves: int32(p.ReplicaMoves), LeaderMoves: int32(p.LeaderMoves),
		}))
		if p.BytesMoved > 0 {
			_, _ = fmt.Fprintf(w, "Copying takes about %s, if only the throttle limits it.\n", roughly(p.Seconds))
		}
		if p.Before.LeaderCV != nil && p.After.LeaderCV != nil {
			_, _ = fmt.Fprintf(w, "Leaders per broker, coefficient of variation: %.4f now, %.4f after.\n",
				*p.Before.LeaderCV, *p.After.LeaderCV)
		}
	}
	printKafkaFindings(w, p.Findings)
}

func roughly(seconds int64) string {
	d := time.Duration(max(1, seconds)) * time.Second
	if d < 10*time.Minute {
		return d.String()
	}
	minutes := d.Round(time.Minute).String()
	return minutes[:len(minutes)-len("0s")]
}

func printBrokerChanges(w io.Writer, brokers []kafkaops.BrokerChange) {
	t := newTable("BROKER", "RACK", "REPLICAS", "LEADERS", "BYTES", "DISK USE", "TRAFFIC")
	for _, b := range brokers {
		change := func(of func(kafkaops.BrokerUse) string) string {
			if before, after := of(b.Before), of(b.After); before != after {
				return before + " -> " + after
			}
			return of(b.Before)
		}
		t.row(fmt.Sprint(b.Broker), orDash(b.Rack),
			change(func(u kafkaops.BrokerUse) string { return strconv.Itoa(u.Replicas) }),
			change(func(u kafkaops.BrokerUse) string { return strconv.Itoa(u.Leaders) }),
			change(func(u kafkaops.BrokerUse) string { return size(u.Bytes) }),
			change(diskUse), change(trafficOf))
	}
	t.print(w)
}

func diskUse(u kafkaops.BrokerUse) string {
	if u.DiskPercent == nil {
		return "unknown"
	}
	return fmt.Sprintf("%.0f%%", *u.DiskPercent)
}

func trafficOf(u kafkaops.BrokerUse) string {
	if u.Traffic == nil {
		return "unknown"
	}
	return size(*u.Traffic) + "/s"
}

func printSavedPlan(w io.Writer, file string) {
	_, _ = fmt.Fprintf(w, "Saved the plan. To carry it out: ister kafka run %s\n", text.Word(file))
}
