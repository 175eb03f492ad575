// Package segment is the partition log and what makes many of them durable on one
// disk.
//
// A Log keeps Kafka v2 record batches verbatim in segment files. Beside them lie
// files that can be derived from them (indexes, producer snapshots) and a small
// checkpoint of what cannot (the log start offset, a leader epoch without data).
// A Flusher makes logs durable in rounds: it syncs the segments of those with much
// data, and writes what the others have appended to one shared journal.
//
// Invariants:
//   - batches from LogStart to LogEnd are contiguous, each of one leader epoch. Their records' offsets
//     ascend, with gaps where compaction removed some: an empty batch covers these offsets;
//   - what Durable has covered survives any crash, through TruncateTo and ResetTo
//     alone can it go, and both are durable when they return;
//   - a segment is never durable before the one before it is;
//   - recovery drops only what cannot have been durable, or says that the log may lack
//     records; proven damage to what was durable quarantines the log, and then nothing
//     is cut;
//   - the log start is the recorded one: a segment file that is not there is damage, never a deletion;
//   - a log knows the producers of its deleted batches, or says that it lacks them;
//   - a full disk refuses, changes nothing, and is forgotten once there is room;
//   - whatever vouches for bytes (an index file, a mark, a journal entry) is taken
//     back, durably, before the bytes are cut;
//   - a failed sync is never repeated: it poisons the log.
//
// The package knows no remote store. It decides nothing
// about leadership, in-sync replicas or the high watermark, and starts no goroutine
// but the Flusher's.
//
// The formats are in docs/formats/segment.md and docs/formats/journal.md.
//
// Files:
//
//	config.go        Config, Recovery, SegmentInfo, CorruptError
//	log.go           Log: accessors, appending, rolling, epochs, closing
//	age.go           how old records are, here and in copies; rolling by age
//	read.go          Read, CRC, OffsetForTime
//	span.go          the size of a range of offsets
//	digest.go        checksums to compare replicas with
//	sync.go          Sync, marks, index files
//	truncate.go      TruncateTo, DeleteTo
//	reset.go         ResetTo
//	recover.go       Open
//	survey.go        the scan of Open: what is there, what was durable, what is torn
//	remains.go       Inspect: what can be read of a log that Open refuses
//	salvage.go       making a log of that
//	lost_markers.go  the transaction markers that its holes have swallowed
//	due.go           what an owner needs to know to leave an idle log alone
//	presence.go      CheckFiles: segment files that are lost while the log is open
//	doubt.go         the note that a cut may have taken durable records
//	rebuild.go       producer state from snapshots and batches
//	start_snapshot.go  the snapshot that stands for deleted batches, and its loss
//	gate.go          a lock that may be held across I/O
//	segment.go       one file: its summary, handle and eviction
//	write_cache.go   the write cache of a file: its newest bytes in memory, and the disk space reserved for them
//	cache_pool.go    CachePool: the pool from which the write caches get their memory
//	scan.go          walking the batches of a file
//	index.go         the sparse index
//	index_sync.go    making index files durable, for the ages in them
//	epochs.go        leader epochs, the checkpoint file
//	producers.go     idempotent producers (KIP-98)
//	transactions.go  open and aborted transactions, and the markers that end them
//	unstable.go      the last stable offset, and the markers that are not committed yet
//	format.go        headers, marks, frames, names
//	compact.go       Compact: of each key only the last record stays
//	keymap.go        the newest offset of each key, in bounded memory
//	exchange.go      a compacted segment, and how it takes the place of others
//	clean.go         how far a log is compacted, and since when
//	holes.go         whether records are missing, as after a compaction
//	directory.go     MarkDeleted, Quarantine, Purge
//	flusher.go       Flusher: rounds and waiters
//	trickle.go       what the journal has goes to the segments little by little
//	checkpoint.go    freeing a file of the journal
//	bulk.go          syncs of much data beside small ones
//	cache.go         Uncache: copies that nobody reads leave the page cache
//	rest.go          marks for logs that have come to rest
//	light.go         short rounds while logs with little data are being synced
//	round.go         a round by way of the journal
//	journal.go       the journal's files and entries
//	replay.go        what NewFlusher does with a journal it finds
//	plant_*.go       bugs for the simulators to catch, each behind its build tag
package segment
