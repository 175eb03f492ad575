// Package record reads and writes Kafka v2 record batches in place.
//
// A batch is the unit that producers send, logs store and consumers fetch. The
// system re-encodes one only where its topic asks for that (Rules, Filter): it looks at the 61-byte header, checks the CRC32C,
// and stamps the two fields that lie outside the checksum (base offset and leader
// epoch). Everything here works on a byte slice that the caller owns.
//
// Invariants:
//   - no input makes a function panic, and nothing reads beyond the slice;
//   - a batch that Check accepts has magic 2, a length that fits the slice, and a
//     CRC32C that matches;
//   - decompression is bounded by a limit that the caller states.
//
// Non-goals: magic 0 and 1 (refused as UNSUPPORTED_FORMAT).
//
// Files:
//
//	header.go    Header, Parse, Check, Next, Stamp
//	produce.go   CheckProduce: what a leader asks of a client's batch; Checked: the answer
//	restored.go  which batches of a backup may come back
//	rules.go     Rules: what a topic's settings ask of batches
//	filter.go    Filter and NewGap: what compaction leaves of a batch
//	rebase.go    Rebase: a batch that begins at a later offset
//	decode.go    Decode: the records inside, for tools and tests
//	each.go      Each: the keys and values of a batch, without keeping any
//	walk.go      Walk and View: the records inside, one at a time and in place
//	fields.go    Fields: the parts of a key or a value that coordinators keep
//	since.go     FirstSince: a record by its time, without keeping any
//	compress.go  codecs, bounded
//	build.go     Build: batches for internal topics, tests, the simulator and tools
//	marker.go    Marker: how a transaction ended in a partition
//
// Source: Apache Kafka message format v2 (KIP-98), KIP-110 (zstd).
package record
