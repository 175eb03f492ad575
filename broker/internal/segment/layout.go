package segment

// This file describes the bytes of a log's files; docs/formats/segment.md lists the files. Integers are little endian,
// except inside record batches, and all checksums are CRC32C.
//
// # Segment: `<offset>.log`
//
//	byte 0        8   10  12   16        24        32            64        96        128
//	     +--------+---+---+----+---------+---------+-------------+---------+---------+----------- - -
//	     |ISTERSEG|ver|len| crc|base     |identity | zero        | mark 0  | mark 1  | batches
//	     +--------+---+---+----+---------+---------+-------------+---------+---------+----------- - -
//	      magic    u16 u16 u32  i64       u64                     32 bytes  32 bytes
//
//   - `ver` 1. A later version is refused. `len` 128: where the batches begin.
//   - `crc` covers bytes 0 to 12 and 16 to 64: the header without itself and the marks.
//   - `base` is the offset in the file's name. `identity` is a random number, the same in all segments of a log; a new
//     log in the same directory, and a log that was reset, has another. The journal uses it.
//   - Byte 32 is 1 in a compacted segment: up to its mark it holds other batches than the journal.
//   - Batches are Kafka v2 record batches exactly as they were replicated, but for compacted segments. Base offset and
//     leader epoch, which the leader stamps, lie outside Kafka's checksum; that each batch begins where the last ended
//     is checked instead.
//
// A header that is damaged is written again when the log is opened: all it states is known otherwise.
//
// # Empty batches
//
// Compaction replaces the records that it removes by a batch without records: 61 bytes, no producer, times -1, with the
// base offset, the last offset and the leader epoch of what was there. One covers neighbours of the same epoch, up to
// 2³¹ offsets. So batches stay contiguous, and the history of leader epochs can be read from them. The last batch of a
// producer keeps its header, with its sequence, when all its records go. Followers copy empty batches, and cut one that
// begins before their log end; consumers never see them.
//
// # Marks
//
// A mark says: everything in the log before offset `next`, which in this segment ends at byte `position`, was durable
// when this was written.
//
//	byte 0    4    8          16      24      32
//	     +----+----+----------+-------+-------+
//	     |MARK| crc| position | next  | serial|      crc covers bytes 8 to 32 of the mark
//	     +----+----+----------+-------+-------+
//
// With `MRK1` instead of `MARK` it also says: the log begins at this segment, whatever the checkpoint says. That is
// written when a full disk has no room for a new checkpoint, since a mark needs none; later marks of the segment repeat
// it.
//
// The valid mark with the higher serial counts. A mark goes to slot `serial mod 2`, so that a torn write leaves the
// other. While a log is busy, it is written together with a sync that happens anyway, about what earlier syncs
// achieved: at the first sync of a segment that has one before it, and then at least every MiB (an eighth of the
// segment, for small ones). It costs no sync of its own. A log that nothing was appended to for a second gets one at
// its end, in the background.
//
// After a crash, marks tell a torn append, which must be cut, from damage to durable data, which must not.
//
// # Frame
//
// `index`, `producers` and `checkpoint` files are one frame each, replaced by rename:
//
//	byte 0        8   10  12     16    20
//	     +--------+---+---+------+-----+---------- - -
//	     | magic  |ver| 0 |length| crc | payload         crc covers the payload
//	     +--------+---+---+------+-----+---------- - -
//	               u16 u16 u32    u32
//
// `ISTERIDX` payload: base i64 · next i64 · size i64 (bytes of the segment covered) · max timestamp i64 · epochs ·
// count u32 · count × (offset − base u32 · position u32 · max timestamp of the batches before it i64) · local
// milliseconds of the last and of the first append, i64 each (missing in files of earlier builds) · aborted
// transactions: count u32 · count × (producer id i64 · first offset i64 · offset of the marker i64 · stable i64),
// missing when there is none. Written after the covered bytes were synced (on the sync after a roll, on a clean close,
// and to save the times: see "Ages" in docs/formats/segment.md); removed, durably, before the segment is cut. One that
// covers more than the file has proves a loss.
//
// `ISTERPRD` payload: offset i64 · largest offset of an idempotent batch i64 · count u32 · count × (producer id i64 ·
// epoch u16 · expired u8 · batches u8 · last seen, local milliseconds i64 · batches × (first sequence i32 · last
// sequence i32 · first offset i64 · last offset i64)) · transactions: count u32 · count × (producer id i64 · where its
// open transaction begins i64 · its last marker i64 · the coordinator's number in that marker i64), each -1 for none,
// and all of it missing when there is none. `expired` is 2 for a producer whose epoch began with a marker and that
// wrote nothing since. Written on a roll and on a clean close; the last three are kept. One more, synced, stands at the
// log start when records before it were deleted: it has the remembered batches that began before that offset. A
// follower that starts anew at its leader's log start gets the same payload from it, as a frame.
//
// `ISTERCHK` payload: log start i64 · flags u32 (1: a reset was under way; 2: the `producers` file at the log start
// belongs to it) · epochs.
//
// `ISTERCLN` payload: count u32 · count × (offset i64 · local milliseconds i64 since when the log is compacted up to
// there). It lists only offsets that a tombstone or marker waits for. Not synced. Removed, durably, before the log is
// cut below the offset in its name.
//
// epochs: count u32 · count × (leader epoch i32 · first offset i64).
