// Package bandwidth shares what one broker can send and receive between its clients and background work (decision 121).
//
// Each direction has a limit on all bytes. Clients' bytes count against it and never wait. Background work gets what is
// left, in turns. The limit follows queueing delay, which probes measure on the links, and commits and syncs elsewhere.
//
// Invariants:
//
//   - Nothing waits while no producer writes to the broker.
//   - Background work with its live writes may always have a quarter as much as the clients: a fifth of the whole.
//   - No flow waits for more than one turn of each other flow.
//   - A capacity is declared, or was carried at a standing queue. Otherwise it is unknown.
//
// Everything is a function of the arguments, and time is one of them. A Budget is owned by one lock. The package does
// not wait, send, or know partitions: dataplane does.
//
// Files:
//
//	budget.go     Budget: both directions, and what a tick does to them
//	direction.go  the limit of one direction
//	capacity.go   what a direction has been seen to carry at most, and Load
//	meter.go      ranks, and the rate of each
//	turns.go      Flow: when background work may send, and how much
//	chase.go      what producers add while somebody catches up
//	paths.go      probes, and the queues that they show
//	offers.go     a receiver's shares for those who send to it
//	waits.go      commits and syncs that take longer than usual
package bandwidth
