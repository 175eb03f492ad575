package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/skills"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

func (c *common) skillsCommand() *cobra.Command {
	var root string
	cmd := &cobra.Command{
		Use: "skills", Short: "Generate, check, try and install skills (SKILL.md files)",
		Args: subcommand, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.PersistentFlags().StringVar(&root, "root", ".", "top directory of the source tree")
	gen := &cobra.Command{
		Use: "gen", Short: "Write the generated tables, inline or in references/: of each scenario's skill, and of the top one; and the links by which agents find skills", Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			tree, err := skills.Read(root, NewCommand)
			if err != nil {
				return err
			}
			err = tree.Generate(func(file string) { _, _ = fmt.Fprintln(cmd.OutOrStdout(), file) })
			var problems spec.Problems
			if err == nil || errors.As(err, &problems) {
				return err
			}
			return environment(err)
		},
	}
	check := &cobra.Command{
		Use: "check", Short: "Check every skill: front matter, length, generated blocks, commands",
		Long: `Check every SKILL.md below --root: the front matter of the Agent Skills format, at most ` + fmt.Sprint(skills.LinesMax) + ` lines and
` + fmt.Sprint(skills.TokensMax) + ` tokens (by an estimate that errs high),
generated tables, inline or in references/, that are what the scenario's YAML gives now, commands that the command trees have, by-hand
blocks that can be tried, links and files and MCP tools that exist, a skill for each scenario, setup and
client, and a top skill that leads to all of them. The flags of ister broker and ister health are checked
by ister scenario skills check, not by the scenario binary.

Exit codes: 0 nothing found, 2 something was found.`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			tree, err := skills.Read(root, NewCommand)
			if err != nil {
				return err
			}
			problems, err := tree.Check(c.binary)
			if err != nil {
				return environment(err)
			}
			out := cmd.OutOrStdout()
			if c.json() {
				if err := printJSON(out, problems); err != nil {
					return err
				}
			} else {
				for _, p := range problems {
					_, _ = fmt.Fprintln(out, p)
				}
			}
			if len(problems) > 0 {
				return &exitError{code: runfile.ExitUsage, err: errors.New(plural.Count(len(problems), "problem")), silent: c.json()}
			}
			if !c.json() {
				_, err = fmt.Fprintln(out, plural.Phrase(tree.Len(), "skill is", "skills are"), "fine")
			}
			return err
		},
	}
	cmd.AddCommand(gen, check, c.trySkillsCommand(&root), installSkillsCommand())
	return cmd
}

func installSkillsCommand() *cobra.Command {
	var to string
	var force bool
	cmd := &cobra.Command{
		Use: "install", Short: "Write the skills of this binary to where agents look for them", Args: exactly(),
		Long: `Write the skills of this binary, each as a folder, to .agents/skills (for Codex, Cursor, Gemini CLI and others) and
to .claude/skills (for Claude Code). Run it in a project, or in your home directory for all projects.

The folder ister also gets the runbooks of scenarios, setups and clients, their examples, and the manual's pages on
operation and reference. Files that differ from this binary's are replaced only with --force.

Exit codes: 0 written, 2 something there is different, 4 the directory cannot be written.`,
		Example: "  ister scenario skills install\n  ister scenario skills install --to .windsurf/skills",
	}
	cmd.Flags().StringVar(&to, "to", skills.AgentsDir, "write to this directory alone")
	cmd.Flags().BoolVar(&force, "force", false, "write over files that are different")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		dirs := []string{to}
		if !cmd.Flags().Changed("to") {
			dirs = append(dirs, skills.ClaudeDir)
		}
		installed, err := skills.Install(ister.Skills(), dirs, force)
		switch {
		case errors.Is(err, skills.ErrDifferent):
			return &usageError{err, "another version wrote them, or somebody changed them; --force replaces them"}
		case errors.Is(err, skills.ErrCheckout):
			return &usageError{err, "agents find the skills of a checkout as it is; give another directory with --to"}
		case err != nil:
			return environment(err)
		}
		if cmd.Flag("output").Value.String() == "json" {
			return printJSON(cmd.OutOrStdout(), installed)
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s: %d files written, %d as they were, %d skills\n",
			strings.Join(dirs, " and "), installed.Written, installed.Kept, installed.Skills)
		return err
	}
	return cmd
}
