// Package traffic turns what brokers count into the traffic of each partition. Brokers send samples of plain counts,
// and the controller smooths them in a Ledger. Time is an argument.
//
// What holds:
//   - A partition's history belongs to no broker. An election, a move or a restart does not change its figure.
//   - A sample counts once, however often it is sent.
//   - An idle partition is in no sample, and soon has no history.
//   - A partition whose leader does not report is unmeasured, not idle.
//
// Not here: counting (dataplane), sending (controlplane), planning (placement).
//
//	sample.go  Sample, and the Outbox that holds one until the controller has it
//	ledger.go  Ledger: the histories of all partitions, and what is unmeasured
//	series.go  one partition's history, and its estimates
//	peaks.go   Peaks: how busy each partition was in the last day
package traffic
