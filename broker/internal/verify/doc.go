// Package verify compares the replicas of a partition while they are written. It
// says which records to compare and what to ask each node, and judges the
// answers. Asking and reading are left to node, dataplane and segment.
//
// What must agree: every member of the ISR holds the same batches, byte for byte,
// from the latest log start up to the high watermark. Compaction runs on every
// replica by itself, so copies of a compacted log differ in bytes on purpose.
// There the last record of each key must agree: its offset, time, headers and
// value. Keys that were deleted do not count, since a replica may have dropped the
// tombstone already.
//
// Replicas of a tiered partition start at different offsets. What lies before the latest
// start is in the remote store, whose records are read and checked by themselves.
//
// What is unknown is never called equal: a replica that does not answer, or that
// is still catching up, is listed with the reason. So are replicas that differ
// when neither a majority nor the leader says which is right.
//
//	verify.go  Extent, Question, Answer, Result: the values
//	check.go   Check: the comparison of one partition, question by question
//	stored.go  Stored: the result for the records in the remote store
package verify
