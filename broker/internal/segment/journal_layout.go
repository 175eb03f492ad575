package segment

// This file describes the bytes of the journal and its replay; docs/formats/journal.md says when the journal is used.
//
// # File
//
//	byte 0        8   10  12    16         24                    4096
//	     +--------+---+---+-----+----------+---------------------+--------+--------+------ - -
//	     |ISTERJNL|ver|len| crc |generation| zero                | entry  | entry  |
//	     +--------+---+---+-----+----------+---------------------+--------+--------+------ - -
//	               u16 u16 u32   u64                              each begins at a multiple of 8
//
//   - `ver` 1, `len` 4096. `crc` (CRC32C) covers bytes 0 to 12 and 16 to 24. Integers are little endian.
//   - `generation` grows by one each time one of the files begins anew; the file with the higher one was written later.
//   - The header is synced before any entry of its generation is written.
//   - Zeros are written about 256 KiB ahead of the entries, so that most syncs change no metadata of the file. Entries
//     use only such space, at least 4 KiB of which stay free for cuts. A full disk is met before an entry is written:
//     the round then syncs the segments instead.
//
// # Entry
//
//	byte 0    4      8     12    16         24      32        40      48      56     60   62   64
//	     +----+------+-----+-----+----------+-------+---------+-------+-------+------+----+----+------+---------+---+
//	     |JENT|length| crc |kind |generation| round |identity | base  | next  |epoch |name|left| name | payload |pad|
//	     +----+------+-----+-----+----------+-------+---------+-------+-------+------+----+----+------+---------+---+
//	      u32  u32    u32   u32   u64        u64     u64       i64     i64     i32    u16  u16
//
//   - `length` counts from byte 0 to the end of the payload; `crc` covers bytes 12 to `length`; `pad` fills up to 8.
//   - `kind` 1, data: the payload is whole record batches, from offset `base` up to `next`, of leader epoch `epoch`
//     first.
//   - `kind` 2, cut: earlier entries of this log are void from offset `base` on. It is synced before a log is truncated
//     below what the journal holds of it, and when a log leaves the flusher.
//   - `name` is the log's directory, `identity` the one in its segments' headers: entries of a log that was removed or
//     reset are void by themselves.
//   - `round` counts the writes; one round is one write and one sync. `left` is how many entries follow in the round.
//
// # Replay
//
// `NewFlusher`, before any log is opened:
//
//  1. Read each file up to the first entry that is not whole, sound and of the header's generation. If an entry of the
//     same generation and a later round stands behind it, durable data is damaged, since that round was written after
//     this one was synced. Then reading goes on there, every log gets a `.doubt` file (docs/formats/segment.md), and
//     the journal's files are kept aside. A damaged header: go by the first entry.
//  2. Both files' entries, by generation, then in order, per log: apply the cuts; leave out entries of another
//     identity.
//  3. Open the log with them (ordering.go). Where the scan finds a bad batch, or the end, and an entry has the batch of
//     that offset, it is written there and the scan goes on. So what a crash took from the segment comes back,
//     and damage to what is still in the journal is mended.
//  4. Entries prove what was durable. If the log ends before the last of them all the same, bytes of a segment are
//     gone: the log gets a `damaged` file, which quarantines it, and the journal's files are renamed to
//     `journal-N.kept-K`.
//  5. Sync and close every log, then remove the journal. A crash before that replays it again, to the same effect.
//     An I/O error in any step ends the start, and leaves the journal for the next one.
//
// Why a batch may be written without looking at what stands there: everything before an entry was durable in the
// segment or in earlier entries when it was written, and a truncation cuts the journal first. When every header of a
// log is damaged, its identity is unknown; entries under its name then leave a doubt.
