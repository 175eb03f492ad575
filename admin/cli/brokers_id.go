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
	split := func(args []string) (ids, others []string) {
		at := slices.IndexFunc(args, isID)
		if at < 0 {
			return nil, args
		}
		return args[at : at+1], slices.Concat(args[:at], args[at+1:])
	}
	check, prepare, run := c.Args, c.PreRunE, c.RunE
	c.Args = func(c *cobra.Command, args []string) error {
		ids, others := split(args)
		if second, _ := split(others); second != nil {
			return twoBrokers(c, ids[0], second[0])
		}
		return check(c, others)
	}
	c.PreRunE = func(c *cobra.Command, args []string) (err error) {
		ids, others := split(args)
		if ids != nil {
			err = setID(c, ids[0])
		}
		if err != nil || prepare == nil {
			return err
		}
		return prepare(c, others)
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		_, others := split(args)
		return run(c, others)
	}
}

func twoBrokers(c *cobra.Command, first, second string) error {
	return misuse(c, fmt.Sprintf("got the brokers %s and %s, expected one", first, second), "run it once for each")
}

func setID(c *cobra.Command, word string) error {
	var id int32
	if err := (idValue{&id}).Set(word); err != nil {
		return misuse(c, fmt.Sprintf("ID %q: %v", word, err), "correct it")
	}
	flag := idFlag(c)
	if flag.Changed && flag.Value.String() != number(id) {
		return twoBrokers(c, flag.Value.String(), word)
	}
	return c.Flags().Set(flag.Name, word)
}
