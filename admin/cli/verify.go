package cli

import (
	"errors"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
)

// verification sums up what was found.
type verification struct {
	Compared, Differing, Unknown int // partitions
	Bytes, StoredBytes           int64
	Problems                     []*adminv1.PartitionCheck // of the partitions that have any
	Metadata                     *adminv1.MetadataCheck    // nil: it was not compared
}

// verifyError: not every replica holds the same, or that is not known of every one.
type verifyError struct{ verification }

// hasOnlyFork reports that metadata differs, and no replica.
func (v verification) hasOnlyFork() bool {
	return v.Differing == 0 && len(v.Metadata.GetDiffering()) > 0
}

func (e *verifyError) Error() string {
	if e.hasOnlyFork() {
		differing := e.Metadata.GetDiffering()
		return fmt.Sprintf("the metadata of %s differs: %v", plural(len(differing), "broker", "brokers"), differing)
	}
	if e.Differing > 0 {
		return fmt.Sprintf("replicas of %s differ or cannot be read", plural(e.Differing, "partition", "partitions"))
	}
	return fmt.Sprintf("not every replica of %s could be compared", plural(e.Unknown, "partition", "partitions"))
}

func (e *verifyError) exit() int {
	if e.Differing > 0 || e.hasOnlyFork() {
		return ExitFault
	}
	return ExitUnavailable
}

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
the store has. It then compares the metadata of all brokers, and warns of those that it could
not compare.

The exit status is 1 when replicas or metadata differ or the store is damaged, and 6 when some
replicas could not be compared.`,
		Example: "  ister admin verify\n  ister admin verify --topic /default/orders", Args: noArguments,
		RunE: a.run(func(c *call) error {
			r, err := c.Verify(c.context, topic, nil)
			if err != nil {
				return err
			}
			v := verified(r.GetPartitions())
			v.Metadata = r.GetMetadata()
			// The exit status is the verdict, also in a pipeline whose reader has seen enough and left.
			signal.Ignore(syscall.SIGPIPE)
			err = c.print(r, func(w io.Writer) {
				v.print(w)
				printFindings(w, r.GetFindings())
			})
			if err != nil && !errors.Is(err, syscall.EPIPE) {
				return err
			}
			if v.Differing+v.Unknown > 0 || v.hasOnlyFork() {
				return &verifyError{v}
			}
			return nil
		}),
	}
	c.Flags().StringVar(&topic, "topic", "", "only this topic")
	_ = c.RegisterFlagCompletionFunc("topic", a.complete(topicNames))
	return c
}

// verified sums the checks up.
func verified(checks []*adminv1.PartitionCheck) verification {
	v := verification{Compared: len(checks)}
	for _, check := range checks {
		v.Bytes += check.GetBytes()
		v.StoredBytes += check.GetStored().GetBytes()
		switch {
		case slices.ContainsFunc(check.GetProblems(), func(p *adminv1.ReplicaProblem) bool { return !p.GetUnknown() }):
			v.Differing++
		case len(check.GetProblems()) > 0:
			v.Unknown++
		default:
			continue
		}
		v.Problems = append(v.Problems, check)
	}
	return v
}

func (v verification) print(w io.Writer) {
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
			plural(len(m.GetAgreeing()), "broker", "brokers"), len(m.GetDiffering()), len(m.GetUnknown()))
	}
	good := v.Compared - v.Differing - v.Unknown
	fmt.Fprintf(w, "%s compared, about %s of each replica: %d agree, %d differ, %d unknown.\n",
		capital(plural(v.Compared, "partition", "partitions")), size(v.Bytes), good, v.Differing, v.Unknown)
	if v.StoredBytes > 0 {
		fmt.Fprintf(w, "%s were read from the remote store.\n", size(v.StoredBytes))
	}
}
