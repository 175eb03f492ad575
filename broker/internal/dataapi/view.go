package dataapi

import (
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// View is the cluster as one node sees it at one moment.
type View struct {
	// Image is never nil; metadata.Empty() before the first revision.
	Image *metadata.Image
	// Self is the node that serves the listener.
	Self model.NodeID
	// Listener is the name of the listener that the client came by; "": the first one, which has none. Clients are given
	// the addresses that nodes have for it.
	Listener string
	// Controller is the active controller, model.NoNode when not known.
	Controller model.NodeID
	// Replaying: the node has just started and does not know the present metadata
	// yet. What is missing in the image may exist, and no client must be told that it
	// does not.
	Replaying bool
	// Stale reports that the node has no lease from the controller, so the image may be out of date.
	Stale bool
	// Gone are fenced nodes that this one has found dead by itself, while it is stale.
	Gone []model.NodeID
}

// HasNoController reports a node that may be cut off while the others go on. A topic or a user that its image lacks may
// exist.
func (v View) HasNoController() bool { return v.Stale && v.Controller == model.NoNode }
