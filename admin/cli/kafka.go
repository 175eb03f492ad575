package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// apache holds the flags that all commands for Apache Kafka share.
type apache struct {
	brokers       []string
	commandConfig string
	output        string
	timeout       time.Duration
	// outcome is saved in outcomeFile, unless that is "".
	outcome     kafkaops.Outcome
	outcomeFile string
}

// NewKafkaCommand is the command `kafka`, which scales a cluster of Apache Kafka.
func NewKafkaCommand() *cobra.Command {
	k := &apache{output: formatTable}
	root := newGroup("kafka", "Rebalance a cluster of Apache Kafka, and decommission its brokers",
		`Rebalance a cluster of Apache Kafka, and decommission its brokers, with Ister's planner.

The command itself drives the moves, a few for each broker at a time and under a throttle. It keeps
its state in the topic `+kafkaops.JournalTopic+`, which it deletes at the end. Ctrl-C cancels the moves under
way and puts the throttles back. After a kill, the same command goes on, from any machine.

`+exitHelp,
		k.rebalanceCommand(), k.decommissionCommand(), k.runCommand(), k.statusCommand(), k.throttleCommand(),
		k.cancelCommand(), k.overrideProofCommand(), k.uncordonCommand())
	root.Example = `  ister kafka rebalance --broker-addr kafka-1:9092 --dry-run
  ister kafka rebalance --command-config admin.properties --throttle 100MiB --prove
  ister kafka decommission 4 --command-config admin.properties --prove`
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetFlagErrorFunc(flagError)
	flags := root.PersistentFlags()
	flags.StringSliceVar(&k.brokers, flagname.Kafka, nil,
		"Kafka addresses of brokers, comma-separated (default: bootstrap.servers of --"+kafkalogin.Flag+")")
	kafkalogin.AddFlag(flags, &k.commandConfig)
	flags.VarP(choiceValue{&k.output, []string{formatTable, formatJSON, formatYAML}}, "output", "o", "how results are printed")
	flags.DurationVar(&k.timeout, "timeout", 0, "stop after so long, as Ctrl-C does (default: no limit)")
	flags.StringVar(&k.outcomeFile, kafkaops.OutcomeFlag, "", "")
	_ = flags.MarkHidden(kafkaops.OutcomeFlag) // It has just been added.
	userinput.AdoptFlags(root)
	return root
}

// run makes a command's RunE out of what it does with the cluster.
func (k *apache) run(do func(*call, *kafkaops.Cluster) error) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) (err error) {
		if k.outcomeFile != "" {
			defer func() { err = cmp.Or(err, k.outcome.Save(k.outcomeFile, err)) }()
		}
		c := &call{
			context: command.Context(), command: command, args: args, output: k.output,
			stdout: command.OutOrStdout(), stderr: command.ErrOrStderr(), started: time.Now(),
		}
		if command.Flags().Changed("timeout") {
			if k.timeout <= 0 {
				return c.wrong("--timeout", k.timeout.String(), "more than 0")
			}
			var cancel func()
			c.context, cancel = context.WithTimeout(c.context, k.timeout)
			defer cancel()
		}
		cluster, err := kafkaops.Open(k.commandConfig, k.brokers)
		if errors.Is(err, kafkaops.ErrNoAddress) {
			return c.misuse(err.Error(), "give --"+flagname.Kafka+" HOST:PORT, or a file with bootstrap.servers as --"+kafkalogin.Flag)
		} else if err != nil {
			return c.misuse(err.Error(), "correct what it names")
		}
		defer cluster.Close()
		if err = do(c, cluster); errors.As(err, new(*usageError)) {
			return err
		}
		return kafkaops.Worded(err)
	}
}

// scaleOptions are the flags of rebalance and decommission.
type scaleOptions struct {
	kafkaops.Options
	throttle         string
	dryRun, proves   bool
	runsDir, compare string
	plan             planOptions
}

func (o *scaleOptions) addFlags(c *cobra.Command) {
	c.Flags().IntVar(&o.Batch, "batch", kafkaops.DefaultBatch,
		"partitions that are copied at a time in the whole cluster")
	c.Flags().IntVar(&o.Window, "window", kafkaops.DefaultWindow,
		"partitions that each broker sends, and receives, at a time")
	c.Flags().StringVar(&o.throttle, "throttle", userinput.FormatSize(kafkaops.DefaultThrottle),
		"the most bytes per second that a broker sends or receives for the moves")
	c.Flags().BoolVar(&o.proves, "prove", false,
		"do it under the traffic of ister prove, slow down when that suffers, and end with its verdict")
	c.Flags().StringVar(&o.runsDir, "runs-dir", runfile.DefaultRunsDir, "directory of the evidence of --prove")
	c.Flags().StringVar(&o.compare, "compare", "*", "your topics that --prove compares before and after, as in ister prove")
	flagname.Accumulate(c.Flags(), "compare")
	c.Flags().DurationVar(&o.ProofGap, "gap", 10*time.Second, "how long the traffic of --prove may stand still at most")
	c.Flags().Uint64Var(&o.PlacementRevision, "placement-revision", 0,
		"refuse unless the cluster is still at this placement revision")
	dryRunFlag(c, &o.dryRun)
}

func (k *apache) rebalanceCommand() *cobra.Command {
	o, goal := &scaleOptions{}, kafkaops.Goal{Kind: kafkaops.Rebalance}
	c := &cobra.Command{
		Use: "rebalance", Short: "Spread topics, traffic and bytes evenly over the brokers and racks", Args: noArguments,
		Long: `Spread topics, traffic and bytes evenly over the brokers and racks.

The plan is shown and then carried out, and the command returns when that is done. Brokers
that are down or cordoned get nothing. It refuses while another tool moves partitions.`,
		RunE: k.run(func(c *call, cluster *kafkaops.Cluster) error {
			if goal.MovesMax < 0 {
				return c.wrong("--max-moves", fmt.Sprint(goal.MovesMax), "0 or more")
			}
			return k.scaleInScope(c, cluster, goal, o)
		}),
	}
	c.Flags().IntVar(&goal.MovesMax, "max-moves", 0, "the most partitions to touch (0: no bound)")
	o.plan.addFlags(c, kafkaops.Rebalance)
	o.addFlags(c)
	return c
}

func (k *apache) decommissionCommand() *cobra.Command {
	o := &scaleOptions{}
	c := &cobra.Command{
		Use: "decommission ID...", Short: "Empty brokers, say whether they are safe to remove, and unregister them once they are stopped",
		Long: `Empty brokers, say whether they are safe to remove, and unregister them once they are stopped.

The brokers are cordoned and every replica moves to another one. Nothing begins while the others
cannot hold those replicas on as many racks; for brokers that are down, the plan only warns of that.
Without --dry-run, exit status 0 says safe_to_remove: stop the brokers then, and run the same
command again, which unregisters them. A broker that is down already is unregistered by the first
call. A voter of the controller quorum is refused.`,
		RunE: k.run(func(c *call, cluster *kafkaops.Cluster) error {
			ids, err := c.kafkaIDs()
			if err != nil {
				return err
			}
			return k.scaleInScope(c, cluster, kafkaops.Goal{Kind: kafkaops.Decommission, Brokers: ids}, o)
		}),
	}
	o.plan.addFlags(c, kafkaops.Decommission)
	o.addFlags(c)
	return c
}

// kafkaIDs reads the arguments as ids of brokers, which in Kafka begin at 0.
func (c *call) kafkaIDs() (ids []int32, err error) {
	if len(c.args) == 0 {
		return nil, c.misuse("missing argument ID", "give the ids of the brokers, such as: "+c.command.CommandPath()+" 4")
	}
	for _, word := range c.args {
		id, err := strconv.ParseUint(word, 10, 31)
		if err != nil {
			return nil, c.wrong("ID", strconv.Quote(word), "the node.id of a broker, 0 or more")
		}
		ids = append(ids, int32(id))
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// scaled is the result of rebalance and decommission.
type scaled struct {
	*kafkaops.Result
	DryRun bool `json:"dry_run"`
	// Proof is absent without --prove, and when nothing had to move.
	Proof   *proofResult `json:"proof,omitempty"`
	SavedAs string       `json:"saved_as,omitempty"`
	// isBlocked reports a dry run whose plan cannot run.
	isBlocked bool
}

func (k *apache) scale(c *call, cluster *kafkaops.Cluster, goal kafkaops.Goal, o *scaleOptions) (err error) {
	if o.Throttle, err = userinput.Rate(o.throttle); err != nil || o.Throttle < 1 {
		return c.wrong("--throttle", o.throttle, "bytes per second, such as 50MiB")
	}
	if o.Batch < 1 || o.Batch > kafkaops.BatchMax {
		return c.wrong("--batch", fmt.Sprint(o.Batch), fmt.Sprint("1 to ", kafkaops.BatchMax))
	}
	if o.Window < 1 || o.Window > kafkaops.BatchMax {
		return c.wrong("--window", fmt.Sprint(o.Window), fmt.Sprint("1 to ", kafkaops.BatchMax))
	}
	if o.proves {
		goal.Compared, o.ProofPrefix = runfile.ParseCompared(o.compare), kafkaops.NewProofPrefix()
	}
	out, isPlanShown := scaled{DryRun: o.dryRun}, false
	if o.dryRun {
		if out.Result, err = cluster.Plan(c.context, goal, o.Options); err == nil {
			err = cmp.Or(out.CheckRevision(o.PlacementRevision), kafkaops.Blocked("the plan cannot run now", out.Plan.Findings))
			out.isBlocked = err != nil
			if !out.isBlocked {
				out.SavedAs, err = o.plan.save(c, out.Plan)
			}
		}
	} else {
		lines, proof := newProgress(c), &proof{apache: k, scaleOptions: o, trafficFile: os.Getenv(runfile.TrafficVariable)}
		o.Tell, o.Suffers = func(line string) { lines.line(line, line) }, proof.suffers
		o.Begin = func(_ context.Context, plan *kafkaops.Plan, isResumed bool) (err error) {
			lines.end()
			if isPlanShown = true; c.output == formatTable {
				err = c.printPlain(nil, func(w io.Writer) { printKafkaPlan(w, plan, isResumed) })
			}
			return err
		}
		if o.proves {
			o.Prover = proof
		}
		out.Result, err = cluster.Run(c.context, goal, o.Options)
		lines.end()
		if out.Proof = proof.result; out.Proof != nil {
			out.Proof.widen(out.Proofs)
			k.outcome.Proof = &kafkaops.Proof{Verdict: out.Proof.Verdict, Directory: out.Proof.Directory}
		}
		if out.Result != nil {
			k.outcome.Moved, k.outcome.Removal = out.Moved, out.Removal
		}
	}
	if out.Result == nil {
		return err
	}
	return cmp.Or(c.printPlain(out, func(w io.Writer) {
		if !isPlanShown {
			printKafkaPlan(w, out.Plan, out.Resumed)
		}
		out.print(w)
	}), err)
}

func printKafkaFindings(w io.Writer, findings []kafkaops.Finding) {
	printFindings(w, xslices.Map(findings, kafkaops.Proto))
}

func joinIDs(ids []int32) string {
	return strings.Join(xslices.Map(ids, func(id int32) string { return fmt.Sprint(id) }), ",")
}

func (s scaled) print(w io.Writer) {
	if s.DryRun {
		_, _ = fmt.Fprintln(w, "Dry run: nothing was changed.")
		if s.isBlocked {
			return
		}
		if s.SavedAs != "" {
			printSavedPlan(w, s.SavedAs)
		} else if len(s.Plan.Moves) > 0 {
			_, _ = fmt.Fprintf(w, "To do it only while the placement is as it is now, add --placement-revision %d.\n", s.Plan.PlacementRevision)
		}
		if s.Removal != nil && len(s.Plan.Moves) > 0 {
			_, _ = fmt.Fprintln(w, "The plan can run. Until it has, the removal stands like this:")
		}
	}
	if s.Proof != nil {
		_, _ = fmt.Fprint(verbatim(w), s.Proof.report)
	}
	if s.Balance != nil {
		_, _ = fmt.Fprintf(w, "Moved %s.\n", plural.Count(s.Moved, "partition"))
		t := newTable("BROKER", "LEADERS", "REPLICAS", "ALIVE")
		for _, l := range s.Balance.Brokers {
			t.row(fmt.Sprint(l.Broker), fmt.Sprint(l.Leaders), fmt.Sprint(l.Replicas), alive(l.Down))
		}
		t.print(w)
	}
	printKafkaFindings(w, s.Findings)
	if s.Removal == nil {
		return
	}
	_, _ = fmt.Fprintf(w, "safe_to_remove: %t\n", s.SafeToRemove)
	printKafkaFindings(w, s.Blockers)
	switch {
	case len(s.Unregistered) > 0:
		_, _ = fmt.Fprintf(w, "Unregistered broker %s.\n", joinIDs(s.Unregistered))
	case s.SafeToRemove && len(s.Running) > 0 && !s.DryRun:
		_, _ = fmt.Fprintf(w, "Stop broker %s, and then run this command again to unregister it.\n", joinIDs(s.Running))
	}
}
