package metadata

// This file describes the frame of an entry or an image, and what is not plain in their bodies.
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
// # Records and fields
//
//   - cluster id: opaque: 22 characters of base64, or a UUID in clusters of earlier releases.
//   - a node's goal, voters_wanted: serve, share, leave or stay; how many voters the controller keeps. Level 2.
//   - a node's replaces: the node that is decommissioned once this one is active. Level 3.
//   - a node's replicas_max: how many replicas it can keep open; absent if unknown.
//   - a node's propagation: loss, restart, fence or return: a change of over 5,000 partitions, which takes several
//     entries and has not reached all.
//   - balancing_changed: mode (on, off, or absent for joining nodes only), and from and until in minutes after
//     midnight UTC. Level 2.
//   - join_token_changed, join_token_removed: join tokens, with only the SHA-256 of the secret. Level 2.
//   - security_changed, a node's key: the TLS mode (optional, required) and the trusted CAs in DER, of which the
//     first signs; the node's public key (PKIX), which never changes. Level 2.
//   - an ACL's host: as a CIDR range, or an address that is not in its shortest form. Level 3.
//   - brokers_configured: all settings of one node, or of the cluster; each partition whose min ISR changes gets its
//     next partition epoch. Level 3.
//   - topic_configured: all explicit settings of a topic. Level 3 for those that isReadAtLevel2 rejects.
//   - a topic's follows: the source of a standby, until topic_promoted; follows.id, its topic id, may come later by
//     source_identified. Level 3 for the id. follows.marks, by source_marked, say how far its source was when. Level 4.
//   - a topic's compaction_stops: how many topic_configured have switched its compaction off. Level 4.
//   - a partition's eligible: nodes outside the ISR that hold everything committed.
//   - a partition's loss_epoch: the latest leader epoch that began with an accepted loss of records. Level 4.
//   - a partition's impaired: replicas that cannot lead like the others: node, state, last leader epoch, log end.
//   - the image's deleted: by topic id, the nodes that may still have data of a deleted topic; only they delete data
//     of a topic that they do not know.
//   - store_reached, head_changed, tier_clock_advanced, purge_ended: the image's tier: the remote store, and what it
//     has of each partition. Level 3.
//   - objects_adopted, purge_begun: the prefix and heads of a topic that is restored from the store; a prefix that is
//     emptied on request. Level 4.
//
// # A new record
//
// A new record type is registered with its level, and a new value that an older build would misread goes into
// `fieldLevels` (`level.go`). Until the level is raised, `Decide` refuses both with `FORMAT_LEVEL_TOO_LOW`. Whoever
// writes something new into another log asks `Image.Needs` first. What is added for one release shares a level.
