// Package realnode simulates whole clusters of real nodes. Everything from node.Start
// up is the product's own: both planes, hashicorp/raft, the peer protocol, the segment
// log, the Kafka and admin listeners. Clients are real Kafka clients, and the operator
// uses the admin API. Only three things are modelled: the network (simnet), the disks
// (vfs.Memory and vfs.Faulty) and raft's store, which is on those disks (the real one,
// badger, reaches the operating system by itself).
//
// A run lives in a bubble of testing/synctest: its time is virtual and passes when every
// goroutine waits, so that minutes take less than a second. A wait for a mutex does not
// count as waiting. Therefore no mutex may be held across I/O, in the product as well:
// a run that hangs shows who does it.
//
// A seed gives a plan: how many nodes, and which faults, when and for how long. Then the
// cluster runs under load, faults happen and overlap, and everything heals. In a worker
// (workers.go) the seed also decides the order of goroutines and everything random, so it
// gives the same trace every time; Run in a test's own process does not. `make sim-node
// SEED=7` tries the seed with several schedules until it fails, takes away the faults that
// are not needed, and prints the trace of what is left. With TRACE=1 it runs the seed once.
//
// The pure simulator (package sim) has the decisions and the storage alone. It looks
// between any two events; this one sees what is between
// the decisions.
//
// Invariants by name:
//
//	acked-kept            every acknowledged record, and every record that a consumer
//	                      was given, is there at its offset, unless retention took it
//	acked-once            no offset is acknowledged for two records
//	in-order-once         a partition holds the records of its producer in order, once
//	read-in-order         a consumer never gets an offset twice
//	read-committed        no consumer is told that what it read was lost
//	retention-bound       retention takes no more than the topic's settings allow
//	retention-not-early   no record counts as older than it is, or goes before retention.ms
//	retention-on-time     nor does one count as much younger, and an idle topic becomes empty
//	one-leader-per-epoch  in the metadata of all nodes, and by how they behave
//	one-content           raft entries with the same index and term are equal on all members
//	one-writer            the entries of a term are made by one member
//	one-applied           all members apply the same entry at an index
//	same-voters           members whose logs end at the same entry count the same voters
//	same-image            members that have applied the same index have the same metadata
//	log-contiguous        raft never asks its store for a gap
//	majority-elects       a majority of voters that can talk to each other gets a controller within a bound
//	no-fork-alarm         no node finds that its metadata differs from that of others
//	one-process           a clone ends by itself and never registers while its original runs
//	no-change-missed      a data plane is where a full pass over the metadata would bring it
//	image-sane            the ISR is within the replicas
//	watermark-monotone    a leader's high watermark does not go back in its epoch
//	watermark-within-log  nor is it beyond the log end
//	offsets-monotone      no broker gives a latest or an earliest offset below what any had told before
//	rounds-delayed        a busy load makes nodes put off their rounds, or it has proved nothing
//	available             while a majority of nodes can talk to each other and hold the
//	                      data, writes go on within a bound, also during the faults;
//	                      and without a majority where all replicas can do so
//	no-ping-pong          leadership does not go round and round
//	live                  after the faults every node serves, every replica is in sync,
//	                      every operation and every call of the operator ends, `cluster health`
//	                      finds nothing wrong, no disk holds data that no metadata names, and admission control
//	                      has all its bytes back
//	last-value-kept       a compacted topic has the last record of each key, and no record of a
//	                      key that was deleted
//	copies-agree          all copies of a partition have the same bytes; those of a compacted
//	                      topic, the same last record of each key
//	commit-kept           a consumer group never goes back behind an acknowledged commit
//	one-owner             a generation commits nothing once a later one has; with the new protocol, a
//	                      member does nothing with a partition that another one was given since
//	accepted-once         what a share group has accepted is not delivered to it again, and in the end
//	                      it has accepted every acknowledged record
//	deliveries-bound      no record is delivered to a share group more often than its limit says
//	key-order             with order per key, a record is delivered after the one before it was accepted, and never
//	                      after a later one
//	transactions-whole    readers of committed records see all of a transaction or nothing,
//	                      by how its end was answered
//	aborted-hidden        and at no time anything else
//	backup-kept           every backup that is listed is whole, whatever was pruned or interrupted
//	lists-whole           a list of the cluster's groups or transactional ids is complete, or fails
//	restore-equal         what comes back is what the source had at the backup's moment: records,
//	                      settings and positions; and what applications wrote meanwhile is kept
//	restore-closed        no application reads half a log, or is told another position than its own
//	standby-equal         a promoted standby has the committed records of its source up to where it
//	                      said it was, at their offsets, and no others
//	standby-honest        what it says it lacks is never less than the source had acknowledged
//	standby-whole         a forced promotion beside a source that answers leaves nothing behind
//	standby-groups        groups go on in it where they were at the source
//	read-whole            a reader of a tiered topic gets every offset in turn with the bytes that were written, a
//	                      search by time finds its record, and every error can be retried
//	earliest-monotone     the earliest offset of a tiered topic never goes back
//	uploaded-once         no offset that is in the store is given out again, also after a recovery
//	uploads-stable        nothing of an open transaction is uploaded
//	local-above-head      no replica lacks a record that the store does not have
//	head-whole            the store has every object that a committed head names, without a gap
//	objects-immutable     no object is written again with other bytes
//	store-swept           in the end the store holds exactly what the manifests name, and nothing of deleted topics
//	runs                  no node panics or stops virtual time
//
// Files:
//
//	doc.go            this page
//	cluster.go        Run: the life of a cluster, Setup, Result
//	neighbour.go      another cluster on the same network
//	stage.go          clusters and machines for a script of another package
//	stage_faults.go   its faults that last: slow links and brokers, full disks, blocked ports
//	stage_store.go    its remote stores and backup locations
//	stage_limits.go   small limits for its clusters
//	plan.go           what a seed draws
//	faults.go         the kinds of faults
//	fork.go           the nodes' own comparison of their metadata
//	identity.go       new addresses, clones, and snapshots of a disk
//	pause.go          a whole process that stands still
//	quorum_faults.go  failed writes of raft, rejected connections, faults in a snapshot or a membership change
//	quorum_judge.go   raft's rules, and how often it takes snapshots
//	machine.go        one machine: its disk, its power, the process that it keeps running
//	operator.go       adding, draining, replacing and removing nodes, topics
//	lifecycle.go      any command for a node in any order, join tokens, changes of topics
//	health.go         what `cluster health` says in the end
//	load.go           producers and consumers, and what they were promised
//	offsets.go        the latest and earliest offsets that each broker tells
//	busy.go           so many batches that nodes delay their rounds
//	flood.go          more bytes than narrow links carry, so that producers wait for admission
//	ageing.go         the age of records, and a topic that expires by time
//	table.go          a compacted topic, and what must be left of it
//	transfers.go      transactions, and what was promised of them
//	group_client.go   the requests of a group's member
//	coordinator.go    how its heartbeats find the coordinator
//	share_client.go   those of a share group's member
//	members.go        a consumer group of the classic protocol, and what it was promised
//	consumers.go      one whose partitions the coordinator assigns
//	shares.go         a share group
//	shares_dead.go    its dead letters
//	shares_order.go   its order per key
//	backup.go         backups during the faults, and a restore into another cluster
//	backup_store.go         a store that fails, is slow and lists in any order
//	backup_lists.go         the lists of groups and transactional ids that each node gives
//	backup_applications.go  the clients that run during the restore
//	backup_compare.go       what the restored cluster must have
//	standby.go        a standby topic, from its creation to its promotion
//	standby_ledger.go   the clients of its source, and what they were told
//	standby_verdict.go  what the standby must say and have
//	tier.go           tiered topics, their producers, and what must be done in the end
//	tier_store.go         a remote store, and how it fails
//	tier_faults.go        the kinds of faults that come with it
//	tier_recovery.go      `topics recover` to a short replica, `cluster recover` with old metadata
//	tier_ledger.go        what each offset holds, and what retention may take
//	tier_readers.go       readers that begin at the earliest offset again and again
//	tier_transactions.go  transactions that span chunks
//	tier_heads.go         committed heads, and replicas beside them
//	tier_objects.go       what the manifests name
//	watcher.go        the invariants that are looked at while the cluster lives
//	disks.go          what must be on the disks in the end
//	raftstore.go      raft's log on vfs
//	raftsnapshots.go  raft's snapshots on vfs
//	trace.go          what happened
//	workers.go        seeds in processes of their own, which repeat
//	shrink.go         the fewest faults that still fail
//
// The command in cmd is what `make sim-node`, `make sim-long` and `make sim-tier` run.
package realnode
