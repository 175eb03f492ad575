// Package devcluster is a cluster on this machine for development and tests: the setup process, with its brokers tied
// to the life of this process. `ister dev` and istertest are its two front ends.
//
// File map:
//
//	cluster.go  options, start and stop
//	datadir.go  a data directory that is kept
//	ports.go    where brokers listen
//	security.go TLS and SASL for clients
//	faults.go   kill, restart, cut off, heal
//	topics.go   requests to the cluster as a Kafka client
//	control.go  the same as JSON lines, for fixtures in other languages
package devcluster
