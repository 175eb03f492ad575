package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// idFlag is the flag that names the broker on which a command works, or nil.
func idFlag(c *cobra.Command) *pflag.Flag {
	return cmp.Or(c.Flags().Lookup("broker-id"), c.Flags().Lookup("node-id"))
}

// requireID refuses a command that names no broker.
func requireID(c *cobra.Command, _ []string) error {
	if idFlag(c).Changed {
		return nil
	}
	return misuse(c, "missing argument ID", fmt.Sprintf("give the broker's id, such as: %s 4", c.CommandPath()))
}

// acceptPlainIDs lets each command of a tree that has an idFlag take the id as an argument too.
func (a *app) acceptPlainIDs(c *cobra.Command) {
	for _, child := range c.Commands() {
		a.acceptPlainIDs(child)
	}
	if idFlag(c) == nil {
		return
	}
	// Where the id is optional, the command has other arguments, none of which is a number.
	isID := func(word string) bool { return word != "" && strings.Trim(word, "0123456789") == "" }
	if takesOnlyID := c.Use == c.Name()+" ID"; takesOnlyID {
		isID = func(string) bool { return true }
		c.ValidArgsFunction = a.complete(nodeIDs)
	}
	others := func(args []string) []string { return slices.DeleteFunc(slices.Clone(args), isID) }
	check, run := c.Args, c.RunE
	c.Args = func(c *cobra.Command, args []string) error {
		for _, word := range args {
			if !isID(word) {
				continue
			}
			if err := setID(c, word); err != nil {
				return err
			}
		}
		return check(c, others(args))
	}
	c.RunE = func(c *cobra.Command, args []string) error { return run(c, others(args)) }
}

func setID(c *cobra.Command, word string) error {
	var id int32
	if err := (idValue{&id}).Set(word); err != nil {
		return misuse(c, fmt.Sprintf("ID %q: %v", word, err), "correct it")
	}
	flag := idFlag(c)
	if flag.Changed && flag.Value.String() != number(id) {
		return misuse(c, fmt.Sprintf("got the brokers %s and %d, expected one", flag.Value, id), "run it once for each")
	}
	return c.Flags().Set(flag.Name, word)
}
