package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/mcp"
)

// practiceClients are the commands that take --practice, with all below them.
var practiceClients = []string{"admin", "consume", "health", "mcp", "perf", "produce", "prove", "top"}

// addPracticeFlag is not in package cli, since the flag changes the environment of the whole process.
func addPracticeFlag(c *cobra.Command) {
	isWanted := c.PersistentFlags().Bool(practice.Flag, false, "use the practice cluster, and fail if there is none")
	c.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if !*isWanted {
			return checkNotSwallowed(c)
		}
		p, err := practice.Enter(mcp.TokenVariable) // It is the token of the server, and not of a cluster.
		if err != nil {
			return withoutPractice(err)
		}
		return checkStaysIn(p, c)
	}
}

// checkNotSwallowed is for `--to $ID --practice` in a shell without that variable, which would reach another cluster.
func checkNotSwallowed(c *cobra.Command) (err error) {
	c.Flags().Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, isList := f.Value.(pflag.SliceValue); isList {
			values = list.GetSlice()
		}
		if slices.Contains(values, "--"+practice.Flag) {
			err = wrongUsage("--"+f.Name+": got --"+practice.Flag+", expected a value before it",
				"give one; if it is a variable, use the shell that has set it")
		}
	})
	return err
}

// checkStaysIn refuses the flags that would lead a command to another cluster.
func checkStaysIn(p practice.Practice, c *cobra.Command) error {
	const advice = "leave out one of the two flags"
	for _, name := range []string{flagname.Admin, flagname.Kafka} {
		if !c.Flags().Changed(name) {
			continue
		}
		// A flag that takes a list prints it in brackets.
		if given := strings.Trim(c.Flag(name).Value.String(), "[]"); !p.Has(given) {
			return wrongUsage(fmt.Sprintf("--%s: got %q, expected an address of the --practice cluster", name, given), advice)
		}
	}
	if c.Flags().Changed(kafkalogin.Flag) && !c.Flags().Changed(flagname.Kafka) {
		return wrongUsage("--"+kafkalogin.Flag+" can name another cluster than --practice", advice+", or add --"+flagname.Kafka)
	}
	return nil
}

func withoutPractice(err error) error {
	if errors.Is(err, practice.ErrNone) {
		return wrongUsage(err.Error(), "run `ister practice start`, or use the shell in which the page started its brokers")
	}
	return wrongUsage("find the practice cluster: "+err.Error(), "correct that, and run `ister practice start`")
}

// usageRefusal is printed as `ister admin` prints wrong usage, whichever command returns it.
type usageRefusal struct{ error }

func (u usageRefusal) Unwrap() error { return u.error }

func wrongUsage(message, advice string) error {
	return usageRefusal{&client.Refusal{Kind: adminv1.Refusal_INVALID, Reason: "USAGE", Message: message, Advice: advice}}
}
