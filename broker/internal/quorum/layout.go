package quorum

// This file describes the keys and values of the store in badger; docs/formats/raft-store.md says what holds for it.
//
//   - `l` + index (u64): one log entry, below
//   - `m` + index (u64) + part (u8, from 1): the next 512 KiB of a large entry
//   - `s` + name: one stable value: `CurrentTerm`, `LastVoteTerm` (u64), `LastVoteCand` (bytes)
//
//	 0        1       2          10             18            22
//	 +--------+-------+----------+--------------+-------------+----------------+--------------+
//	 | version| type  | term     | appended at  | data length | data           | extensions   |
//	 | u8 = 1 | u8    | u64      | i64, ns      | u32         |                | to the end   |
//	 +--------+-------+----------+--------------+-------------+----------------+--------------+
//
// An entry of more than 512 KiB begins under its own key with `2` and the number of further parts (u8 each), then its
// first 512 KiB; the parts are written before it. Badger would keep larger values in files whose room it never gives
// back. A large entry under one key, as older builds wrote it, is read too.
//
// Integers are big-endian; `appended at` is Unix time, 0 when unknown; `type` is raft's `LogType`. A newer version is
// refused: "use a newer build". Badger checksums its blocks and its write-ahead log, and the data of a metadata entry
// has its own (docs/formats/metadata.md), hence no third one here.
//
// # A full disk
//
// What each step does without room:
//
//   - write: Goes on, if the write-ahead log got its 64 MiB of blocks in advance (Linux, while the disk could spare
//     them). Otherwise it waits.
//   - write that may begin a new write-ahead log, at most every 32 MiB: Waits for 40 MiB. The broker logs `metadata log
//     waits for disk space`, and another voter becomes the controller.
//   - compaction of tables: Left for a later time. Badger's own compactors are off.
//   - stop: The write-ahead log stays, and the next start turns it into a table.
//   - start: The unused blocks of the write-ahead log are given back. If that is not enough, the broker exits and says
//     how much it needs.
