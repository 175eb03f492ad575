// Package remote manages a node's use of the remote store, apart from the work of single replicas. It opens the store
// and proves that it is the cluster's. On the controller it also writes the catalog and the heartbeat, advances the
// store's clock, and restores topics from a store.
//
// Invariants:
//
//   - Manager.Reached returns only a store whose marker has the token in the newest metadata.
//   - Only a controller with a lease writes the catalog, and it reads the image after it has listed the store.
//   - Objects that the metadata does not know are reported. Only the command of a person purges them.
//
// It knows no replica and no log. Package dataplane uploads, reads and deletes records, by the rules of package
// tiering.
//
// Files:
//
//	doc.go      this page
//	manager.go  Config, Host, Manager
//	reach.go    opening and probing the store
//	move.go     whether a location is the cluster's store, a copy, or where it has moved
//	catalog.go  what the controller writes into the store for other clusters, and the store's clock
//	audit.go    comparing the whole store with the metadata, for health and verify
//	orphans.go  objects of which neither the metadata nor the catalog knows
//	restore.go  restoring topics from a store, taking it over, replacing it
//	delete.go   all that this package deletes
package remote
