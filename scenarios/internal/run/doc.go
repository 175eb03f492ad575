// Package run carries scenarios out: it makes a run's directory, stands the
// cluster up through a setup, runs the steps, judges guards and criteria, cleans
// up whatever happened, and leaves the evidence.
//
// Invariants: `always` and the cleanup run on pass, fail, timeout and interrupt.
// Nothing is ended that the run did not start. A run that did not test what it
// was meant to is never a pass.
//
// File map:
//
//	doc.go        this page
//	engine.go     Options, Execute, the order of things
//	prepare.go    the cluster, its certificates and the history, before the first step
//	disk.go       whether the disk has room for the brokers, and what a lack of it explains
//	writeback.go  emptying the page cache of what a build has left unwritten
//	slow_disk.go  which missed bounds a slow disk explains
//	stages.go     setup and aspects: their steps in order, skipping, pausing and retrying
//	progress.go   what the steps have done so far: rounds, skips and outcomes
//	until.go      repeating a step's read
//	lasting.go    faults that last, and their undoing
//	outcome.go    steps that did not do what their name says, and expected refusals
//	workload.go   what was written in a run, and what has been read back
//	wipe.go       the last read before every broker is wiped
//	deletion.go   steps that delete topics under a workload
//	prolong.go    keeping a fault until it has tested something
//	effect.go     whether a fault has hit anything
//	outputs.go    topics that transactions write to, which loads leave alone
//	findings.go   the one list that decides the verdict, and the inquiries that add to it
//	cluster.go    findings on the cluster: a crash, a fork, and changes that have not ended
//	offline.go    partitions that a run leaves without a leader
//	untested.go   faults without an effect, and steps that were left out
//	coverage.go   which faults and changes met traffic
//	gaps.go       long gaps that no check has seen
//	stopped.go    time in which the runner did not run, and what excuses a wait
//	waiver.go     the violations that a file allows
//	ending.go     the end of a run: faults are undone, loads stopped and judged
//	aftermath.go  on_failure, always, the cleanup and the evidence
//	repro.go      the command, the script and the files that repeat a run
//	secrets.go    keeping passwords and tokens out of every file
//	abilities.go  what the steps need, against what the setup can
//	step.go       one step: inputs, timeout, record
//	observers.go  the one list of what takes account of steps
//	meanwhile.go  a step with those that run beside it, and loops
//	part.go       parts of a step that are recorded as steps
//	pause.go      stopping between steps, and the orders that end a pause
//	sample.go     looks at the cluster and its clients while a run goes on
//	sample_changes.go  further looks while a step changes the cluster
//	machine.go    whether other programs leave the run the CPU time it needs
//	starving.go   whether the run's own threads had to wait for a CPU
//	saturation.go which missed bounds too few CPUs for the brokers explain
//	memory.go     the bound on what the runner takes itself
//	judge.go      guards and criteria, failures
//	feature.go    steps and checks that a setup lacks a feature for
//	dir.go        a run's directory and its checksums
//	own.go        what a run made, and removing no more than that
//	follow.go     following a run of any process
//	files.go      the reports, with excerpts of the history
//	limit.go      what the cluster needs for the faults of a run
//	suite.go      the record of a command with several runs
//	manage.go     listing, stopping and cleaning runs
package run
