package cli

import (
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func (a *app) verifyCommand() *cobra.Command {
	topic := ""
	c := &cobra.Command{
		Use: "verify", Short: "Compare the replicas of partitions, while they are written",
		Long: `Compare the replicas of partitions, while they are written.

Every broker computes checksums of what its replicas hold up to the high watermark, and
the controller compares them. Of compacted topics the last record of each key is compared,
since each broker compacts by itself. A replica that does not answer, or that has not
caught up, is listed as unknown.

Of tiered topics every record in the remote store is downloaded and checked, and compared
with the leader's replica where that still has it. A store that is away is unknown.
Without --topic it also waits until the whole store is listed, and warns of topics that only
the store has. It then compares the metadata of all brokers.

The exit status is 1 when replicas or metadata differ or the store is damaged, and 6 when a
replica, a broker's metadata or the store could not be compared.`,
		Example: "  ister admin verify\n  ister admin verify --topic /default/orders", Args: noArguments,
		RunE: a.run(func(c *call) error {
			r, err := c.Verify(c.context, topic, nil)
			if err != nil {
				return err
			}
			v := ops.Verified(r)
			// The exit status is the verdict, also in a pipeline whose reader has seen enough and left.
			signal.Ignore(syscall.SIGPIPE)
			err = c.print(r, func(w io.Writer) {
				printVerification(w, v)
				printFindings(w, r.GetFindings())
			})
			if err != nil && !errors.Is(err, syscall.EPIPE) {
				return err
			}
			return v.Err()
		}),
	}
	c.Flags().StringVar(&topic, "topic", "", "only this topic")
	_ = c.RegisterFlagCompletionFunc("topic", a.complete(topicNames))
	return c
}

func printVerification(w io.Writer, v ops.Verification) {
	if len(v.Problems) > 0 {
		t := newTable("TOPIC", "PARTITION", "BROKER", "FOUND", "OFFSETS")
		var findings []*adminv1.Finding
		for _, check := range v.Problems {
			for _, p := range check.GetProblems() {
				found, offsets := "differs", fmt.Sprintf("%d to %d", p.GetFromOffset(), p.GetToOffset())
				if p.GetUnknown() {
					found = "unknown"
				}
				if p.GetFromOffset() == p.GetToOffset() {
					offsets = "-"
				}
				where := number(p.GetNodeId())
				if strings.HasPrefix(p.GetFinding().GetCode(), "STORE_") {
					where = "store"
				}
				t.row(check.GetTopic(), number(check.GetPartition()), where, found, offsets)
				findings = append(findings, p.GetFinding())
			}
		}
		t.print(w)
		printFindings(w, findings)
	}
	if m := v.Metadata; m != nil {
		fmt.Fprintf(w, "Metadata at index %d: the same on %s, different on %d, not known of %d.\n", m.GetIndex(),
			plural.Count(len(m.GetAgreeing()), "broker"), len(m.GetDiffering()), len(m.GetUnknown()))
	}
	good := v.Compared - v.Differing - v.Unknown
	fmt.Fprintf(w, "%s compared, about %s of each replica: %d agree, %d differ, %d unknown.\n",
		capital(plural.Count(v.Compared, "partition")), size(v.Bytes), good, v.Differing, v.Unknown)
	if v.StoredBytes > 0 {
		fmt.Fprintf(w, "%s were read from the remote store.\n", size(v.StoredBytes))
	}
}
