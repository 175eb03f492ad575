package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func init() {
	adjusts(ops.AlterTopic, func(a *app, command *cobra.Command, in *ops.AlterTopicInput) {
		requireSetting(command, &in.Config, &in.DeleteConfig)
		command.RunE = a.run(func(c *call) error {
			return c.forEachName(topicNoun, func(name string) (outcome, error) {
				in.Name = name
				c.warnOfUntiering(*in)
				return c.perform(ops.AlterTopic.Entry, in)
			})
		})
	})
	prints(ops.AlterTopic, func(w io.Writer, r *adminv1.AlterTopicResponse) {
		printSettings(w, r.GetTopic().GetName(), r.GetTopic().GetConfig(), r.GetDryRun())
	})
}

// requireSetting refuses a command that has neither --config nor --delete-config.
func requireSetting(c *cobra.Command, set *map[string]string, deleted *[]string) {
	afterInputs(c, func() error {
		if len(*set)+len(*deleted) == 0 {
			return misuse(c, "no setting was given", "give --config key=value or --delete-config key")
		}
		return nil
	})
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
