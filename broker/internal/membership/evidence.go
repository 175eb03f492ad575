package membership

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

const (
	// clockSkewMax is how far a node's clock may be from the controller's: retention by time and the
	// timestamps of records depend on it.
	clockSkewMax = 3 * time.Second
)

// Evidence is what the controller knows when it judges a change. A node that has not been heard of has
// no entry in Nodes. What is absent, or older than the question, is unknown, and unknown blocks.
type Evidence struct {
	placement.World
	Quorum QuorumView
	Nodes  map[model.NodeID]NodeReport
	// ReachedFrom lists, for a node whose gates are judged, the voters that were asked whether they reach
	// it, with their answers. A voter that did not answer has no entry.
	ReachedFrom map[model.NodeID]bool
	// Clients are those of the node whose removal is judged; nil: not known.
	Clients *Clients
	// Stores has the checks of the remote store for nodes that are to give up their replicas.
	Stores map[model.NodeID]*StoreCheck
	// Saturated has the live nodes that report saturation, ascending.
	Saturated []model.NodeID
	// Loads has what the live nodes report of their clients and their capacity.
	Loads map[model.NodeID]bandwidth.Load
	// Figures has their client loads.
	Figures map[model.NodeID]clientload.Figure
}

// Standing is the evidence for changes that are no preflight.
func Standing(im *metadata.Image, q QuorumView) Evidence {
	return Evidence{World: placement.World{Image: im}, Quorum: q}
}

// NodeReport is what a node last said of itself.
type NodeReport struct {
	Age time.Duration // since it was said
	// Answered: it was said after the question was asked, and so of the present.
	Answered bool
	Revision model.Revision
	// Storage: the data plane could tell. Disk, Full and Replicas mean nothing without it.
	Storage  bool
	Disk     placement.Disk
	Full     bool // it refuses records for want of room
	Replicas int  // on its disk, whatever the metadata says
	// IsDamaged: it has lost files that its next start needs.
	IsDamaged bool
	// ClockAhead is how far its clock is ahead of the controller's; nil: it did not say.
	ClockAhead *time.Duration
}

// Complete reports whether every node that is alive for the metadata has said lately that it knows the
// latest placement.
func (e Evidence) Complete() bool {
	for _, n := range e.Image.Nodes {
		if r, heard := e.heard(n.ID); !n.Fenced && (!heard || r.Revision < e.Image.PlacementRevision || !r.Storage) {
			return false
		}
	}
	return true
}

// heard is a node's latest word, and whether it is of the present.
func (e Evidence) heard(node model.NodeID) (NodeReport, bool) {
	r := e.Nodes[node]
	return r, r.Answered
}

// silence says since when a node has said nothing.
func (e Evidence) silence(node model.NodeID) string {
	if r, ok := e.Nodes[node]; ok {
		return fmt.Sprintf("node %d has said nothing for %s", node, r.Age.Round(100*time.Millisecond))
	}
	return fmt.Sprintf("node %d has said nothing to this controller yet", node)
}

// others blocks on nodes that stay whose state is not known, is old, or is behind the placement that the
// change was judged by.
func (l *list) others(e Evidence, leaving ...model.NodeID) {
	for _, n := range e.Image.SortedNodes() {
		if model.HasNode(leaving, n.ID) || n.State == metadata.NodeJoining || n.State == metadata.NodeLeaving {
			continue
		}
		r, ok := e.heard(n.ID)
		switch {
		case n.Fenced:
			l.block(refusal.NodeUnreachable, refusal.OfNode(n.ID), fmt.Sprintf("node %d is not alive", n.ID),
				fmt.Sprintf("bring it back, or replace it and run `cluster decommission %d`", n.ID))
		case !ok:
			l.block(refusal.UnknownHealth, refusal.OfNode(n.ID), e.silence(n.ID), "wait for it, or look whether its process is frozen")
		case r.Revision < e.Image.PlacementRevision:
			l.block(refusal.NodeNotCaughtUp, refusal.OfNode(n.ID),
				fmt.Sprintf("node %d knows the metadata up to revision %d, and the placement changed at %d", n.ID, r.Revision, e.Image.PlacementRevision), "wait until it has caught up")
		case !r.Storage:
			l.block(refusal.UnknownHealth, refusal.OfNode(n.ID), fmt.Sprintf("node %d cannot tell the state of its storage yet", n.ID), "wait until it is ready")
		}
	}
}

// clocks reports nodes whose clock is far from the controller's.
func (l *list) clocks(e Evidence, s refusal.Severity) {
	for _, n := range e.Image.SortedNodes() {
		if r, ok := e.heard(n.ID); ok && r.ClockAhead != nil && r.ClockAhead.Abs() > clockSkewMax {
			l.findings.Add(s, refusal.ClockSkew, refusal.OfNode(n.ID), clockWords(n.ID, *r.ClockAhead), "set its clock, best with NTP")
		}
	}
}

func clockWords(node model.NodeID, ahead time.Duration) string {
	way := "ahead of"
	if ahead < 0 {
		way = "behind"
	}
	return fmt.Sprintf("the clock of node %d is %s %s the controller's", node, ahead.Abs().Round(100*time.Millisecond), way)
}

// replication reports partitions without a leader, and those with a copy out of sync. Copies on nodes
// that leave are not missed.
func (l *list) replication(e Evidence, s refusal.Severity, leaving ...model.NodeID) {
	offline := func(p *metadata.Partition) bool { return p.Leader == model.NoNode }
	behind := func(p *metadata.Partition) bool {
		for _, id := range placement.OutOfSync(p) {
			if !model.HasNode(leaving, id) {
				return p.Leader != model.NoNode
			}
		}
		return false
	}
	l.some(e.Image, s, offline, refusal.PartitionsOffline, "without a leader", "start the brokers that hold them; `cluster health` names them")
	l.some(e.Image, s, behind, refusal.NotInSync, "with a copy that is not in sync", "wait until the copies have caught up; `cluster health` names them")
}

// some adds one finding for all partitions that are meant, when there are any.
func (l *list) some(im *metadata.Image, s refusal.Severity, meant func(*metadata.Partition) bool, code refusal.Reason, what, remedy string) {
	var f refusal.Finding
	name(&f, im, meant)
	if f.Count > 0 {
		f.Code, f.Severity, f.Object, f.Remedy = code, s, "cluster", remedy
		f.Message = fmt.Sprintf("the cluster has %s %s", plural.Count(f.Count, "partition"), what)
		l.findings = append(l.findings, f)
	}
}
