// Package tier keeps the older records of partitions in a remote store, and reads them there.
//
// The store has chunks of batches, and manifests that list them. Neither counts before the controller has committed
// a metadata.Head that names the manifest, so what a deposed leader uploads is never read.
//
// Invariants:
//   - No object is written twice: each name ends in random bytes.
//   - The chunks of a manifest have no gap, and all were confirmed before it was written.
//   - Each object has the generation that it was written for in its name. If a head of that generation or a later
//     one does not list it, no head ever will. That alone allows a sweep to delete it, whatever the time.
//   - Every byte that is read is compared with a checksum. What is missing or damaged is an error, never a gap.
//   - Read never waits: its caller is woken when what it lacks is in the cache.
//
// # Format (level 3)
//
//	owner/CLUSTER/TOKEN                               empty; see owner.go
//	topics/TOPIC-ERA/PARTITION/c/GENERATION-EPOCH-X   a chunk
//	topics/TOPIC-ERA/PARTITION/p/GENERATION-EPOCH-X   a page
//	topics/TOPIC-ERA/PARTITION/m/GENERATION-EPOCH-X   a manifest
//
// A chunk is Kafka v2 batches as the log has them, and then a footer, little endian:
//
//	magic "ISTC" | blocks u32 | aborted transactions u32
//	blocks × (end offset u64 | position u64 | size u32 | CRC32C u32 | largest timestamp u64)
//	aborted × (producer u64 | first offset u64 | offset of the marker u64)
//	size of the footer u32
//
// A block is whole batches, and the unit of a read. The transactions are all aborted ones with records in the chunk,
// also where the marker is in a later one.
//
// A manifest or page is magic "ISTM" | JSON of the type manifest | CRC32C of both, u32. A manifest lists pages and then
// the newest chunks; a page lists chunks only.
//
// Files:
//
//	store.go     Store: requests, their deadlines and outcomes
//	owner.go     whose store it is
//	chunk.go     the bytes of a chunk
//	manifest.go  the list of a partition's chunks
//	cache.go     what was read lately, in bounded memory
//	read.go      records, look-ups by time, ages
//	upload.go    from a log to the next manifest
//	expire.go    what retention drops
//	sweep.go     deleting what no head lists, and finding a manifest that a head has lost
//	check.go     whether the store has what a head says
//	plant_*.go   bugs for the simulator to catch, each behind its build tag
package tier
