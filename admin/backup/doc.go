// Package backup copies topics, their settings and the offsets of consumer groups to a
// directory or an S3-compatible store, and brings them back.
//
// It reads as any consumer does, and writes as any producer, so it needs nothing of the machines
// that the brokers run on, and a backup goes into a cluster of any size.
//
// What holds:
//   - Every record that was acknowledged before a backup began is in it, unless retention removed it
//     meanwhile, or compaction did for a later record of its key that is in the backup too.
//   - A transaction is in it with all of its records and group offsets, or with none. Commits are
//     held while the ends of the logs are looked up, and only markers before those ends count.
//   - A backup is there as a whole or not at all: its manifest is written last.
//   - Records lie in chunks that are named after what they hold, so
//     the next backup, or one that was interrupted, goes on where the last one stopped.
//     A chunk is reused only while the topic has the same records at its offsets.
//     Compacted topics, and what follows an open transaction, are copied each time.
//   - Records come back at the offsets that they had, so consumer groups go on where they were.
//   - A topic under restore is closed to applications until its records and the positions of its groups are back.
//   - A restore deletes no record, and goes on after an interruption at any step.
//   - What is read back is checked: by the chunk's checksum, and by that of each batch.
//
// What it does not hold: records that a transaction has not committed, which node had which
// replica, passwords, and the settings of the cluster.
//
// Files:
//
//	store.go      Store, and how one is named
//	store_error.go  why a store failed, and what to do
//	manifest.go   what a backup consists of
//	chunk.go      the names of chunks, and which of them join up
//	batch.go      record batches: their headers, and what of them is kept
//	reuse.go      which chunks of earlier backups the topics still agree with
//	deleted.go    topics that are deleted while a backup runs
//	create.go     Create: what to copy, and the manifest
//	lacks.go      what a backup lacks, and which backup can replace which
//	result.go     whether a backup or a restore has all that was asked for
//	salvage.go    a backup of a cluster without a quorum
//	plant_*.go    planted bugs, for the simulator to catch
//	moment.go     the point in time that a backup shows
//	compaction.go keeping compaction away while topics are copied
//	groups.go     the positions of consumer groups and share groups
//	copy.go       reading one partition
//	leaders.go    looking up the leaders of many partitions together
//	ahead.go      fetching the beginnings of many partitions together
//	refusals.go   errors with a code and what to do
//	keep.go       Verify
//	catalog.go    IDs: which files beside the manifests are backups
//	prune.go      Prune: which backups go, and then which chunks
//	lease.go      leases, which keep pruning away from running backups and restores
//	latest.go     which backup a restore takes where none is named
//	restore.go    Restore: which topics, and in which steps
//	target.go     what the cluster has under a topic's name; creating, closing and opening it
//	replace.go    replacing a topic that applications created before the restore
//	broker_config.go  the settings of brokers, and what topics inherit from them
//	tiering.go    tiered topics in a cluster without a remote store, or without a quorum
//	settings.go   namespaces, and the settings of groups
//	schemas.go    the schema registry
//	schema_ids.go which schema ids the records of a backup name
//	ages.go       how old records are
//	access.go     users, rules and quotas
//	acl_patterns.go  ACLs whose literal name ends in a star
//	write.go      writing one partition
package backup
