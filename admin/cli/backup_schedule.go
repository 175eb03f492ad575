package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/backup"
)

func (a *app) backupScheduleCommand() *cobra.Command {
	var o backupOptions
	every, keep := 24*time.Hour, 7
	c := &cobra.Command{
		Use: "schedule PLACE", Short: "Make a backup again and again, and remove old ones",
		Long: `Make a backup now and then again and again, and remove old ones, until it is stopped.

Run it as a service. A backup that fails is reported, and the next one is made in its
time. Only one may run for each PLACE.`,
		Example: `  ister admin backup schedule ` + placeExample + ` --every 6h --keep 28`,
		Args:    oneArgument("PLACE", placeExample),
		RunE: a.runFor(forever, func(c *call) error {
			if every < time.Minute || keep < 1 {
				return &usageError{message: fmt.Sprintf("got --every %s --keep %d, expected at least 1m and 1", every, keep), advice: "correct the flags", command: c.command.CommandPath()}
			}
			tick := time.NewTicker(every)
			defer tick.Stop()
			for {
				if err := c.createAndPrune(o, keep); err != nil {
					if c.context.Err() != nil {
						return nil
					}
					printError(c.stderr, err, c.output)
				}
				select {
				case <-tick.C:
				case <-c.context.Done():
					return nil
				}
			}
		}),
	}
	o.createFlags(c)
	c.Flags().DurationVar(&every, "every", every, "time between two backups")
	c.Flags().IntVar(&keep, "keep", keep, "how many backups stay")
	return c
}

func (c *call) createAndPrune(o backupOptions, keep int) error {
	if err := c.createBackup(o); err != nil {
		return err
	}
	store, err := c.store()
	if err != nil {
		return err
	}
	gone, err := backup.Prune(c.context, store, keep)
	if err == nil && len(gone.Backups) > 0 {
		fmt.Fprintf(c.stderr, "Removed %s, %s.\n", plural(len(gone.Backups), "old backup", "old backups"), size(gone.Bytes))
	}
	return err
}
