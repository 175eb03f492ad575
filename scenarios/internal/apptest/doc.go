// Package apptest is `ister test` without its terminal. It reads the flags, plans the faults for a user's program,
// writes the plan as a scenario, runs that, and shrinks, records and replays a failure.
//
// A plan runs only as the scenario that it prints, so what is printed and what is tested cannot differ.
//
// File map:
//
//	doc.go        this page
//	options.go    Options, which the flags are bound to
//	flags.go      the flags that are inputs of app.start
//	conflicts.go  flags that contradict each other, or have no effect
//	repro.go      the options as a command line, and as a recording
//	plan.go       Plan, and its faults by their names
//	faults.go     the faults, each with its steps
//	default.go    the default plan, and its shares of the time
//	selection.go  faults that are left out, shards, and the floor of a run
//	scenario.go   a plan as a scenario
//	execute.go    one run of a plan
//	coverage.go   what a run has tried, and what it has not
//	shrink.go     the fewest faults that show a failure
//	recording.go  a failure as a file
//	known.go      the file that would accept a failure
//	replay.go     running a recorded failure again
package apptest
