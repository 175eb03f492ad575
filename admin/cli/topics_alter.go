package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func (a *app) topicsAlterCommand() *cobra.Command {
	var request adminv1.AlterTopicRequest
	c := &cobra.Command{
		Use: "alter NAME...", Short: "Change the configs of topics",
		Long: `Change the configs of topics.

They take effect at once, on the records that are there too. Settings that are not
named stay as they are. flush.policy is given when a topic is created, and stays.`,
		Example: `  ister admin topics alter /default/orders --config retention.ms=86400000
  ister admin topics alter /default/orders --delete-config retention.ms`,
		RunE: a.run(func(c *call) error {
			return c.forEachName(topicNoun, func(name string) (outcome, error) {
				request.Name = name
				c.warnOfUntiering(&request)
				return outcomeOf(c, c.Topics.AlterTopic, &request, func(w io.Writer, r *adminv1.AlterTopicResponse) {
					printSettings(w, r.GetTopic().GetName(), r.GetTopic().GetConfig(), r.GetDryRun())
				})
			})
		}),
	}
	alterFlags(c, &request.Config, &request.DeleteConfig)
	dryRunFlag(c, &request.DryRun)
	return a.takeNames(c, topicNoun)
}

// alterFlags adds --config and --delete-config, of which the command needs at least one.
func alterFlags(c *cobra.Command, set *map[string]string, deleted *[]string) {
	var config []string
	c.Flags().StringArrayVar(&config, "config", nil, "a setting, key=value; can be repeated")
	c.Flags().StringArrayVar(deleted, "delete-config", nil, "a setting that goes back to its default; can be repeated")
	c.PreRunE = func(*cobra.Command, []string) (err error) {
		if *set, err = settings(c, config); err == nil && len(*set)+len(*deleted) == 0 {
			return misuse(c, "no setting was given", "give --config key=value or --delete-config key")
		}
		return err
	}
}

// printSettings says which settings something has after a change.
func printSettings(w io.Writer, subject string, config map[string]string, isDryRun bool) {
	verb := "has"
	if isDryRun {
		verb = "would have"
		fmt.Fprint(w, "Dry run: ")
	}
	if len(config) == 0 {
		fmt.Fprintf(w, "%s %s every setting at its default.\n", subject, verb)
		return
	}
	fmt.Fprintf(w, "%s %s these settings, and defaults for the rest:\n", subject, verb)
	for _, key := range slices.Sorted(maps.Keys(config)) {
		fmt.Fprintf(w, "  %s=%s\n", key, config[key])
	}
}

func (a *app) topicsAddPartitionsCommand() *cobra.Command {
	var request adminv1.AddPartitionsRequest
	c := &cobra.Command{
		Use: "add-partitions NAME...", Short: "Increase the partition count of topics",
		Long: `Increase the partition count of topics.

Running producers and consumers find them within their metadata age, usually minutes.
Records stay where they are, so a key may go to another partition from then on.
Partitions are never taken away.`,
		Example: "  ister admin topics add-partitions /default/orders --partitions 24",
		RunE: a.run(func(c *call) error {
			if request.Partitions < 1 {
				return c.misuse("--partitions: expected how many the topic is to have in all", "for example --partitions 24")
			}
			return c.forEachName(topicNoun, func(name string) (outcome, error) {
				request.Name = name
				return outcomeOf(c, c.Topics.AddPartitions, &request, printAddedPartitions)
			})
		}),
	}
	c.Flags().Int32Var(&request.Partitions, "partitions", 0, "the new total number of partitions")
	dryRunFlag(c, &request.DryRun)
	return a.takeNames(c, topicNoun)
}

func printAddedPartitions(w io.Writer, r *adminv1.AddPartitionsResponse) {
	format := "%s has %s now.\n"
	if r.GetDryRun() {
		format = "Dry run: %s would have %s; nothing was changed.\n"
	}
	fmt.Fprintf(w, format, r.GetTopic().GetName(), plural.Count(int(r.GetTopic().GetPartitionCount()), "partition"))
}
