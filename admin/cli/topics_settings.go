package cli

import (
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister"
	"github.com/ister-mq/ister/internal/leaf/spelling"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// setting is a row of the page that the broker's table of settings makes.
type setting struct {
	Name    string `json:"name"`
	Default string `json:"default"`
	Values  string `json:"values"`
	Meaning string `json:"meaning"`
}

// settingsPage is in the binary, as the skills are.
const settingsPage = "docs/reference/topic-settings.md"

// topicSettings reads the page. Backquotes are for its readers.
func topicSettings() ([]setting, error) {
	page, err := fs.ReadFile(ister.Skills(), settingsPage)
	if err != nil {
		return nil, fmt.Errorf("read the settings: %w", err)
	}
	var out []setting
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(strings.Trim(strings.ReplaceAll(strings.TrimSpace(line), "`", ""), "|"), " | ")
		if !strings.HasPrefix(line, "| `") || len(cells) != 4 {
			continue
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		out = append(out, setting{cells[0], cells[1], cells[2], cells[3]})
	}
	return out, nil
}

func (a *app) topicSettingsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "settings [NAME]", Short: "Explain the settings of topics: meaning, default, and what they can be",
		Long: `Explain the settings of topics: meaning, default, and what they can be.

NAME is one of them or a part of its name. Set them with topics create or alter --config NAME=VALUE.
A value in brackets is the default of non_reliable topics.`,
		Example: "  ister admin topics settings retention",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(command *cobra.Command, args []string) error {
			all, err := topicSettings()
			if err != nil {
				return err
			}
			if len(args) == 1 {
				names := xslices.Map(all, func(s setting) string { return s.Name })
				all = slices.DeleteFunc(all, func(s setting) bool { return !strings.Contains(s.Name, strings.ToLower(args[0])) })
				if len(all) == 0 {
					out := misuse(command, fmt.Sprintf("no setting is called %s", args[0]), "see `topics settings` for all")
					if near := spelling.Nearest(args[0], names); near != "" {
						out.advice = "did you mean " + near + "?"
					}
					return out
				}
			}
			c := &call{command: command, output: a.output, stdout: command.OutOrStdout()}
			return c.printPlain(map[string][]setting{"settings": all}, func(w io.Writer) {
				for _, s := range all {
					fmt.Fprintf(w, "%s = %s  (%s)\n", s.Name, s.Default, s.Values)
					printIndented(w, s.Meaning)
				}
			})
		},
	}
}

// printIndented prints a text below its heading, in lines that fit maxColumns.
func printIndented(w io.Writer, text string) {
	const indent = "   " // Each word brings a space of its own.
	line := indent
	for _, word := range strings.Fields(text) {
		if line != indent && len(line)+1+len(word) > maxColumns {
			_, _ = fmt.Fprintln(w, line)
			line = indent
		}
		line += " " + word
	}
	_, _ = fmt.Fprintln(w, line)
}
