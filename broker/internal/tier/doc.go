// Package tier keeps the older records of partitions in a remote store, and reads them back.
//
// The store has chunks of batches, and manifests that list them. Neither takes effect before the controller has
// committed a metadata.Head that names the manifest, so what a deposed leader uploads is never read.
//
// Invariants:
//   - An object's name is never reused for different bytes: it ends in random bytes or in a hash. Only a repair writes
//     an object twice.
//   - The chunks of a manifest have no gap, and all were confirmed before it was written.
//   - Each object's name has the generation of the head for which it was written. If a head of that or a later
//     generation does not list the object, no head ever will. This rule alone lets a sweep delete the object; no clock
//     is involved.
//   - Every byte that is read is compared with a checksum. Missing or damaged data is an error, never a gap.
//   - Code that deletes listed objects checks, after the listing, that the store is still this cluster's and that this
//     node is still responsible.
//   - Read never waits: its caller is woken when the missing data is in the cache.
//
// Package tiering decides what is uploaded and deleted. The objects and their bytes are described in
// docs/formats/remote-store.md.
//
// Files:
//
//	store.go     Store: requests, their deadlines and outcomes
//	trouble.go   requests that fail for some objects only
//	owner.go     whose store it is
//	takeover.go  heartbeats, and the store of a cluster that is gone
//	catalog.go   descriptions of topics, by which another cluster restores them
//	chunk.go     the bytes of a chunk
//	manifest.go  the list of a partition's chunks
//	cache.go     what was read lately, in bounded memory
//	window.go    how much is loaded at a time
//	epochs.go    the leader epoch history
//	read.go      records, look-ups by time, ages
//	upload.go    from a log to the next manifest
//	pace.go      sending a chunk piece by piece
//	expire.go    what retention drops
//	sweep.go     every request that deletes
//	newest.go    finding a manifest that a head has lost
//	salvage.go   a manifest that the store has lost, from the chunks
//	check.go     whether the store has what a head says
//	repair.go    writing again what the store has lost
//	plant_*.go   bugs for the simulator to catch, each behind its build tag
package tier
