package controlplane

import (
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/traffic"
)

// forgetDeparted drops what the term knows of removed nodes, which a new controller would not know either. It goes by
// tombstones: a node that the image merely lacks may have joined since.
func (term *controllerTerm) forgetDeparted(im *metadata.Image) {
	term.mu.Lock()
	defer term.mu.Unlock()
	for node := range term.contacts {
		if im.Tombstones[node] == nil {
			continue
		}
		delete(term.contacts, node)
		delete(term.batches, membership.OnboardingKey(node))
		delete(term.batches, membership.ScaleInKey(node))
		term.meters.forget(node)
	}
}

// forget queues behind the node's last reports, and does not wait for the ledger's readers.
func (m *meters) forget(node model.NodeID) {
	m.queueMu.Lock()
	defer m.queueMu.Unlock()
	m.queue = append(m.queue, func(ledger *traffic.Ledger) { ledger.Forget(node) })
}
