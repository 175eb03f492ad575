package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/skills"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// scaffold is a scenario that runs as it is, in the short form. ID and SCHEMA are filled in.
const scaffold = `SCHEMA
apiVersion: scenario/v1
id: ID
title: A topic loses no record when its leader is killed

params:
  rate: 100

# The cluster, the topics and the load start by themselves. At the end, the load is stopped and judged for loss,
# duplicates and order.
cluster: {brokers: 3}
topics:
  orders: {partitions: 6}
load: {rate: "${params.rate}"}

steps:
  - broker.kill: leader
    while:
      - load.wait: {more: 50}
  - cluster.status:
    until: under_replicated == 0
    expect: active_count == 3
`

const scaffoldSkill = `---
name: ID
description: Show that a topic of an Ister cluster loses no record when its leader is killed. Use when (say what a person would ask for).
license: Apache-2.0
compatibility: Needs the ister binary. Linux or macOS. Runs brokers as local processes.
---

# ID

Say in a few lines what happens, and why.

## One command

` + "```bash" + `
ister scenario run FILE
` + "```" + `

` + "`ister scenario plan FILE`" + ` shows the steps and their commands without running them.

Exit code 0 is a pass. The evidence is in ` + "`runs/<id>/`" + `; ` + "`ister scenario verify last`" + ` judges the history again.

## What must hold

CRITERIA

## Steps

STEPS

## Cleanup

After a run: nothing to do. After an interrupted runner: ` + "`ister scenario clean last`" + `.
`

func (c *common) newScenarioCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use: "new NAME", Short: "Write a new scenario to start from, with its skill", Args: exactly("NAME"),
		Long: `Write NAME/scenario.yaml and NAME/SKILL.md into --dir. They are complete: the scenario runs and the skill is
checked, so that each change can be tried at once. Nothing that exists is written over.

Exit codes: 0 written, 2 the name is taken or not allowed, 4 the directory cannot be written.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Stat(dir); err == nil && !info.IsDir() {
				return &exitError{code: runfile.ExitEnvironment, err: fmt.Errorf("%s is no directory: give one with --dir", dir)}
			}
			if dir == "" {
				return &usageError{errors.New("--dir is empty"), "leave it out, and it is scenarios"}
			}
			files, err := scaffoldFiles(dir, args[0])
			if err != nil {
				return err
			}
			if taken, err := OwnPath(args[0]); err != nil {
				return err
			} else if _, err := os.Stat(taken); err == nil {
				return &usageError{fmt.Errorf("%s exists", taken), "choose another name"}
			}
			target := filepath.Join(dir, args[0])
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return &exitError{code: runfile.ExitEnvironment, err: fmt.Errorf("make directory: %w", err)}
			}
			if err := os.Mkdir(target, 0o755); errors.Is(err, os.ErrExist) {
				return &usageError{fmt.Errorf("%s exists", target), "choose another name"}
			} else if err != nil {
				return &exitError{code: runfile.ExitEnvironment, err: fmt.Errorf("make directory: %w", err)}
			}
			for _, f := range files {
				name := filepath.Join(target, f.name)
				if err := os.WriteFile(name, []byte(f.text), 0o644); err != nil {
					return &exitError{code: runfile.ExitEnvironment, err: fmt.Errorf("write scenario: %w", err)}
				}
				_, _ = fmt.Fprintln(cmd.OutOrStdout(), name)
			}
			_, _ = fmt.Fprintf(cmd.OutOrStdout(), "next: %s; %s; after a change: %s\n",
				invocation.Scenario("lint", target), invocation.Scenario("run", target), invocation.Scenario("skills", "gen"))
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "scenarios", "directory of scenarios")
	return cmd
}

type scaffoldFile struct{ name, text string }

// scaffoldFiles are the two files of a new scenario, its skill's blocks filled.
func scaffoldFiles(dir, name string) ([]scaffoldFile, error) {
	address, err := schemaAddress(os.DirFS(dir))
	if err != nil {
		return nil, &exitError{code: runfile.ExitEnvironment, err: err}
	}
	s, err := scaffoldOf(name, address)
	if err != nil {
		return nil, err
	}
	blocks := func(name string) string { return skills.BlockBegin(name) + "\n" + skills.BlockEnd(name) }
	text := strings.NewReplacer("ID", name, "FILE", filepath.ToSlash(filepath.Join(dir, name)), "CRITERIA", blocks("criteria"), "STEPS", blocks("steps")).Replace(scaffoldSkill)
	text, problems := skills.Fill(name, text, s)
	if len(problems) > 0 {
		return nil, problems
	}
	return []scaffoldFile{{spec.File, string(s.Source)}, {skills.File, text}}, nil
}

// scaffoldOf is a new scenario, whose first line tells editors the address of the schema.
func scaffoldOf(name, schema string) (*spec.Scenario, error) {
	source := strings.NewReplacer("SCHEMA", schemaLine(schema), ": ID", ": "+name).Replace(scaffold)
	s, err := spec.Parse(name+"/"+spec.File, []byte(source), verb.Registry{})
	if err != nil || s.ID != name {
		return nil, &usageError{fmt.Errorf("%q cannot be the name of a scenario", name), "lower-case words joined by single hyphens, such as broker-scaling"}
	}
	return s, nil
}
