// Package scenarios holds the scenarios that ship with Ister, and their runner: as the command `scenario`, which is
// also `ister scenario` (command.go), and as a library (runner.go).
//
// It reaches a cluster as any operator and client does, through admin/client and
// a Kafka client; a scenario that peeks inside proves nothing.
package scenarios
