// Package share decides for share groups which member gets which records of one partition, and what
// becomes of them (KIP-932). Members lock records, and say then that they are done with them, that
// others shall have them, or that nobody can use them. A lock that is not answered in time ends.
//
// A Partition is what one group knows of one partition, at the node that leads it. It is a row of
// runs: neighbouring records to which the same happened. Its State is what outlives the node; package
// group keeps it in the log of the group.
//
// Invariants:
//
//   - A record is locked by one member at a time.
//   - Everything before the start is done, and nothing that is done is delivered again.
//   - A record that was given up is not done before Buried says that its dead letter is written.
//   - Acknowledgements of one request are applied all or not at all.
//   - From the start to the last record delivered there are at most Limits.LocksMax records, beside
//     those of one batch.
//   - With Limits.IsOrdered, a record is delivered only when it is kept that all earlier ones of its key are done.
//
// It reads no log, knows no clock and keeps nothing.
//
// Files:
//
//	partition.go  Partition: what is locked, done and free
//	dead.go       records that were given up, and wait for their dead letters
//	order.go      order per key: which records wait for an earlier one
//	state.go      State: what is kept of it
package share
