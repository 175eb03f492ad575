// Package bandwidth shares what one broker can send and receive between its clients and background work (decision 121).
//
// Each direction has a limit on all bytes. Clients' bytes count against it and never wait. Background work gets what is
// left: its allowance. The limit follows the delay that this work adds to probes, commits and syncs.
//
// Invariants:
//
//   - Nothing waits while no producer writes to the broker, or to a leader that copies to it.
//   - Background work with its live writes may always have a quarter as much as the clients: a fifth of the whole.
//   - A flow's share depends on its class and on the number of flows, never on the size of batches.
//   - A flow gets what producers add for it on top of its share, so it always gains.
//   - A capacity is declared, or was carried at a standing queue. Otherwise it is unknown.
//
// Everything is a function of the arguments, and time is one of them. A Budget is owned by one lock. The package does
// not wait, send, or know partitions: dataplane does.
//
// Files:
//
//	constants.go  every constant, with its unit and reason
//	budget.go     Budget: both directions, and what a tick does to them
//	direction.go  the limit of one direction: its states and transitions
//	signal.go     a delay, and the part of it that background work has caused
//	paths.go      probes, and the queues that they show
//	flows.go      Flow: how the allowance is shared, and when a flow may send
//	chase.go      what producers add while somebody catches up
//	offers.go     a receiver's shares for those who send to it
//	meter.go      ranks, and the rate of each
//	capacity.go   what a direction has been seen to carry at most, and Load
package bandwidth
