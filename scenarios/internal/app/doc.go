// Package app tests a user's own program. It runs copies of the program behind a protocol proxy, feeds them inputs,
// reads their outputs, injects faults, and gathers the evidence that package effect judges.
//
// A correct program must never fail here, however slow it or the machine is. So inputs are fed only as fast as they
// are processed, every wait ends on a condition, and a time limit counts from the last progress. An input is lost only
// if its offset was committed and no output came before the program had exited; otherwise the program has stalled.
//
// File map:
//
//	doc.go       this page
//	config.go    what the user says about the program, and its checks
//	deployment.go    how the program runs: its command, copies and variables
//	services.go      the file of several services
//	compose.go       what becomes of each service of a Compose file
//	site.go          what is set up for the processes before they start
//	variables.go     the variables and placeholders that a process is given
//	containers.go    copies and supporting services in a Docker engine
//	listen.go        a fixed address, and whose connection is whose
//	diagnosis.go     the cause of a wrong start, from logs, sockets and refused logins
//	aim.go           a fault in each service
//	backlog.go       records that wait between services
//	dependencies.go  what it uses beside Kafka
//	dependency_site.go     its database and the proxy in front of that and of its services
//	dependency_outputs.go  rows and calls as outputs
//	app.go       App: start and close
//	copy.go      the processes of one copy, and their restarts
//	log.go       what a copy prints, bounded
//	place.go     where a record has its id
//	source.go    input records, from a template or samples
//	sample.go    the user's sample file
//	want.go      how many outputs an input must have
//	feed.go      the producer of inputs
//	output.go    the readers of outputs: a topic or a command
//	schemas.go   inputs encoded and outputs decoded by a schema registry
//	registry.go  the cluster's registry at one address
//	rows.go      outputs in what a command printed
//	ledger.go    inputs, outputs and progress by partition
//	observe.go   the proxy's events as evidence
//	startup.go   the wait until the copies consume, and what is wrong if they do not
//	first_output.go  the wait for the first output, and what is wrong if none comes
//	wait.go      the waits for recovery and for the end, and the verdict
//	fault.go     faults
package app
