package membership

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// NewNode is the node as it would be admitted.
func (info NodeInfo) NewNode() metadata.NewNode {
	node := metadata.NewNode{ID: info.Node, Incarnation: info.Incarnation, Endpoints: info.Endpoints, Rack: info.Rack, Version: info.Version, Levels: info.Levels, Key: info.Key, Replaces: info.Replaces}
	node.ID = cmp.Or(node.ID, info.Wanted)
	return node
}

// judgeCandidate refuses a node of another cluster, a removed node, and a copy of a member.
func judgeCandidate(im *metadata.Image, info NodeInfo) error {
	cluster := im.Cluster
	switch {
	case info.State == StateRemoved:
		return refusal.New(refusal.NodeRemoved, info.Node, fmt.Sprintf("the node was node %v of cluster %s and was removed", info.Node, info.Cluster),
			refusal.JoinAnew)
	case info.Cluster != "" && info.Cluster != cluster:
		return refusal.New(refusal.NodeInOtherCluster, info.Endpoints.Admin, fmt.Sprintf("the node is in cluster %s, this is %s", info.Cluster, cluster),
			"check the address; a broker that is to join is started with a new, empty data directory and --join")
	}
	for _, n := range im.SortedNodes() {
		// A real node that is admitted a second time is fresh only for a moment, and is at its own address. A fresh
		// node at another address is a copy.
		if info.State == StateFresh && n.Incarnation == info.Incarnation && n.Endpoints.Raft != info.Endpoints.Raft {
			return refusal.New(refusal.NodeExists, info.Endpoints.Admin,
				fmt.Sprintf("the node's data directory is a copy of that of node %v, from before that joined", n.ID),
				"start it with an empty data directory and --join")
		}
	}
	return nil
}

// replace judges the decommission of old in the cluster as it will be once the candidate is active. So a replacement
// that could not be finished is refused before anything is added.
func (l *list) replace(e Evidence, old model.NodeID, candidate NodeInfo) error {
	if err := judgeCandidate(e.Image, candidate); err != nil {
		return err
	}
	added, err := metadata.Decide(e.Image, &metadata.AddNode{Node: candidate.NewNode()}, metadata.Env{})
	if err != nil {
		return err
	}
	id := added.Result.(*metadata.NodeResult).ID
	e.Image = suppose(e.Image, added.Records...)
	steps := []metadata.Command{&metadata.ReplaceNode{Old: old, New: id}, &metadata.Serve{Nodes: []model.NodeID{id}}}
	for _, step := range steps {
		if _, err := metadata.Decide(e.Image, step, metadata.Env{}); err != nil {
			return err
		}
	}
	if n := e.Image.Nodes[old]; n == nil || !n.Stays() {
		return nil // Its decommission has begun, and one more broker can only help it.
	}
	active := *e.Image.Nodes[id]
	active.State, active.Fenced = metadata.NodeActive, false
	e.Image = suppose(e.Image, &metadata.NodeChanged{Node: &active})
	if !e.Quorum.IsVoter(id) {
		e.Quorum.Learners = append(slices.Clone(e.Quorum.Learners), MemberView{Node: id, Known: true, Alive: true})
	}
	l.decommission(e, []model.NodeID{old}, addAdvice)
	return nil
}

// suppose is the image as it would be after the records.
func suppose(im *metadata.Image, records ...metadata.Record) *metadata.Image {
	after, _ := im.Apply(metadata.Batch{Base: im.Revision, Records: records})
	return after
}
