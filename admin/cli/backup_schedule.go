package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

const (
	// backupRetryFirst is the pause after a backup that failed. It doubles, up to the time between two backups.
	backupRetryFirst = 5 * time.Second
	// permanentFailuresMax is how often in a row a schedule that has worked meets a permanent error before it ends. A
	// mount or a login may be away for a moment and look like one.
	permanentFailuresMax = 3
)

func (a *app) backupScheduleCommand() *cobra.Command {
	var o backupOptions
	every, keep := 24*time.Hour, 7
	c := &cobra.Command{
		Use: "schedule LOCATION", Short: "Make a backup again and again, and remove old ones",
		Long: `Make a backup now and then again and again, and remove old ones, until it is stopped.

Run it as a service. A backup that fails is reported and tried again. An error that needs a
person, such as a missing topic, permission or bucket, ends the command with its exit status.

It removes only backups that a schedule with the same --every and --topic has made of this
cluster, and none that is being restored. Other backups may be made at LOCATION meanwhile.`,
		Example: `  ister admin backup schedule ` + placeExample + ` --every 6h --keep 28`,
		Args:    oneArgument("LOCATION", placeExample),
		RunE: a.runFor(forever, func(c *call) error {
			if every < time.Minute {
				return c.wrong("--every", every.String(), "1m or more")
			}
			if keep < 1 {
				return c.wrong("--keep", fmt.Sprint(keep), "1 or more")
			}
			o.schedule = every.String()
			return backupSchedule{
				every:  every,
				create: func() error { return c.createBackup(o) },
				prune:  func() error { return c.pruneBackups(o, keep) },
				report: func(err error) { printError(c.stderr, err, c.output) },
			}.run(c.context)
		}),
	}
	o.createFlags(c)
	c.Flags().DurationVar(&every, "every", every, "time between two backups")
	c.Flags().IntVar(&keep, "keep", keep, "how many backups stay")
	return c
}

// backupSchedule makes backups at a fixed pace, and prunes after each.
type backupSchedule struct {
	every         time.Duration
	create, prune func() error
	report        func(error)
}

// run returns a permanent error, or nil when it is stopped. When its time runs out while backups fail or are
// incomplete, it returns their error.
func (s backupSchedule) run(ctx context.Context) error {
	tick := time.NewTicker(s.every)
	defer tick.Stop()
	retryAfter, attemptsLeft := backupRetryFirst, 1
	failure := fmt.Errorf("no backup was made: %w", context.DeadlineExceeded)
	for ctx.Err() == nil {
		var retry <-chan time.Time
		switch err := s.create(); {
		case err == nil || client.IsReason(err, backup.ReasonIncomplete): // It was made.
			retryAfter, attemptsLeft, failure = backupRetryFirst, permanentFailuresMax, err
			if err != nil {
				s.report(err)
			}
			// Backups matter more than room, so they go on also where nothing may be deleted.
			if err := s.prune(); err != nil && ctx.Err() == nil {
				s.report(err)
			}
		case ctx.Err() != nil:
		case isPermanent(err) && attemptsLeft == 1:
			return err
		default:
			if isPermanent(err) {
				attemptsLeft--
			}
			s.report(err)
			retry, retryAfter, failure = time.After(retryAfter), min(2*retryAfter, s.every), err
		}
		select {
		case <-tick.C:
		case <-retry:
			select {
			case <-tick.C: // Both are due, and one backup serves both.
			default:
			}
		case <-ctx.Done():
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil
	}
	return failure
}

// isPermanent reports an error that lasts until a person changes the command, a permission or the store.
func isPermanent(err error) bool {
	status := ExitStatus(err)
	return status == ExitUsage || status == ExitMissing || status == ExitDenied ||
		client.IsReason(err, backup.ReasonStoreUnusable) || errors.As(err, new(*client.NotAdmin))
}

func (c *call) pruneBackups(o backupOptions, keep int) error {
	store, err := c.store()
	if err != nil {
		return err
	}
	with := backup.Options{Admin: c.Client, Store: store, Schedule: o.schedule}
	gone, err := backup.PruneSeries(c.context, with, o.topics, keep)
	if len(gone.Backups)+gone.Chunks > 0 {
		_, _ = fmt.Fprintf(c.stderr, "Removed %s, %s.\n",
			plural.Count(len(gone.Backups), "old backup"), size(gone.Bytes))
	}
	if gone.Postponed {
		_, _ = fmt.Fprintln(c.stderr, "Old records stay until the next round: another backup is being made or read.")
	}
	return err
}
