//go:build linux

// Bench prints Ister's figures on this machine, alone or beside those of another build or of Apache Kafka. It starts
// three brokers of each as processes on free loopback ports, loads them in turns, and stops them. It asserts no speed.
// Client and brokers share the cores, so the figures are of the whole machine; compare only within a run.
//
// File map:
//
//	main.go      flags, and what they select
//	compare.go   the order of turns, and the quiet between them
//	warmup.go    load until a system's CPU time is steady
//	works.go     what is compared, with the goals
//	sweep.go     p99 at rising rates, in the shape of the OpenMessaging Benchmark
//	sweep_chart.go its chart
//	overload.go  a small topic beside producers that offer twice the peak
//	changes.go   ISR shrinks, leader changes and fences meanwhile
//	links.go     slow links between the brokers
//	counts.go    system calls, wake-ups, messages and allocations for each batch
//	beside.go    a small topic beside bulk work
//	gaps.go      a broker is killed, or hands a partition over
//	scaling.go   a broker is added and removed
//	scale_join.go thousands of small partitions: at rest, and while a broker joins
//	scale_topics.go thousands of topics are created and deleted
//	wide.go      each command, MCP tool and console page of wide.txt, on a usual and a large cluster
//	wide_cluster.go what those clusters hold
//	wide_user.go how a row is carried out
//	report.go    the table
//	chart.go     the chart
//	disk.go      the disk's own limits
//	system.go    what is measured, and Ister as one of those
//	kafka.go     Apache Kafka as one, and its ProducerPerformance
//	endpoint.go  what needs only Kafka's protocol
//	cluster.go   three brokers of Ister
//	stats.go     medians and percentiles
//
// backup.go, capacity.go, groups.go, idle.go, pipelined.go and tls.go each measure one thing of Ister alone.
// tiering.go measures what tiered storage costs producers, tiering_cold.go reads from the store, and elastic.go adds a
// broker to a tiered cluster.
package main
