package membership

import (
	"fmt"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// NodeHasClients is the code of the warning that names the clients of a node that could be removed.
const NodeHasClients refusal.Reason = "NODE_HAS_CLIENTS"

const (
	// ClientsListedMax bounds the connections that a node describes.
	ClientsListedMax = 20
	// clientsNamedMax bounds the clients that the warning names.
	clientsNamedMax = 3
)

// Client is one open connection of a client.
type Client struct {
	Address  string `json:"address"`
	Listener string `json:"listener"`
	// ID is the client id of its latest request, as text.Encode gives it, and Principal is who it authenticated as.
	// Both are "" before the first request, and on ports that do not speak Kafka's protocol.
	ID        string        `json:"id,omitempty"`
	Principal string        `json:"principal,omitempty"`
	Idle      time.Duration `json:"idle"` // since its latest request
}

// Clients are the open connections of one node.
type Clients struct {
	Count int `json:"count"`
	// Listed are at most ClientsListedMax of them, the least idle first.
	Listed []Client `json:"listed,omitempty"`
}

// ShedsClients reports whether a node is drained and has nothing left to serve. Metadata responses then leave it out,
// and it closes the connections of Kafka clients. A drained node that still holds replicas may have to lead again, and
// clients need at least one broker, so the node stays listed in both of those cases.
func ShedsClients(im *metadata.Image, node model.NodeID) bool {
	if n := im.Nodes[node]; n == nil || !isVacated(im, n) {
		return false
	}
	for _, other := range im.Nodes {
		if !other.Fenced && !isVacated(im, other) {
			return true
		}
	}
	return false
}

func isVacated(im *metadata.Image, n *metadata.Node) bool {
	isGoing := n.State == metadata.NodeDraining || n.State == metadata.NodeDrained || n.State == metadata.NodeLeaving
	return isGoing && im.NodeLoad(n.ID).Replicas == 0
}

// Warning names the clients that a removal of the node would cut off. It is empty if no clients are known. Clients
// never block a removal, since a client that has the node as its bootstrap address would keep reconnecting.
func (c *Clients) Warning(node model.NodeID) refusal.Findings {
	var out refusal.Findings
	if c == nil || c.Count == 0 {
		return out
	}
	var names []string
	for _, one := range c.Listed[:min(len(c.Listed), clientsNamedMax)] {
		if one.ID == "" {
			names = append(names, one.Address)
		} else {
			names = append(names, fmt.Sprintf("%q at %s", text.Decode(one.ID), one.Address))
		}
	}
	message := fmt.Sprintf("node %d still has %s: %s", node, plural.Count(c.Count, "client connection"),
		strings.Join(names, ", "))
	if more := c.Count - len(names); more > 0 {
		message += fmt.Sprintf(" and %d more", more)
	}
	out.Add(refusal.SeverityWarning, NodeHasClients, refusal.OfNode(node), message,
		"they lose no record by its removal, but need the address of another broker to connect again").Count = c.Count
	return out
}
