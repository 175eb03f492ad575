package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) configSetCommand() *cobra.Command {
	return a.alterBrokersCommand(&cobra.Command{
		Use: "set [ID] NAME=VALUE...", Short: "Change settings of running brokers, under Kafka's names",
		Long: `Change settings of running brokers, under Kafka's names.

They count at once, for all brokers or for the broker ID, and outlast restarts. A
broker's own value counts before the cluster's, and that before a flag. A default such as
log.retention.ms reaches every topic without a value of its own, and the records it has.
See config list for the names.`,
		Example: `  ister admin config set log.retention.ms=3d num.partitions=6
  ister admin config set 2 max.connections=500`,
	}, func(c *call, request *ops.BrokerSettings) (err error) {
		request.Set, err = settings(c.command, c.args)
		if wrong, isUsage := errors.AsType[*usageError](err); isUsage { // Here they are arguments, not a flag.
			wrong.message = strings.TrimPrefix(wrong.message, "--config: ")
			wrong.advice = "for example config set log.retention.ms=3d"
		}
		return err
	})
}

func (a *app) configUnsetCommand() *cobra.Command {
	return a.alterBrokersCommand(&cobra.Command{
		Use: "unset [ID] NAME...", Short: "Take back settings that were changed while the brokers ran",
		Long: `Take back settings that were changed while the brokers ran.

Without ID it takes back the cluster's value, and those of single brokers stay.`,
		Example: "  ister admin config unset log.retention.ms",
	}, func(c *call, request *ops.BrokerSettings) error {
		request.Unset = c.args
		return nil
	})
}

// alterBrokersCommand completes a command whose arguments fill puts into the request.
func (a *app) alterBrokersCommand(
	command *cobra.Command, fill func(*call, *ops.BrokerSettings) error,
) *cobra.Command {
	var request ops.BrokerSettings
	command.Args = func(command *cobra.Command, args []string) error {
		if len(args) > 0 {
			return nil
		}
		return misuse(command, "no setting was given", "see `ister admin config list` for their names")
	}
	command.RunE = a.run(func(c *call) error {
		if err := fill(c, &request); err != nil {
			return err
		}
		subject := "The cluster"
		if request.BrokerID != 0 {
			subject = fmt.Sprintf("Broker %d", request.BrokerID)
		}
		r, err := ops.AlterBrokerConfig.Call(c.context, c.Client, request)
		if err != nil {
			return err
		}
		return c.print(r, func(w io.Writer) { printSettings(w, subject, r.GetConfig(), r.GetDryRun()) })
	})
	brokerFlag(command, &request.BrokerID)
	dryRunFlag(command, &request.DryRun)
	return command
}
