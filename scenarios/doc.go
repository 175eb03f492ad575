// Package scenarios holds the scenarios that ship with Ister, and their runner: as the command `scenario`, which is
// also `ister scenario` (command.go), and for the MCP server (runner.go). Both files only open scenarios/internal
// to the rest of this module, and are no public API.
//
// It reaches a cluster as any operator and client does, through admin/client and
// a Kafka client; a scenario that peeks inside proves nothing.
package scenarios
