package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/cmd/internal/brokercmd"
)

// isRewrite reports the flag -rewrite, which package datadriven declares.
func isRewrite() bool { return flag.Lookup("rewrite").Value.String() == "true" }

const (
	referenceFile    = "../../docs/reference/commands.md"
	referenceColumns = 120
	referenceHead    = "# Commands\n\n" +
		"The help of every command. The flags of `ister broker` are the settings of a broker, and those of\n" +
		"`ister admin` count for every command below it. This page is made by\n" +
		"`go test ./cmd/ister -run TestReference -rewrite`.\n"
)

func TestReferenceHasEveryCommand(t *testing.T) {
	t.Setenv(brokercmd.ConfigFileVariable, "") // It is the default of a flag.
	page := referenceHead + reference(newCommand())
	if isRewrite() {
		if err := os.WriteFile(referenceFile, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if kept, err := os.ReadFile(referenceFile); err != nil || string(kept) != page {
		t.Errorf("%s is out of date (%v): go test ./cmd/ister -run TestReference -rewrite", referenceFile, err)
	}
}

// reference is the help of a command and of those below it.
func reference(c *cobra.Command) string {
	help := c.UseLine() + "\n\n" + cmp.Or(c.Long, c.Short+".") + "\n"
	if flags := c.NonInheritedFlags().FlagUsagesWrapped(referenceColumns); flags != "" {
		help += "\n" + flags
	}
	page := fmt.Sprintf("\n## %s\n\n```text\n%s\n```\n", c.CommandPath(), strings.TrimSpace(help))
	for _, below := range c.Commands() {
		if below.IsAvailableCommand() {
			page += reference(below)
		}
	}
	return page
}
