// Package queue lets a consumer without a session use a share group through any node. Such a receiver gets records
// with receipts, and settles them by those.
//
// The locks are at the partitions' leaders (package leader), as those of Kafka's share consumers are. A receiver is no
// member of its group: it takes from every partition, and no partition is assigned to it that members would then lack.
//
// Invariants:
//
//   - Nothing that matters is kept at the node that a receiver calls. A receipt works at any other.
//   - A long poll waits without locking, and then takes from one leader at a time, so that it locks no record that it
//     does not return.
//   - No records means that every partition was asked. Otherwise there is an error.
//   - An acknowledgement that may have reached its leader is not repeated: it would be told that it is stale.
//   - However many receivers there are, the calls to another node are bounded.
//
// It checks no ACL.
//
// Files:
//
//	queues.go       Queues, and its calls to leaders
//	receive.go      Receive: taking records from the leaders of a topic
//	line.go         waiting for records, once for all receivers of a group and topic
//	receipt.go      Receipt and its text
//	acknowledge.go  Acknowledge
package queue
