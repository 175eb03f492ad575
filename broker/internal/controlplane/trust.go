package controlplane

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// checkSender refuses a command that only the controller makes, and one in which a node speaks for another node.
// All other commands pass, because every node sends them on behalf of its clients.
func checkSender(from model.NodeID, cmd metadata.Command) error {
	if metadata.Has(cmd, metadata.ControllerOnly) {
		return refusal.New(refusal.NotAuthorized, from.String(),
			fmt.Sprintf("node %v sent %T, which only the controller proposes", from, cmd), adviceForged)
	}
	switch c := cmd.(type) {
	case *metadata.RegisterNode:
		return checkOwn(from, c.ID)
	case *metadata.ReportKey:
		return checkOwn(from, c.ID)
	case *metadata.ReportLevels:
		return checkOwn(from, c.ID)
	case *metadata.AlterISR:
		return checkOwn(from, c.Leader)
	case *metadata.RaiseLogStarts:
		return checkOwn(from, c.Leader)
	case *metadata.ReportCopies:
		return checkOwn(from, c.Node)
	case *metadata.ReplicaRetired:
		return checkOwn(from, c.Node)
	}
	return nil
}

const adviceForged = "no broker sends this: find out what runs on that node"

// checkOwn refuses a request that a node makes in the name of another one.
func checkOwn(from, named model.NodeID) error {
	if from == named {
		return nil
	}
	return refusal.New(refusal.NotAuthorized, from.String(),
		fmt.Sprintf("node %v sent a request in the name of node %v", from, named), adviceForged)
}

// believes reports whether the word of a node of this cluster counts. A removed node still has its certificate, and
// may still listen at a seed address. An unknown node is believed: it may have joined while this one was away.
func (i identity) believes(node model.NodeID) bool {
	return node != model.NoNode && !slices.Contains(i.Removed, node)
}

// removedWith returns the removed nodes together with those of an image, sorted. None is forgotten, because a node
// that starts passes through old images.
func (i identity) removedWith(im *metadata.Image) []model.NodeID {
	all := slices.AppendSeq(slices.Clone(i.Removed), maps.Keys(im.Tombstones))
	slices.Sort(all)
	return slices.Compact(all)
}
