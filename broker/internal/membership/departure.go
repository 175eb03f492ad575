package membership

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Departure is how far a node is on its way out.
type Departure struct {
	State metadata.NodeState // "" once removed
	// Emptied: it was removed, and had confirmed to have given up every replica.
	Leaving, Removed, Emptied bool
	Certificate               Certificate
	Operation                 model.OperationID // its unload under way; 0: none
	// Blockers keep it from going on at present.
	Blockers []refusal.Finding
}

// DepartureOf tells how far a decommission is, and what it waits for.
func DepartureOf(e Evidence, id model.NodeID) Departure {
	im, n := e.Image, e.Image.Nodes[id]
	if n == nil {
		gone := im.Tombstones[id]
		return Departure{Removed: gone != nil, Emptied: gone != nil && gone.Emptied}
	}
	c, next, l := CertificateOf(im, id), im.Successor(id), &list{}
	out := Departure{State: n.State, Leaving: !n.Stays() || next != nil, Certificate: c}
	switch unload := im.LiveUnload(id); {
	case !out.Leaving:
	case next != nil && next.State == metadata.NodeActive && !next.Fenced:
		l.decommission(e, []model.NodeID{id}, replaceAdvice(id))
	case next != nil:
		l.block(refusal.NodeNotCaughtUp, refusal.OfNode(next.ID),
			fmt.Sprintf("broker %d, which takes its place, is not active", next.ID),
			fmt.Sprintf("`cluster preflight join %d` says what it waits for", next.ID))
	case unload != nil:
		if out.Operation = unload.ID; unload.State == metadata.OpBlocked {
			l.advise(refusal.Reason(unload.Reason), refusal.OfOperation(unload.ID), unload.Message,
				await(unload.ID, "it goes on by itself as soon as that has changed"))
		}
	case len(e.Stores[id].Blockers(id)) > 0:
		l.store(e, id)
	case c.Empty:
		l.remove(e, id, drainAdvice(im, id))
	case n.Fenced && c.LastCopy > 0:
		// No unload is under way that could say so.
		l.block(refusal.NotEnoughReplicas, refusal.OfNode(id),
			fmt.Sprintf("node %d holds the only in-sync copy of a partition and does not answer", id),
			"start it again; if it is lost for ever, `cluster health` names the topics and what helps")
	case n.State == metadata.NodeDrained:
		if l.decommission(e, []model.NodeID{id}, addAdvice); len(l.findings) > 0 {
			break
		}
		l.block(refusal.NoPlacement, refusal.OfNode(id),
			fmt.Sprintf("node %d holds %d replicas that no other broker can take: they would be on fewer racks, or a disk is full", id, c.Replicas),
			"add a broker, in a rack of its own where there are racks, or free disk space on the others")
	}
	out.Blockers = l.findings
	return out
}
