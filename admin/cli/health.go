package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The values of --fail-on.
const (
	failOnWarning = "warning"
	failOnError   = "error"
)

func (a *app) healthCommand() *cobra.Command {
	failOn := failOnWarning
	c := &cobra.Command{
		Use: "health", Short: "Say how the cluster is, with what to do about each finding",
		Long: `Say how the cluster is, with what to do about each finding.

Every broker is asked, at the endpoints given and at the admin addresses that the
cluster lists. What could not be read is unknown, never fine. Nothing is changed.
Each broker checks itself, and is connected to at the Kafka address it advertises.

It exits with 0 when the cluster is healthy, with 4 when it is degraded or
unhealthy, and with 6 when nothing bad was seen and not everything could be read.
One broker alone, as a container's health check needs it, is asked by ister health.`,
		Example: `  ister admin cluster health
  ister admin cluster health -o json | jq -r '.findings[].code'
  ister admin cluster health --fail-on error`,
		Args: noArguments,
		RunE: a.run(func(c *call) error {
			facts, err := health.Gather(c.context, c.options)
			if err != nil {
				return err
			}
			report := health.Judge(facts)
			if err := c.printPlain(report, func(w io.Writer) { printHealth(w, report) }); err != nil {
				return err
			}
			err = sick(report, failOn)
			if r := client.AsRefusal(err); r != nil && c.output == formatTable {
				r.Advice = "" // it stands above
			}
			return err
		}),
	}
	c.Flags().Var(choiceValue{&failOn, []string{failOnWarning, failOnError}}, "fail-on", "which findings make the exit status 4")
	return c
}

// sick is the refusal for the gravest finding that does not pass; nil if all pass.
func sick(r health.Report, failOn string) error {
	f, found := xslices.Find(r.Findings, func(f health.Finding) bool {
		passes := f.Severity == health.Info || f.Severity == health.Warning && failOn == failOnError
		return !passes
	})
	if !found {
		return nil
	}
	out := &client.Refusal{Kind: adminv1.Refusal_PRECONDITION, Message: "the cluster is " + string(r.Status)}
	if f.Severity == health.Unknown {
		out.Kind, out.Message = adminv1.Refusal_UNAVAILABLE, "no error was seen, and not everything could be read"
	}
	out.Reason, out.Subject, out.Advice = f.Code, f.Object, f.Remedy
	out.Steps = xslices.Map(f.Steps, func(s health.Step) *adminv1.Step {
		return &adminv1.Step{
			Says: s.Says, Command: s.Command, Action: string(s.Action), Rack: s.Rack,
			Condition: s.Condition, LosesData: s.LosesData,
		}
	})
	out.Message += ": " + f.Message
	return out
}

func printHealth(w io.Writer, r health.Report) {
	fmt.Fprintf(w, "Cluster %s is %s.\n\n", orDash(r.ClusterID), r.Status)
	t := newTable("CHECK", "STATUS", "SAYS")
	for _, c := range r.Checks {
		t.row(c.Name, string(c.Status), c.Says)
	}
	t.print(w)
	for _, f := range r.Findings {
		if f.Cause != "" {
			continue // told with its cause
		}
		fmt.Fprintf(w, "\n%s: %s. [%s]\n", capital(string(f.Severity)), capital(f.Message), f.Code)
		for _, one := range r.Findings {
			if one.Cause != "" && slices.Contains(f.All(), one.Cause) {
				fmt.Fprintf(w, "  Because of this: %s. [%s]\n", one.Message, one.Code)
			}
		}
		fmt.Fprintf(w, "  What to do: %s.\n", strings.TrimSuffix(f.Remedy, "."))
	}
}
