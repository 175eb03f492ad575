// Package same compares the results of a program's run under faults with those of runs without faults.
//
// Two reference runs tell which fields differ by themselves, such as clocks and random ids, and under which relation
// the rest agrees. A third lacks some inputs: a comparison that does not notice that is of no use.
// The package has no clock, I/O or goroutine.
//
//	row.go        a result as fields
//	relation.go   what is kept of a run's results, and where two runs differ
//	calibrate.go  the choice of a relation and a mask
package same
