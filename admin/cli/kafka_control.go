package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/runfile"
)

func (k *apache) statusCommand() *cobra.Command {
	var waits bool
	var announce string
	c := &cobra.Command{
		Use: "status", Short: "Show whether an operation runs or was interrupted, and what it has changed", Args: noArguments,
		RunE: k.run(func(c *call, cluster *kafkaops.Cluster) error {
			read := cluster.Status
			if waits {
				read = cluster.Await
			}
			if announce != "" {
				read = cluster.AwaitMoves
			}
			if err := announceProof(announce); err != nil {
				return err
			}
			status, err := read(c.context)
			if err != nil {
				return err
			}
			if waits && status.State != kafkaops.Idle {
				err = &client.Refusal{
					Kind: adminv1.Refusal_PRECONDITION, Reason: "NOT_FINISHED", Message: "the call has ended before its operation",
					Advice: "repeat its command, or run `ister kafka cancel`",
				}
			}
			return cmp.Or(c.printPlain(status, func(w io.Writer) { printKafkaStatus(w, status) }), err)
		}),
	}
	c.Flags().BoolVar(&waits, "wait", false, "wait until the call that drives the operation has ended")
	c.Flags().StringVar(&announce, announceFlag, "", "")
	_ = c.Flags().MarkHidden(announceFlag) // It has just been added.
	return c
}

func printKafkaStatus(w io.Writer, s kafkaops.Status) {
	var f fields
	f.add("State", s.State)
	if s.Goal != nil {
		f.add("Command", s.Command())
		f.add("Driven by", s.Caller)
		f.add("Progress", orDash(s.Progress))
	}
	for _, config := range s.Changed {
		f.add("Changed", config)
	}
	for _, proof := range s.Unproven {
		until := "`ister kafka override-proof`"
		if proof.Verdict == runfile.Running {
			until = "the command is repeated on the machine of " + proof.Caller
		}
		f.add("Unproven", proof.String()+"; no broker is safe to remove until "+until)
	}
	if s.Passed != nil {
		f.add("Proved so far", fmt.Sprintf("%q; the next proof goes on from %s, unless `ister kafka cancel` comes first",
			s.Passed.Goal, s.Passed.Directory))
	}
	for _, id := range s.Emptied {
		f.add("Emptied", fmt.Sprintf("broker %[1]d; no plan fills it until `ister kafka uncordon %[1]d`", id))
	}
	f.print(w)
	if s.State == kafkaops.Interrupted {
		_, _ = fmt.Fprintln(w, "Repeat the command to go on, or run `ister kafka cancel` to put everything back.")
	}
}

func (k *apache) cancelCommand() *cobra.Command {
	return &cobra.Command{
		Use: "cancel", Short: "End an operation that runs or was interrupted, and put throttles and cordons back",
		Long: `End an operation that runs or was interrupted, and put throttles and cordons back.

The moves under way are cancelled, and those that are done stay. Moves of other tools are not touched.`,
		Args: noArguments,
		RunE: k.run(func(c *call, cluster *kafkaops.Cluster) error {
			lines := newProgress(c)
			before, err := cluster.Cancel(c.context, func(line string) { lines.line(line, line) })
			lines.end()
			if err != nil {
				return err
			}
			return c.printPlain(map[string]any{"cancelled": before.Goal, "restored": before.Changed}, func(w io.Writer) {
				if before.Goal == nil {
					_, _ = fmt.Fprintln(w, "No operation was under way.")
				} else {
					_, _ = fmt.Fprintf(w, "Cancelled %s.\n", before.Goal)
				}
				_, _ = fmt.Fprintf(w, "Put %s back.\n", plural.Count(len(before.Changed), "config"))
			})
		}),
	}
}

func (k *apache) uncordonCommand() *cobra.Command {
	return &cobra.Command{
		Use: "uncordon ID...", Short: "Let brokers take replicas again, which were emptied or have the id of one that was",
		RunE: k.run(func(c *call, cluster *kafkaops.Cluster) error {
			ids, err := c.kafkaIDs()
			for _, id := range ids {
				err = errors.Join(err, cluster.SetCordon(c.context, id, false))
			}
			if err != nil {
				return err
			}
			return c.printPlain(map[string]any{"uncordoned": ids}, func(w io.Writer) {
				_, _ = fmt.Fprintf(w, "Broker %s takes replicas again. `ister kafka rebalance` gives it its share.\n", joinIDs(ids))
			})
		}),
	}
}

func (k *apache) throttleCommand() *cobra.Command {
	return &cobra.Command{
		Use: "throttle RATE", Short: "Change the rate of the operation that runs, from any machine",
		Example: "  ister kafka throttle 200MiB",
		RunE: k.run(func(c *call, cluster *kafkaops.Cluster) error {
			if len(c.args) != 1 {
				return c.misuse(fmt.Sprintf("got %d arguments, expected RATE", len(c.args)),
					"give the bytes per second of each broker, such as: "+c.command.CommandPath()+" 200MiB")
			}
			rate, err := userinput.Rate(c.args[0])
			if err != nil || rate < 1 {
				return c.wrong("RATE", c.args[0], "bytes per second, such as 50MiB")
			}
			status, err := cluster.SetThrottle(c.context, rate)
			if err != nil {
				return err
			}
			return c.printPlain(status, func(w io.Writer) {
				_, _ = fmt.Fprintf(w, "The moves go on at up to %s/s for each broker.\n", userinput.FormatSize(rate))
			})
		}),
	}
}

func (k *apache) overrideProofCommand() *cobra.Command {
	return &cobra.Command{
		Use: "override-proof", Short: "Let brokers be removed although a proof has not passed", Args: noArguments,
		Long: `Let brokers be removed although a proof has not passed.

A proof that has failed, or that has ended without a verdict, stays in the cluster. Until
this command takes it out, no broker is safe to remove. Read its evidence first:
the disks of a broker that was emptied may have the only copy of what was lost.`,
		RunE: k.run(func(c *call, cluster *kafkaops.Cluster) error {
			proofs, err := cluster.OverrideProofs(c.context)
			if err != nil {
				return err
			}
			return c.printPlain(map[string]any{"overridden": proofs}, func(w io.Writer) {
				if len(proofs) == 0 {
					_, _ = fmt.Fprintln(w, "There is no proof to override.")
				}
				for _, proof := range proofs {
					_, _ = fmt.Fprintf(w, "Overridden: %s.\n", proof)
				}
			})
		}),
	}
}
