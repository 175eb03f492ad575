// Package dataplane holds every replica of a node: it appends for producers,
// reads for consumers, copies from and to other nodes, and keeps the disk.
//
// Each replica (local) has one mutex around its replica.Replica and waiters.
// Decisions are in replica, replication and tiering; this package carries them out, in
// few goroutines: one that carries images out, two fetchers per leader node, as many
// sessions per follower node (the peer endpoint's), one that purges, one that proposes ISR changes,
// one for the clock, one for what can wait for the disk, one for retention, one that finishes deletions,
// one that looks for lost files, one that asks other nodes about them, one that asks leaders for the ages of
// records, and one that compacts. A produce runs on its
// connection's goroutine up to the append, and is answered from whichever goroutine
// moved the high watermark.
//
// Invariants:
//
//   - Nothing is acknowledged with acks=all before replica.Committed says so,
//     under the epoch that appended it.
//   - The offset that a follower asks for is durable there, when the topic syncs
//     before an ack: a fetcher asks again only after the sync of what it appended.
//   - No directory is deleted unless an image of this start says that the copy is
//     not needed; everything else unknown or damaged is set aside. No image is
//     acted on before it holds this start's own registration.
//   - A copy that may lack committed records neither leads nor follows before the
//     controller has decided what its place in the ISR is worth.
//   - No replica of a tiered partition deletes a record at or above the end of the committed head, and none leads
//     with a log that does not go on there.
//   - A log start moves only for a recorded cause, never because a file is not there (decision 70).
//   - A leader deletes records only when no other replica can come to lead with them.
//   - A partition that cannot commit holds no admitted bytes that another partition needs.
//   - A fetcher waits for no change of a log, and tells no position of a log that it is about to cut.
//   - A hung change of one log delays the roles of other replicas only until it counts as a stall, unless that log is
//     to be given up.
//   - A fault of one log takes one replica offline. A full disk takes none.
//   - An idle replica does not change: whoever changes a replica activates it before releasing its lock.
//   - Lock order: Plane.mu, local.mu, then session.mu, gathering.mu, Admitter.mu, or lanes.mu and fetcher.mu;
//     pacer.mu comes after local.mu too; callbacks of others run without any of them.
//
// Admission has two owners. Admitter has the node's windows and queues, under its own lock. Each replica's ledger has
// the bytes that its batches hold, under local.mu. Only the files admit*.go touch their fields. Produce calls admit and
// charge, whoever moves a replica on calls confirm and noteProgress, reconcile calls setRoute, and the clock
// calls tick.
//
// Reconciliation has one owner, the reconciler. Only its methods touch its fields, change Plane.locals and Plane.image,
// and tell the fetchers what to copy. Other goroutines call wake, revisit, giveUpAgain, listRetired, reportDeleted
// and audit.
//
// Tiering has two owners. The type Tiering has the node's rules, and runs the loops. It calls the plane through
// tierHost and the functions that newTiering gives it, and gets the store from package remote. Each replica has its own
// rules and lanes in local.tier, and carries out its own actions.
//
// Checks owns the observations behind the findings for health. newChecks gives it its parts of the plane.
// Replicas, fetchers and housekeeping report their timings to it, and Tiering reports the upload backlog.
//
// A loop visits Plane.active, or Plane.changed with a feed of its own. Plane.snapshot lists all replicas, and is for a
// start, a stop, a request about all of them, and work that is bounded for each second.
//
// It does not elect, plan, or speak the Kafka protocol, and never waits for a
// disk or a node with a replica's lock held.
//
// Files:
//
//	doc.go            this page
//	plane.go          Config, Plane, Open, Run, Close
//	local.go          local: one replica, its waiters, faults
//	reconcile.go      reconciler: from images to open, leading, following and given-up replicas
//	reconcile_open.go opening the logs of new replicas, and of those that may recover
//	reconcile_giveup.go giving replicas up
//	reconcile_retired.go telling the controller what was given up
//	assign.go         giving a replica its role
//	replica_set.go    a set of replicas
//	directory.go      the data directory: open, set aside, give up, purge, close
//	produce.go        Produce and the queues of waiters
//	admit.go          Admitter: the wait before the append
//	admit_ledger.go   ledger: the bytes that appended batches hold until the replicas have them
//	admit_followers.go how fast followers are, and what those outside the ISR get of a saturated leader
//	admit_inflow.go   what a follower takes from other leaders and from producers
//	uncommitted.go    the bounds on what a leader appends while it cannot commit
//	gather.go         appended batches that wait for the next round
//	cadence.go        when a round begins
//	share.go          syncs that wait for the rest of a round
//	standing.go       who may act as a leader, also while no controller answers
//	slow_disk.go      how long a slow disk may take before it counts as hung
//	hung.go           when clients should stop waiting for a hung disk
//	awake.go          stalls of this process, which are no fault of a disk or a follower
//	confirm.go        when a leader may say what the newest state is
//	gone.go           fenced nodes that are dead, of which clients are not told meanwhile
//	early.go          produces that came before the news that this node leads
//	news.go           reads that came before the news of a new partition or leader epoch
//	read.go           Fetch, ListOffsets, OffsetForLeaderEpoch
//	read_largest.go   the largest timestamp once its record is deleted
//	producer_state.go the bound on what all replicas remember of producers
//	follower_read.go  consumers that read from followers
//	fetcher.go        the follower's side of replication
//	fetchers.go       which fetchers copy which replica
//	fetcher_interrupt.go ending a parked fetch for a partition that is new to the session
//	fetcher_changes.go deletions and cuts, which a fetcher leaves to other goroutines
//	fetcher_retry.go  fetching a partition again after a refusal, or after a change of its log
//	move_window.go    how much of a fetch response is for replicas outside the ISR
//	lanes.go          a second fetcher for partitions with much to copy
//	session.go        the leader's side of replication
//	buffers.go        pooled read buffers
//	throttle.go       a token bucket
//	replica_quota.go  Kafka's throttles of single replicas
//	client_load.go    loadGauge: the readings behind the node's client load
//	client_load_links.go  measuring its links with other nodes
//	pacer.go          pacer: the node's bandwidth budget, and uploads under it
//	pacer_copies.go   what replicas outside the ISR get of it
//	pacer_reads.go    what consumers of old records get of it
//	pacer_uploads.go  what uploads to the remote store get of it
//	pacer_probes.go   measuring queues, and asking followers what they can take
//	pacer_users.go    who uses the bandwidth, for health
//	isr.go            ISR proposals
//	copies.go         copies that cannot lead: what the controller is told of them
//	loss.go           logs that lack records when they are opened
//	repair.go         how such a replica becomes whole again, or is replaced as the leader
//	lost_producers.go a replica that has lost its producer snapshots gets the state from its leader
//	presence.go       noticing that files or whole logs are gone
//	fork.go           closing and keeping replicas when the metadata has forked
//	restored.go       a data directory that is an older copy
//	delete.go         DeleteRecords and DeleteBefore
//	deletion.go       moving the log start so that it never goes back
//	check.go          Checks: what the plane tells health
//	check_writes.go   partitions that refuse writes
//	check_commits.go  partitions that take writes and confirm none
//	check_damage.go   damaged records in a replica that has to go on serving
//	check_disk.go     a full disk, what frees it, and directories that are no logs
//	check_backlog.go  background work that is behind, so that a log grows
//	check_uploads.go  a store that takes less than producers write, so that the disk fills
//	check_producers.go producer state at its bound
//	check_saturation.go producers that wait for admission, and slow followers
//	check_stall.go    a disk that hangs
//	check_pace.go     how long syncs take, and how late timers fire
//	growth.go         how fast the disk fills
//	activity.go       active and idle replicas: which of them a loop visits
//	audit.go          the full pass that checks what was made of the changes
//	gauges.go         replicas by their roles, for the metrics
//	housekeeping.go   what time brings: timeouts, syncs that are due, disk space
//	purge.go          removing what was given up
//	retention.go      what the age of records brings: closing segments, deleting them
//	ages.go           followers learn how old the records are that they have
//	tier.go           Tiering, the heads of tiered partitions, and the facts for package tiering
//	tier_lanes.go     asking those rules, and running the actions that they give
//	tier_delete.go    all that tiering deletes, on the disk and in the store
//	tier_upload.go    what a leader writes to the store, and finding a newer manifest there
//	tier_damage.go    finding what the store has lost, and writing it again
//	tier_follower.go  followers that skip what is in the store
//	tier_read.go      reads below the local start
//	tier_off.go       one log start for all replicas, once tiering is off
//	compact.go        compaction of this node's copies, each log by itself
//	compact_pace.go   how fast a compaction goes
//	compact_harm.go   whether a compaction slows writes
//	holds.go          whether a backup holds compaction, with and without a controller
//	clean.go          how leaders learn that tombstones may go
//	see_off.go        clients of what was handed over are told where to go
//	report.go         what this node can say about its data
//	meter.go          what clients write to and read from each replica
//	inspect.go        the state of each replica, for those who watch from outside
//	describe.go       the data directory and producers, for Kafka's admin clients
//	checkpoint.go     high watermarks on disk
//	checkpoint_table.go keeping that file up to date
//	clock.go          the node's own time, which no wall clock moves
//	verify.go         Verifier: checksums of replicas, to compare them with those of other nodes
//	view.go           the rest of kafka.Backend
//	transactions.go   which batches may begin a transaction
//	plant_*.go        bugs for the simulators to catch, each behind its build tag
package dataplane
