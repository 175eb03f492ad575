package controlplane

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const (
	methodClients = "clients"
	// clientsTimeout bounds the question. It leaves room for the wait of a node that sheds its clients.
	clientsTimeout = 800 * time.Millisecond
)

// clientsQuestion asks a node for its clients, once it knows the metadata up to Revision.
type clientsQuestion struct {
	Revision model.Revision `json:"revision"`
}

// SetClients gives the function that lists this node's clients, after it has waited for those that are being shed.
// Until then they are unknown.
func (p *Plane) SetClients(list func(context.Context) membership.Clients) { p.clients.Store(&list) }

func (p *Plane) handleClients(ctx context.Context, _ peer.Identity, q clientsQuestion) (any, error) {
	return p.ownClients(ctx, q)
}

func (p *Plane) ownClients(ctx context.Context, q clientsQuestion) (membership.Clients, error) {
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()
	list := p.clients.Load()
	if list == nil || !p.until(ctx, func(im *metadata.Image) bool { return im.Revision >= q.Revision }) {
		return membership.Clients{}, refusal.New(refusal.NodeNotReady, "clients", "the node is not ready", "ask again")
	}
	return (*list)(ctx), nil
}

// clientsOf asks a node for its clients. Nil is unknown: the node is down, slow or of an older release.
func (term *controllerTerm) clientsOf(ctx context.Context, node model.NodeID) *membership.Clients {
	p, im := term.plane, term.plane.Image()
	to, isKnown := p.target(node)
	if !isKnown || !im.Unfenced(node) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()
	var out membership.Clients
	var err error
	if q := (clientsQuestion{im.Revision}); node == term.self {
		out, err = p.ownClients(ctx, q)
	} else {
		err = p.peer.Call(ctx, to, methodClients, q, &out)
	}
	if err != nil {
		p.log.Debug("node did not name its clients", "node", node, "reason", err)
		return nil
	}
	return &out
}

// awaitClients gives the clients of a node that is about to be removed their time to leave, and logs those that stay.
func (term *controllerTerm) awaitClients(ctx context.Context, node model.NodeID) {
	for _, f := range term.clientsOf(ctx, node).Warning(node) {
		term.plane.log.Warn("node is removed while clients are connected", "node", node, "reason", f.Message)
	}
}
