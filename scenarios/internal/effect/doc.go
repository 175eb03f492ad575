// Package effect judges a user's program by its effects: it matches the outputs to the inputs by id, and names each
// effect that is lost, duplicated, reordered or unexpected, with the fault that led to it.
//
// A correct program must never fail. Where the evidence allows two readings, a duplicate is excused or the verdict
// states a doubt. Time and memory are linear in the evidence. The package has no clock, I/O or goroutine.
//
//	evidence.go   what is judged
//	file.go       the evidence as a file
//	verdict.go    Judge, and what it returns
//	count.go      lost, duplicated and unexpected outputs
//	survey.go     one pass over the records, into what the checks need
//	order.go      order per key
//	trace.go      indexes of what the proxy saw
//	exposure.go   which faults can have affected an input
//	usual.go      inputs with fewer outputs than others have without a fault
//	excuse.go     which of them excuse a duplicate
//	rebalances.go what a rebalance had to do with a duplicate
//	blame.go      which of them explains a violation
//	targets.go    several outputs, and dead letters
//	compare.go    results against those of runs without faults
//	parked.go     what dead letters account for in such a comparison
//	bugs.go       violations grouped by their likely cause, with its mend
//	advice.go     a mend's setting in the words of each client library
//	symptom.go    what the proxy saw of a violation, by which a cause is checked
//	known.go      failures that are accepted
//	history.go    a violation's history, for reports
//	log.go        the lines of the program's log that belong to it
//	simulate.go   evidence of a model program, correct or with one bug
//	selftest.go   planted anomalies and legal runs, for `scenario verify --selftest`
package effect
