// Package leader serves share groups (KIP-932) at the leaders of the partitions that they read.
//
// Package share decides who gets which records. This package reads them from the log, stores the members'
// acknowledgements with their group's coordinator, and ends expired locks.
//
// Invariants:
//
//   - A member is told that its acknowledgement succeeded only when the coordinator has committed it.
//   - A record that was given up is done only once its dead letter is committed, however long that takes. A crash in
//     between repeats some letters and loses none.
//   - A leader builds on the state that earlier leaders have stored, and those leaders can change nothing afterwards:
//     the coordinator knows the newest leader epoch.
//   - When an operator changes the position of a group, its coordinator tells the leader to drop its state. In case
//     that call is lost, a leader also asks the coordinator before it delivers to a member that is new to it.
//   - With order per key, a leader asks before every delivery, so that a replaced leader delivers no record after the
//     next leader has delivered its successor.
//
// Files:
//
//	sharing.go    Sharing: kafka.Shares
//	partition.go  partition: one that a group reads here, and how its state is kept
//	settings.go   whether a leader without a lease has the latest settings of a group
//	fetch.go      reading and locking
//	keys.go       reading the keys of records, for order per key
//	receiver.go   consumers without a session, which package queue speaks for
//	dead.go       records that were given up: the attempts to write their dead letters
//	dead_read.go  reading those records from the log
//	dead_batch.go letters, and how they are fitted into batches
//	dead_topic.go the dead letter topic: finding it, and appending to it at any node
//	dead_watch.go what logs, metrics and health are told of letters that wait or are incomplete
package leader
