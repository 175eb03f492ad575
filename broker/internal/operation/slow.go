package operation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// writesShare is the part of a slow node's intake that live writes may fill. The rest is for catching up.
const writesShare = 0.7

// SlowNodes are the nodes that Lags has found too slow for their moves.
type SlowNodes map[model.NodeID]slowNode

type slowNode struct {
	at    time.Time
	epoch model.NodeEpoch
	// takes is what it took in, and asked what it would have to after all moves, in bytes per second.
	takes, asked float64
	// excess are the moves that did not fit. A move that is planned later has its chance.
	excess   map[attempt]bool
	isLosing bool // it has gained nothing since
}

type attempt struct {
	operation model.OperationID
	partition model.Partition
	number    int
}

// newSlowNode keeps the moves whose writes fit into what the node has taken in, or into its capacity if that is more.
func newSlowNode(w placement.World, n *metadata.Node, in *intake, capacity int64, now time.Time) slowNode {
	s := slowNode{at: now, epoch: n.Epoch, excess: map[attempt]bool{}, isLosing: in.gainsNothing()}
	for _, p := range w.Image.SortedPartitions() {
		if !model.HasNode(p.Replicas, n.ID) {
			continue
		}
		if w.Unmeasured[p.ID] && p.Leader != model.NoNode {
			return slowNode{}
		}
		written := float64(w.Traffic[p.ID].Written)
		isInSync := model.HasNode(p.ISR, n.ID)
		if isInSync {
			s.takes += written
		} else if in.partitions[p.ID] && in.written > 0 {
			s.takes += written * in.copied / in.written
		}
		if isInSync || !model.HasNode(p.Adding, n.ID) {
			s.asked += written
		}
	}
	s.takes = max(s.takes, float64(capacity))
	room := max(0, writesShare*s.takes-s.asked)
	for _, a := range movesTo(w.Image, n.ID) {
		written := float64(w.Traffic[a.partition].Written)
		s.asked += written
		if written <= room {
			room -= written
		} else {
			s.excess[a] = true
		}
	}
	return s
}

// movesTo lists the moves that have yet to bring a replica in sync on a node, first those that have begun.
func movesTo(im *metadata.Image, node model.NodeID) []attempt {
	var begun, planned []attempt
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.Unfinished() {
			switch p := im.Partition(m.Partition); {
			case p == nil || !model.HasNode(arriving(m), node) || model.HasNode(p.ISR, node):
			case m.State == metadata.MoveAdding:
				begun = append(begun, attempt{o.ID, p.ID, m.Attempts})
			case m.State == metadata.MovePlanned:
				planned = append(planned, attempt{o.ID, p.ID, m.Attempts})
			}
		}
	}
	return append(begun, planned...)
}

// judgedAt is the time of the latest verdict.
func (slow SlowNodes) judgedAt() (latest time.Time) {
	for _, s := range slow {
		if s.at.After(latest) {
			latest = s.at
		}
	}
	return latest
}

// Spare gives a world whose plans put no further replica on the slow nodes.
func (slow SlowNodes) Spare(w placement.World) placement.World {
	if len(slow) > 0 {
		w.Foreign.Closed = map[model.NodeID]bool{}
	}
	for id := range slow {
		w.Foreign.Closed[id] = true
	}
	return w
}

// Findings name the slow nodes.
func (slow SlowNodes) Findings() (found refusal.Findings) {
	for _, id := range slices.Sorted(maps.Keys(slow)) {
		s := slow[id]
		severity := refusal.SeverityInfo
		if s.isLosing {
			severity = refusal.SeverityWarning
		}
		message := fmt.Sprintf("broker %d took in %.1f MB/s, and its planned replicas get %.1f MB/s of writes: "+
			"for an hour, or until it restarts, plans give it no replica that can be elsewhere",
			id, s.takes/1e6, s.asked/1e6)
		found.Advise(severity, "BROKER_SLOW", refusal.OfNode(id), message,
			advice.Say("check the disk, the network and the processors of that broker"))
	}
	return found
}

// plan spares the slow nodes as far as the request allows: a replica on a slow node is better than none.
func (r Request) plan(w placement.World) (placement.Plan, error) {
	if r.Kind == metadata.OpRebalance {
		return r.planOn(w)
	}
	if len(w.Foreign.Closed) > 0 && choosesHomes(r.Kind) {
		plan, err := r.planOn(w)
		copies := slices.ContainsFunc(plan.Moves, (*metadata.Move).ReplicasChange)
		if err == nil && copies && !plan.Has(placement.SeverityError) {
			return plan, nil
		}
	}
	w.Foreign.Closed = nil
	return r.planOn(w)
}

// choosesHomes reports the kinds that plan a failed move again, on any node.
func choosesHomes(k metadata.OperationKind) bool {
	return k == metadata.OpUnload || k == metadata.OpHeal
}

// outpaced is the step of a move that asks too much of a slow node. It reports false for a move that goes on as usual.
func (v *mover) outpaced(m *metadata.Move, p *metadata.Partition) (step, bool) {
	for _, id := range m.To {
		s := v.obs.Slow[id]
		switch {
		case !s.excess[attempt{v.op.ID, p.ID, m.Attempts}] || model.HasNode(p.ISR, id):
		case v.op.Kind == metadata.OpRebalance:
			return v.goBack(m, p, metadata.MoveCancelled, refusal.Overloaded), true
		case choosesHomes(v.op.Kind) && m.Attempts == 0 && v.hasOtherHome(m, id):
			return v.goBack(m, p, metadata.MoveFailed, refusal.Overloaded), true
		case m.State == metadata.MoveAdding && s.isLosing: // It goes on copying, and ends when producers write less.
			return waiting(refusal.Overloaded, "%s: node %d is to take it, and copies less than producers write",
				v.image.PartitionName(p.ID), id), true
		}
	}
	return step{}, false
}

// hasOtherHome reports a node that can stand in for a slow target, on as many racks. Disks are left to the planner.
func (v *mover) hasOtherHome(m *metadata.Move, target model.NodeID) bool {
	nodes := v.image.Nodes
	return xslices.Any(maps.Values(nodes), func(n *metadata.Node) bool {
		_, isSlow := v.obs.Slow[n.ID]
		isInRack := func(id model.NodeID) bool { return nodes[id] != nil && nodes[id].Rack == n.Rack }
		keepsRacks := isInRack(target) || !slices.ContainsFunc(m.To, isInRack)
		return v.image.CanPlace(n.ID) && !isSlow && !model.HasNode(m.To, n.ID) && keepsRacks
	})
}

// wasOutpaced reports a move that was taken back, since its target was too slow.
func wasOutpaced(m *metadata.Move) bool { return m.Reason == string(refusal.Overloaded) }
