package metadata

// This file describes the frame of an entry or an image; docs/formats/metadata.md lists what the bodies hold.
//
//	 0      4        6         8           12         16
//	 +------+--------+---------+-----------+----------+----------------------+
//	 | magic| version| reserved| length    | CRC32C   | body (length bytes)  |
//	 | 4 B  | u16    | u16 = 0 | u32       | u32      | JSON, UTF-8          |
//	 +------+--------+---------+-----------+----------+----------------------+
//
// Integers are big-endian, and the checksum covers the body. A reader checks magic, version, length and checksum, in
// that order, and refuses a newer version.
//
// From 100 partitions of a topic on, and always in `partitions_added`, partitions are written as columns
// (`partitions_changed`, a topic's `columns`): lists of equal length for `index`, `leader`, `leader_epoch`,
// `partition_epoch`, `replicas` and `isr`. The last two index the node lists in `sets`. A partition with further fields
// is written by itself (`partition_changed`, `partitions`), as all are in older logs.
//
// # A new record
//
// A new record type is registered with its level, and a new value that an older build would misread goes into
// `fieldLevels` (`level.go`). Until the level is raised, `Decide` refuses both with `FORMAT_LEVEL_TOO_LOW`. Whoever
// writes something new into another log asks `Image.Needs` first. What is added for one release shares a level.
