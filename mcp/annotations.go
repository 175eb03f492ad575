package mcp

import (
	"slices"
	"strings"

	protocol "github.com/mark3labs/mcp-go/mcp"
)

// Annotations tell a host the worst that any call of a tool can do on this server, which may be more than its risk says
// of the usual call.

// sometimesDestructive are tools without a destructive risk that can destroy something all the same: a run on the
// user's cluster, a kept cluster, a file, or the value of a key. --no-destructive leaves them only what is contained or
// new.
var sometimesDestructive = []string{
	startName, "scenario_step", "scenario_resume", "scenario_stop", writeName, recordsWriteName,
}

// commandRunners can have a program run that reaches anything, if the server allows commands.
var commandRunners = []string{startName, "scenario_step", "scenario_resume", callName}

// runsProgram reports whether a verb of scenarios starts a program of the user's.
func runsProgram(verb string) bool { return verb == "hand.run" || strings.HasPrefix(verb, "app.") }

// fitted is a row of the table with what follows from the configuration of this server.
func (c Config) fitted(row tool) tool {
	if !c.Filter.NoDestructive && slices.Contains(sometimesDestructive, row.name) {
		row.mayDestroy = true
	}
	if c.Filter.commands() && slices.Contains(commandRunners, row.name) {
		row.isOpenWorld = true
	}
	row.arguments = slices.Clip(row.arguments)
	if row.name == startName && row.mayDestroy {
		row.doc += " With setup attach it runs on the user's cluster; that, and a command, need a plan_id."
		row.arguments = append(row.arguments, planArgument)
	}
	if row.name == recordsWriteName && row.mayDestroy {
		row.arguments = append(row.arguments, planArgument)
	}
	if c.ClusterTokens { // Runs are on this machine, to which such a token gives no right.
		return row
	}
	if row.changesCluster() {
		row.arguments = append(row.arguments, proveArgument)
	}
	if row.isAdmin() {
		row.arguments = append(row.arguments, targetArgument)
	}
	return row
}

// annotations leave out what is the default of the protocol, which is the worst: a tool changes and may destroy
// something, does it twice when it is called twice, and reaches anything.
func (t *tool) annotations() protocol.ToolAnnotation {
	var out protocol.ToolAnnotation
	out.OpenWorldHint = new(t.isOpenWorld)
	switch {
	case t.risk == ReadOnly:
		out.ReadOnlyHint = new(true)
		return out
	case !t.risk.destructive() && !t.mayDestroy:
		out.DestructiveHint = new(false)
	}
	if t.repeatable {
		out.IdempotentHint = new(true)
	}
	return out
}
