// Package apptest is `ister test` without its flags. It plans the faults for a user's program, writes the plan as a
// scenario, runs that, and shrinks a failure.
//
// A plan runs only as the scenario that it prints, so what is printed and what is tested cannot differ.
//
// File map:
//
//	doc.go       this page
//	plan.go      Plan, and the choice of its faults
//	faults.go    the faults, each with its steps
//	scenario.go  a plan as a scenario
//	execute.go   one run of a plan
//	shrink.go    the fewest faults that show a failure
package apptest
