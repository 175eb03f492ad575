package group

// This file describes the records of __consumer_offsets; docs/formats/groups.md says how that log is read and kept
// short.
//
//   - A group has the key `int16 2`, `string group`. Value: version 3, below; null: the group is gone
//   - A committed offset has the key `int16 1`, `string group`, `string topic`, `int32 partition`. Value: version 4,
//     below; null: forgotten
//
//	group, version 3                              offset, version 4
//	 int16  version = 3                            int16          version = 4
//	 string protocol type ("consumer")             int64          offset: the next record to read
//	 int32  generation                             int32          leader epoch of the last record read, or -1
//	 string protocol, or null                      compact string text of the client
//	 string leader, or null                        int64          time of the commit, in ms
//	 int64  since when, in ms                      tags           0: id of the topic (16 bytes)
//	 int32  number of members, and for each:
//	   string id; string instance id, or null; string client id; string host
//	   int32  rebalance timeout, int32 session timeout, in ms
//	   bytes  subscription under the protocol, bytes assignment
//
// A group whose partitions the coordinator assigns (KIP-848) has a record for each of its parts instead of one for all.
// Their values have version 0 and Kafka's flexible types: compact strings and arrays, a varint of tags at the end of
// every structure.
//
//   - The group has the key `int16 3`, `string group`. Value: `int32 epoch`; tag 0: `int64` hash of the topics that its
//     members read
//   - A member has the key `int16 5`, `string group`, `string member`. Value: instance, rack, client id, host, topics,
//     regular expression, `int32` rebalance timeout, assignor; tag 0: what it says in the classic protocol
//   - The targets have the key `int16 6`, `string group`. Value: `int32` epoch that they are made for
//   - A member's target has the key `int16 7`, `string group`, `string member`. Value: partitions by topic id
//   - A member's progress has the key `int16 8`, `string group`, `string member`. Value: `int32` epoch, `int32` the one
//     before, `int8` 0 settled, 1 gives up, 2 waits; partitions that it has, and those that it has to give up; tag 0 of
//     each topic: since which epochs
//
// A share group (KIP-932) has the same parts under the keys 11, 10, 12, 13 and 14, with what it needs of their values,
// and one record for each partition that it reads:
//
//   - A partition of a share group has the key `int16 1000`, `string group`, 16 bytes topic id, `int32 partition`.
//     Value: below; null: forgotten
//
//	 int16  version = 0
//	 int32  how often somebody else than a leader has changed it
//	 int32  leader epoch of the partition that may change it; older ones are refused
//	 int64  start: the first record that is not done; -1: the group has not begun
//	 array  runs of records after it to which anything happened:
//	   int64 first, int64 last, int8 0 free or 2 done, int16 deliveries, tags
//	 tags   0 (from format level 4): int64 time in ms by which the leader finds a start that is -1
//
// All partitions of a topic get their records at once. One that has none while the group has begun in another was added
// later, and starts at 0. Kafka keeps this in a topic of its own, so that none of its tools reads key 1000 here; they
// pass over keys that they do not know.
//
// Two more keys are Ister's own, from format level 4:
//
//   - A topic that a share group reads has the key `int16 1001`, `string group`, `string topic`. Value: `int16`
//     version 0, tags; null: forgotten
//   - The session of an MQTT client has the key `int16 1002`, `string` hash of the principal and the client id. Value:
//     `int16` version 0, `string` its latest connection, `int64` when it ends in ms, tags; null: ended
//
// A streams group (KIP-1071, from format level 3) has the same parts under the keys 17, 19, 20, 21 and 22, and its
// topology under key 23. The values are Kafka's `StreamsGroup…Value`, version 0: tasks stand in place of partitions, a
// member's progress counts from 1, and tag 1 of the group has the settings that its epoch rests on. The lists of
// warm-up tasks and of regular expressions are empty. Reported task offsets and a request to shut down are not written,
// as in Kafka.
//
// The results of regular expressions are not written (Kafka's key 16): a coordinator finds them from its metadata when
// it takes over, and sees by the hash whether anything changed. The hash is Ister's own (FNV-1a over topic ids and
// numbers of partitions).
//
// Integers are big-endian; a string has an int16 length, bytes an int32 length; compact strings and tags are as in
// Kafka's flexible versions. Batches carry their checksum (docs/formats/segment.md). A reader refuses another version.
