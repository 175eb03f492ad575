// Package dataapi holds the requests and results of the data plane. The Kafka listener, the coordinators and a standby
// all produce and fetch with them, so they belong to no protocol.
//
// Files:
//
//	doc.go      this page
//	produce.go  appends
//	fetch.go    reads, and the memory that they may hold
//	offsets.go  offsets by time and by leader epoch, and deletions
//	storage.go  the data directory and the producers of a partition
//	view.go     the cluster as one node sees it
package dataapi
