package controlplane

import (
	"maps"
	"sync"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// addressBook holds the raft addresses that other nodes gave when they introduced themselves. The metadata learns of
// a new address by a registration, which needs a controller, and a controller cannot be elected by voters that look for
// each other at their old addresses.
type addressBook struct {
	mu      sync.Mutex // guards entries
	entries map[model.NodeID]addressEntry
}

// addressEntry is where one process of a node listens.
type addressEntry struct {
	address string
	process string
	// epoch is the node's latest registration that was known then. A later one makes the entry obsolete.
	epoch model.NodeEpoch
}

func (b *addressBook) put(node model.NodeID, e addressEntry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.entries == nil {
		b.entries = map[model.NodeID]addressEntry{}
	}
	b.entries[node] = e
}

// forgetDeparted drops the entries of removed nodes.
func (b *addressBook) forgetDeparted(im *metadata.Image) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.entries, func(node model.NodeID, _ addressEntry) bool { return im.Tombstones[node] != nil })
}

// get returns the entry of a node, unless the image has a newer registration.
func (b *addressBook) get(node model.NodeID, im *metadata.Image) (addressEntry, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ok := b.entries[node]
	if n := im.Nodes[node]; n != nil && n.Epoch > e.epoch {
		return addressEntry{}, false
	}
	return e, ok
}

// raftAddress is a node's present address. Raft's configuration keeps the address that a member was added with: to
// change it there races with raft's own replication (v1.8.0, updateLastAppended) and is not needed. Until this process
// has registered, its image may be older than what its identity file remembers.
func (p *Plane) raftAddress(node model.NodeID) (string, bool) {
	im := p.Image()
	if e, ok := p.addresses.get(node, im); ok {
		return e.address, true
	}
	if p.epoch.Load() == 0 {
		for _, f := range p.store.get().OtherNodes {
			if f.Node == node {
				return f.Address, true
			}
		}
	}
	if n := im.Nodes[node]; n != nil && n.Endpoints.Raft != "" {
		return n.Endpoints.Raft, true
	}
	return "", false
}
