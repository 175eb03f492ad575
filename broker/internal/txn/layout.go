package txn

// This file describes the records of __transaction_state, which codec.go reads and writes.
//
// Integers are big endian; "compact" is a length plus one as unsigned varint.
//
// # Key
//
// version i16 = 0 · transactional id: length i16, bytes. A record without a value forgets the id.
//
// # Value
//
// version i16 = 1 · producer id i64 · producer epoch i16 · transaction timeout, milliseconds i32 · state i8 ·
// partitions · time of the last change, milliseconds i64 · time when the transaction began, -1 for none, i64 · tags.
//
// State: 0 Empty, 1 Ongoing, 2 PrepareCommit, 3 PrepareAbort, 4 CompleteCommit, 5 CompleteAbort.
//
// Partitions, compact array: topic, compact string · partition indexes, compact array of i32 · no tags.
//
// The tags:
//
//   - 0 (i64): the producer id before this one, whose epochs were used up
//   - 1 (i64): the producer id that takes over when the transaction being ended is over
//   - 2 (i16 = 2): the latest end gave the client a new epoch (`transaction.version` 2)
//   - 100 (i64): how many transactions of this id have ended. Ister's own: it is in the markers, by which a partition
//     knows one that comes late
//   - 101 (i16): the epoch that the producer may go on from. Ister's own: a repeated request is known by it, and so is
//     the producer of a transaction that timed out
