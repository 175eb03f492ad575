package segment

// This file describes how a log is opened, and the order of writes that this relies on. The assumptions about the disk
// are numbered in docs/formats/segment.md.
//
// # Opening a log
//
//  1. `damaged` exists: quarantine. The checkpoint says that a reset was under way: every file goes (but the
//     `producers` file that came with the reset), an empty log begins. A `.swap` file: the steps that follow its first
//     rename are done (again). Its mark says which segments it replaces.
//  2. Segments are opened from the one that holds the log start, or the last with an `MRK1` mark. What no index covers
//     is synced, and what neither an index nor a mark covers is then read from the disk, not from the cache (assumption
//     4).
//  3. In order: take over what the index covers, scan the rest, checking length, checksum, offset and epoch of each
//     batch, until the first bad one. An offset that does not continue the segment before counts as bad. When a leader
//     epoch falls, the log ends where it had risen above: no checksum covers it, so either place may be the damaged
//     one.
//  4. While the journal is replayed (journal_layout.go), a bad or missing batch that it holds is written to its place
//     again.
//  5. *Proven* is the largest `next` of all marks, index files and journal entries. A bad batch or an end before it, or
//     a checkpoint whose log start lies beyond the end: quarantine. The log is not opened, nothing is cut, the refusal
//     says where.
//  6. Otherwise what follows the bad batch is the tail: later segments are removed, newest first, then the file is cut.
//     If the file ends inside its last batch, and no shorter length fits the checksum, that is the beginning of an
//     append that was never durable. Anything else may have been durable: before the cut an `<offset>.doubt` file is
//     made, and until it is taken away the log says that it may lack records.
//  7. Everything kept is synced. Segments wholly below the log start are removed.
//  8. Producer state: the newest sound snapshot, then the batches after it.
//
// After a clean close step 3 reads no batch.
//
// # Order of writes
//
// Each · is a sync.
//
//   - sync: segments oldest first; the directory after a new segment; then, unsynced, index files of sealed segments
//   - save ages: a sync, if a segment needs an index file; each index file that is not synced yet · the directory ·
//   - truncate: journal cut · earlier segments · later segments, newest first, each: index · segment ·; index of the
//     cut one · lower its mark · later producer snapshots · cut the file ·
//   - delete to an offset: a new segment, if nothing stays; sync up to it, with the header of the first segment that
//     stays; `producers` at the new start · checkpoint · segments below, oldest first
//   - the same without room: `MRK1` mark in the first segment that stays · segments below, oldest first; checkpoint if
//     the offset lies inside a segment ·
//   - compact: new file · renamed to `.swap` · old indexes and all old segments but the first · renamed to the name of
//     the first ·; then, unsynced, its index and `.clean`
//   - reset: `producers` at the new start · checkpoint with the flag · all files · new segment · the flag taken off in
//     place ·
