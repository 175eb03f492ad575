package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagGroup is flags that the help shows under one heading, in this order.
type flagGroup struct {
	title string
	names []string
}

var runFlagGroups = []flagGroup{
	{"Flags", []string{"setup", "param", "aspect", "client", "seed", "timeout", "help"}},
	{"Flags for output", []string{"quiet", "progress", "report", "run-id", "detach"}},
	{"Flags for several runs", []string{"count", "repeat", "tries", "fail-fast", "shard", "matrix"}},
	{"Flags for debugging", []string{"keep", "pause", "pause-max", "from", "until"}},
	{"Flags for the brokers", []string{"secure", "ister-bin", "upgrade-bin"}},
	{"Flags for a running cluster", []string{"admin-addr", "broker-addr", "command-config", "broker-command"}},
	{"Flags for Kubernetes", []string{"image", "image-pull-secret", "kubeconfig", "kube-context", "storage-class"}},
}

// printRunUsage is cobra's usage, with the flags in groups. A test holds that each flag has a group.
func printRunUsage(cmd *cobra.Command) error {
	var groups []string
	for _, group := range runFlagGroups {
		flags := pflag.NewFlagSet(group.title, pflag.ContinueOnError)
		flags.SortFlags = false
		for _, name := range group.names {
			if flag := cmd.Flags().Lookup(name); flag != nil { // cobra adds help only when a command is executed
				flags.AddFlag(flag)
			}
		}
		groups = append(groups, group.title+":\n"+flags.FlagUsages())
	}
	head := []string{"Usage:\n  " + cmd.UseLine() + "\n", "Examples:\n" + cmd.Example + "\n"}
	global := []string{"Global Flags:\n" + cmd.InheritedFlags().FlagUsages()}
	_, err := fmt.Fprint(cmd.OutOrStderr(), strings.Join(slices.Concat(head, groups, global), "\n"))
	return err
}
