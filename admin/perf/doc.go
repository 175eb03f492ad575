// Package perf puts load on a Kafka-compatible cluster and measures it, with Kafka's protocol alone. `ister perf` and
// the repository's benchmark run the same workloads through it.
//
// Invariants:
//
//   - It writes only to a topic that it has created under a random name, and deletes only that topic and its own
//     groups.
//   - Only what was acknowledged counts, and a measurement ends when all that it sent is acknowledged.
//   - With a rate, latency runs from the time at which a record was due. A stall therefore counts for every record that
//     it delayed (no coordinated omission).
//
// File map:
//
//	workload.go  what to do, with its defaults and bounds
//	session.go   a workload's topic and clients, from Open to Close
//	meter.go     counts, the latency histogram, the worst minute, and Result
//	stream.go    produce and latency: records without waiting for each
//	loops.go     requests, transactions and commits: one at a time for each client
//	backlog.go   consume
package perf
