package membership

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/room"
)

// A node passes gates before it becomes active for the first time, and before it gets a vote. Each gate
// asks one question and shows the evidence that answers it.

// Verdict is the answer of a gate.
type Verdict string

// The verdicts. Unknown keeps a node out as Failed does.
const (
	Passed  Verdict = "passed"
	Failed  Verdict = "failed"
	Unknown Verdict = "unknown"
)

// Gate is one question about a node with its answer.
type Gate struct {
	Name    string         `json:"name"`
	Value   string         `json:"value"` // what was found, in a few words
	Age     time.Duration  `json:"age"`   // of what was found
	Verdict Verdict        `json:"verdict"`
	Code    refusal.Reason `json:"code,omitempty"`   // unless passed
	Remedy  string         `json:"remedy,omitempty"` // unless passed
}

// Gates judges whether a member may become active or get a vote.
func Gates(e Evidence, node model.NodeID) []Gate {
	n := e.Image.Nodes[node]
	if n == nil {
		return nil
	}
	r, heard := e.heard(node)
	g := &gates{age: r.Age, heard: heard, silence: e.silence(node)}

	g.ask("answers the controller", refusal.NodeUnreachable, "check that it runs, and the network between", func() (string, bool) {
		return fmt.Sprintf("heard %s ago", r.Age.Round(time.Millisecond)), n.Epoch != 0
	})
	g.majority(e, node)
	g.ask("same cluster", refusal.WrongCluster, "check the address, or "+refusal.JoinAnew, func() (string, bool) {
		return string(e.Image.Cluster), n.Epoch != 0 // only a node of this cluster can have registered
	})
	g.ask("metadata caught up", refusal.NodeNotCaughtUp, "wait until it has caught up", func() (string, bool) {
		return fmt.Sprintf("revision %d, the placement is of %d", r.Revision, e.Image.PlacementRevision), r.Revision >= e.Image.PlacementRevision
	})
	g.storage(r)
	if g.heard && r.ClockAhead == nil {
		g.unknown("clock", "the node does not tell its time", refusal.ClockSkew, "run a build of this version on it")
	} else {
		g.ask("clock", refusal.ClockSkew, "set its clock, best with NTP", func() (string, bool) {
			return fmt.Sprintf("%s from the controller's", r.ClockAhead.Abs().Round(time.Millisecond)), r.ClockAhead.Abs() <= clockSkewMax
		})
	}
	g.fact("version and format level", refusal.LevelUnreadable, "run a newer build on it", levelWords(e.Image, n), n.Levels.Read(e.Image.Level))
	address, unique := ownAddress(e.Image, n)
	g.fact("address unique", refusal.EndpointInUse, "give it its own advertised addresses", address, unique)
	return g.list
}

// gates collects answers. Without a recent word of the node, questions to it have none.
type gates struct {
	list    []Gate
	heard   bool
	age     time.Duration
	silence string
}

// ask judges what the node itself said.
func (g *gates) ask(name string, code refusal.Reason, remedy string, judge func() (value string, good bool)) {
	if !g.heard {
		g.unknown(name, g.silence, refusal.UnknownHealth, "check that it runs and can reach the controller, and repeat")
		return
	}
	value, good := judge()
	g.add(Gate{Name: name, Value: value, Age: g.age, Code: code, Remedy: remedy}, good)
}

// fact judges what the controller knows by itself.
func (g *gates) fact(name string, code refusal.Reason, remedy, value string, good bool) {
	g.add(Gate{Name: name, Value: value, Code: code, Remedy: remedy}, good)
}

func (g *gates) add(one Gate, good bool) {
	one.Verdict = Failed
	if good {
		one.Verdict, one.Code, one.Remedy = Passed, "", ""
	}
	g.list = append(g.list, one)
}

func (g *gates) unknown(name, value string, code refusal.Reason, remedy string) {
	g.list = append(g.list, Gate{Name: name, Value: value, Age: g.age, Verdict: Unknown, Code: code, Remedy: remedy})
}

// majority asks whether more than half of the voters reach the node. The controller is one of them.
func (g *gates) majority(e Evidence, node model.NodeID) {
	const name, remedy = "reached by a majority", "check its advertised --raft-addr, and the network between it and the voters"
	voters, yes, no := 0, 0, 0
	for _, m := range e.Quorum.Voters {
		reaches, answered := e.ReachedFrom[m.Node]
		voters++
		switch {
		case m.Node == node || reaches:
			yes++
		case answered:
			no++
		}
	}
	value := fmt.Sprintf("%d of %d voters reach it, %d do not", yes, voters, no)
	switch {
	case 2*yes > voters:
		g.fact(name, "", "", value, true)
	case 2*no >= voters && voters > 0:
		g.fact(name, refusal.NodeUnreachable, remedy, value, false)
	default:
		g.unknown(name, value, refusal.UnknownHealth, "bring back the voters that do not answer, and repeat")
	}
}

func (g *gates) storage(r NodeReport) {
	const name = "storage"
	switch {
	case g.heard && !r.Storage:
		g.unknown(name, "the node cannot tell yet", refusal.UnknownHealth, "wait until it is ready")
	case g.heard && (!r.Disk.Known || r.Disk.TotalBytes <= 0):
		g.unknown(name, "the size of its disk is not known", refusal.UnknownHealth, "check its data directory")
	default:
		g.ask(name, refusal.DiskFull, "free or add disk space", func() (string, bool) {
			percent := (1 - r.Disk.Room().Fill()).Percent()
			return fmt.Sprintf("writable: %t, %.0f %% free", !r.Full, percent), !r.Full && !r.Disk.Reaches(room.Full)
		})
	}
}

func levelWords(im *metadata.Image, n *metadata.Node) string {
	version := cmp.Or(n.Version, "unknown")
	return fmt.Sprintf("version %s reads level %s, the cluster writes %d", version, n.Levels, im.Level)
}

// ownAddress reports whether no other node advertises an address of this one.
func ownAddress(im *metadata.Image, n *metadata.Node) (string, bool) {
	if n.Endpoints.Raft == "" {
		return "another node has its addresses", false
	}
	for _, other := range im.SortedNodes() {
		a, b := n.Endpoints, other.Endpoints
		if other.ID != n.ID && (a.Kafka == b.Kafka || a.Admin == b.Admin || a.Raft == b.Raft) {
			return fmt.Sprintf("node %d has an address of it", other.ID), false
		}
	}
	return n.Endpoints.Raft, true
}

// Shut lists the gates that keep a node out as blockers.
func Shut(node model.NodeID, all []Gate) []refusal.Finding {
	l := &list{}
	for _, g := range all {
		if g.Verdict != Passed {
			l.block(g.Code, refusal.OfNode(node), fmt.Sprintf("node %d does not pass the gate %q (%s): %s", node, g.Name, g.Verdict, g.Value), g.Remedy)
		}
	}
	return l.findings
}
