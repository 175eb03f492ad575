// Package health says how a cluster is: Gather reads it through the admin API
// and the metrics of each broker, Judge turns the facts into findings with a
// code, an object and a remedy.
//
// Invariants:
//
//   - Judge is a function of the facts alone.
//   - What could not be read is unknown: it is never taken for zero, nor for fine.
//   - Whether a broker takes writes and connections is asked of the broker, and never inferred from a figure.
//   - Nothing is changed in the cluster.
//
// File map:
//
//	doc.go            this page
//	gather.go         Facts, Gather
//	examine.go        each broker's own check, and probes of its Kafka addresses
//	report.go         Report, Finding
//	judge.go          Judge, what the cluster says of itself
//	judge_brokers.go  brokers that are down, not ready or not active
//	judge_topics.go   partitions without a leader, copies that are behind
//	forecast.go       when a disk will be full
//	judge_foreign.go  brokers of another cluster
//	judge_nodes.go    what each broker says: replicas, clocks, versions
//	judge_checks.go   what each broker finds in itself
//	judge_listeners.go advertised addresses that are not reached
//	judge_disk.go     disks that are full or nearly so, and open files
//	judge_load.go     why brokers are busy or full, and the advice that follows
//	judge_wanted.go   the number of brokers that the controller wants
//	judge_lost.go     where the replicas of a broker that was given up can go
//	judge_pace.go     a broker that is much slower than the others
//	judge_syncs.go    a disk that stalls now and then
//	judge_links.go    links between brokers that lose packets, or are full
//	judge_certificates.go how long certificates are good
//	judge_racks.go    replicas and voters that share a rack
//	machines.go       partitions with all replicas on one machine
//	judge_store.go    the remote store of tiered topics
//	judge_groups.go   the limits of groups, and the dead letters of share groups
//	judge_access.go   ACLs and quotas that never match
//	group.go          equal findings together, causes first
package health
