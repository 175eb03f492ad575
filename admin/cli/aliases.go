package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/internal/leaf/flagname"
)

// shorthands are the letters that rpk and kcat have, by the name of our flag. Every flag of that name gets its letter.
var shorthands = map[string]string{
	flagname.Kafka: "b", "config": "c", "dry-run": "d", "header": "H", "partition": "p", "partitions": "p",
	"replication-factor": "r", "compression": "z",
}

// flagAliases are the names that other tools, such as rpk, have for our flags. An alias counts in a command that
// has our flag, and no flag of its own by that name.
var flagAliases = map[string]string{
	"brokers": flagname.Kafka, "bootstrap-server": flagname.Kafka, "topic-config": "config", "dry": "dry-run",
	"replicas": "replication-factor", "num": "count", "max-messages": "count", "endpoint": flagname.Admin,
}

// equivalents are our commands for those of rpk whose flags mean something else, so that no alias can stand for them.
var equivalents = map[string]string{
	"topics produce":      "ister produce TOPIC",
	"topics consume":      "ister consume TOPIC",
	"topics alter-config": "ister admin topics alter NAME --config KEY=VALUE",
	"topics trim-prefix":  "ister admin topics delete-records NAME --before OFFSET",
	"groups seek":         "ister admin groups reset-offsets ID --to earliest",
	"cluster info":        "ister admin cluster status",
}

// addAliases has a complete tree of commands also take what users of rpk type: ls, singular nouns, shorthands and other
// names of flags.
func addAliases(c *cobra.Command) {
	if singular, isPlural := strings.CutSuffix(c.Name(), "s"); isPlural && c.HasSubCommands() && c.HasParent() &&
		!slices.Contains([]string{"access", "tls"}, c.Name()) {
		c.Aliases = append(c.Aliases, singular)
	}
	if c.Name() == "list" {
		c.Aliases = append(c.Aliases, "ls")
	}
	addShorthands(c)
	for _, child := range c.Commands() {
		addAliases(child)
	}
	if !c.HasSubCommands() {
		addFlagAliases(c)
	}
}

func addFlagAliases(c *cobra.Command) {
	ours := map[string]string{}
	for alias, name := range flagAliases {
		if c.Flag(name) != nil && c.Flag(alias) == nil {
			ours[alias] = name
		}
	}
	c.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(ours[name], name))
	})
}

// addShorthands declares the flags of a command anew, since pflag reads a shorthand only when its flag is added.
func addShorthands(c *cobra.Command) {
	local, persistent := c.Flags(), c.PersistentFlags()
	c.ResetFlags()
	move := func(from, to *pflag.FlagSet) {
		from.VisitAll(func(f *pflag.Flag) {
			f.Shorthand = cmp.Or(f.Shorthand, shorthands[f.Name])
			to.AddFlag(f)
		})
	}
	move(local, c.Flags())
	move(persistent, c.PersistentFlags())
}

// isKafkaAddressFlag reports whether other tools name Kafka's port by this flag, which has its dashes.
func isKafkaAddressFlag(flag string) bool {
	name := strings.TrimLeft(flag, "-")
	return name == flagname.Kafka || name == shorthands[flagname.Kafka] || flagAliases[name] == flagname.Kafka
}
