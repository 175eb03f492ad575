// Package quorum replicates the metadata log with hashicorp/raft. It is the only
// package that knows raft and badger.
//
// What holds:
//   - An entry whose Propose returned is on the disks of a majority.
//   - Only the leader of a term writes or replicates in it, and only committed
//     entries are applied.
//   - A failed Propose says whether the entry can still be committed
//     (ErrOutcomeUnknown) or certainly is not (ErrNotController, ErrBusy).
//   - Membership changes are single steps, each fenced on the configuration the
//     caller saw; nothing changes the voters by itself.
//   - A member is named by node id and incarnation, so that a wiped disk is a new
//     member and never votes as the old one.
//   - Followers learn of a commit at once, not at raft's next timer: see commit_notice.go.
//
// Decision 108 lists where it works around the library.
//
// What it does not do: it does not read the entries, decide who may be a member,
// or open sockets (Streams does).
//
// Files:
//
//	quorum.go         Quorum: opening, proposing, status, closing
//	absent.go         members that were away get their entries at once
//	learner_pace.go   fewer heartbeats to members without a vote
//	await.go          waiting for what raft answers later, or never
//	backlog.go        the entries since the latest snapshot
//	campaign.go       an election without the wait for a leader that is not there
//	member.go         members, configurations, membership changes
//	machine.go        the state machine port and raft's calls of it, restore alarm
//	proof.go          when this member last provably led
//	timeouts.go       how long a member waits, and for what
//	watchdog.go       ends those waits, by the time in which the process has run
//	timers.go         raft's own timers, which are left to the watchdog
//	election.go       an election that waits for disks is not timed or disturbed
//	candidates.go     whom a member votes for that has missed a promotion, or forgotten entries
//	demoted.go        a member stands while its demotion is uncommitted
//	vote.go           raft's term and vote; a vote is stored whole
//	configurations.go the stored configurations, with their indexes
//	progress.go       which members store entries
//	inbox.go          how requests reach raft's main loop; heartbeats
//	snapshot_edge.go  requests that meet a follower's snapshot
//	patience.go       longer timeouts where no leader lasts
//	latency.go        longer timeouts where links are slow
//	adopt.go          another member's snapshot in the place of a forked state
//	succeed.go        a new quorum out of one that lost its majority for ever
//	transport.go      raft's transport over Streams
//	departed.go       the transport forgets members that have left
//	guard.go          bounds on what raft's connections receive
//	commit_notice.go  early commit notices to followers
//	store.go          raft's log and stable store on badger
//	stall.go          a member whose disk hangs is silent
//	crash.go          a failed write ends the member, and a start finishes what was interrupted
//	parts.go          large entries, in parts
//	space.go          badger gets no work that the disk has no room for
//	repair.go         what a kill or a full disk leaves of badger's files
//	wal.go            a damaged write-ahead log is told from a torn one
//	write_count.go    a start notices that the latest writes are gone
//	rewrite.go        a store whose files are lost while it is open is written again
//	lost.go           snapshots that are lost while a member runs, and what a start refuses
//	snapshot_files.go a start falls back on no snapshot that the log does not continue
//	room_linux.go     blocks on the disk for what badger writes by way of memory
//	room_other.go     none elsewhere
//	witness.go        what a test is told of stored and applied entries
//	log.go            raft's and badger's log lines
package quorum
