// Package leader serves share groups (KIP-932) at the leaders of the partitions that they read.
//
// Package share decides who gets which records. This package reads them from the log, keeps the answers
// of members with the coordinator of their group, and ends locks whose time is over.
//
// Invariants:
//
//   - A member is told that its answer was taken when the coordinator has committed it.
//   - A leader builds on what all leaders before it have kept, and these can change nothing afterwards:
//     the coordinator knows the newest leader epoch.
//   - While nobody reads a partition in a group, nothing is kept of it here. So whoever changes the
//     position of a group without members is heard by the next.
//
// Files:
//
//	sharing.go    Sharing: kafka.Shares
//	partition.go  partition: one that a group reads here, and how its state is kept
//	fetch.go      reading and locking
//	dead.go       records that were given up
package leader
