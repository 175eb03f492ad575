// Package shape scales the survey of a running cluster down to one small machine, and writes a scenario in which a
// broker joins under that load. It has no clock and no I/O: kafkaops.Survey reads the cluster.
//
// Partitions, traffic and stored bytes each have one factor, which all topics share, so their ratios are kept.
//
// File map:
//
//	shape.go    Shape, its limits, and its brokers
//	topics.go   guessing, merging and scaling the topics
//	groups.go   the consumer groups
//	summary.go  the factors and the notes, for people
//	file.go     the scenario
package shape
