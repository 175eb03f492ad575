package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/invocation"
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

const scaffoldPurpose = "Show that a topic of an Ister cluster loses no record when its leader is killed."

const scaffoldSkill = `---
name: ID
description: PURPOSE Use when (say what a person would ask for).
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
	var like likeFlags
	cmd := &cobra.Command{
		Use: "new NAME", Short: "Write a new scenario to start from, with its skill", Args: exactly("NAME"),
		Long: `Write NAME/scenario.yaml and NAME/SKILL.md into --dir. They are complete: the scenario runs and the skill is
checked, so that each change can be tried at once. Nothing that exists is written over.

With --like, the scenario has the shape of a running cluster, Ister's or Apache Kafka's, scaled down to one small
machine: brokers, racks, topics, partitions, rates, record sizes, stored bytes and groups. In it, a broker joins under
that load. The cluster is only read, and no record is fetched.

Exit codes: 0 written, 2 the name is taken or not allowed, 3 written, but a part of the shape is unknown,
4 the cluster cannot be read or the directory cannot be written, 130 interrupted.`,
		Example: `  ister scenario new smoke
  ister scenario new production --like kafka-1:9092 --command-config client.properties`,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			if err := like.check(cmd); err != nil {
				return err
			}
			if err := checkNew(dir, name); err != nil {
				return err
			}
			schema, err := schemaAddress(os.DirFS(dir))
			if err != nil {
				return environment(err)
			}
			if cmd.Flags().Changed(likeFlag) {
				return like.write(cmd, dir, name, schema)
			}
			s, err := scaffoldOf(name, schema)
			if err != nil {
				return err
			}
			return writeNew(cmd.OutOrStdout(), dir, s, scaffoldPurpose)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "scenarios", "directory of scenarios")
	like.add(cmd.Flags())
	return cmd
}

// checkNew refuses a name that is not allowed or is taken, before any cluster is asked.
func checkNew(dir, name string) error {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return environment(fmt.Errorf("%s is no directory: give one with --dir", dir))
	}
	if dir == "" {
		return &usageError{errors.New("--dir is empty"), "leave it out, and it is scenarios"}
	}
	own, err := OwnPath(name)
	if err != nil {
		return err
	}
	for _, path := range []string{own, filepath.Join(dir, name)} {
		if _, err := os.Lstat(path); err == nil {
			return nameTaken(path)
		}
	}
	return nil
}

func nameTaken(path string) error {
	return &usageError{fmt.Errorf("%s exists", path), "choose another name"}
}

// writeNew writes a scenario and its skill, and says how to go on. purpose begins the description of the skill.
func writeNew(out io.Writer, dir string, s *spec.Scenario, purpose string) error {
	target := filepath.Join(dir, s.ID)
	blocks := func(name string) string { return skills.BlockBegin(name) + "\n" + skills.BlockEnd(name) }
	skill := strings.NewReplacer(
		"ID", s.ID, "PURPOSE", purpose, "FILE", filepath.ToSlash(target),
		"CRITERIA", blocks("criteria"), "STEPS", blocks("steps"),
	).Replace(scaffoldSkill)
	skill, problems := skills.Fill(s.ID, skill, s)
	if len(problems) > 0 {
		return problems
	}
	files := []scaffoldFile{{spec.File, string(s.Source)}, {skills.File, skill}}
	if err := createDir(target, files); errors.Is(err, os.ErrExist) {
		return nameTaken(target)
	} else if err != nil {
		return environment(fmt.Errorf("write scenario: %w", err))
	}
	for _, f := range files {
		_, _ = fmt.Fprintln(out, filepath.Join(target, f.name))
	}
	_, _ = fmt.Fprintf(out, "next: %s; %s; after a change: %s\n",
		invocation.Scenario("lint", target), invocation.Scenario("run", target), invocation.Scenario("skills", "gen"))
	return nil
}

type scaffoldFile struct{ name, text string }

// createDir makes a directory appear with all its files or not at all. It replaces nothing: os.Rename refuses a target
// that is a directory, even an empty one, and the system refuses any other.
func createDir(target string, files []scaffoldFile) error {
	parent := filepath.Dir(target)
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	hidden, err := os.MkdirTemp(parent, ".new-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(hidden) }() // No command looks into a hidden directory that stays.
	staged := filepath.Join(hidden, "staged")   // Unlike hidden, it gets the usual mode.
	if err := os.Mkdir(staged, 0o755); err != nil {
		return err
	}
	for _, f := range files {
		if err := os.WriteFile(filepath.Join(staged, f.name), []byte(f.text), 0o644); err != nil {
			return err
		}
	}
	return os.Rename(staged, target)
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
