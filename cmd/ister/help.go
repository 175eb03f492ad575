package main

import (
	"slices"

	"github.com/spf13/cobra"
)

// helpGroups are the sections of `ister --help`, with the main job on top. Cobra lists all other commands below them.
var helpGroups = []struct {
	title    string
	commands []string
}{
	{"Scale a live cluster, and prove that nothing was lost:", []string{"scenario", "practice", "prove", "mcp"}},
	{"Run and operate a cluster:", []string{"broker", "admin", "health", "top", "certs", "operate"}},
	{"Write and read records:", []string{"produce", "consume", "perf"}},
	{"Test your own program:", []string{"test", "dev"}},
	{"Work on Apache Kafka:", []string{"kafka"}},
}

func groupCommands(root *cobra.Command) {
	for _, group := range helpGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, c := range root.Commands() {
			if slices.Contains(group.commands, c.Name()) {
				c.GroupID = group.title
			}
		}
	}
}
