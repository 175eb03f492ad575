package membership

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// NewNode is the node as it would be admitted.
func (info NodeInfo) NewNode() metadata.NewNode {
	node := metadata.NewNode{ID: info.Node, Incarnation: info.Incarnation, Endpoints: info.Endpoints, Rack: info.Rack, Version: info.Version, Levels: info.Levels, Key: info.Key, Replaces: info.Replaces}
	if node.ID == 0 {
		node.ID = info.Wanted
	}
	return node
}

// judgeCandidate refuses a node of another cluster, a removed one, and a copy of a member.
func judgeCandidate(im *metadata.Image, info NodeInfo) error {
	cluster := im.Cluster
	switch {
	case info.State == StateRemoved:
		return refusal.New(refusal.NodeRemoved, info.Node, fmt.Sprintf("the node was node %v of cluster %s and was removed", info.Node, info.Cluster),
			"start it with an empty data directory and --join")
	case info.Cluster != "" && info.Cluster != cluster:
		return refusal.New(refusal.NodeInOtherCluster, info.Endpoints.Admin, fmt.Sprintf("the node is in cluster %s, this is %s", info.Cluster, cluster),
			"check the address; a broker that is to join is started with a new, empty data directory and --join")
	}
	for _, n := range im.SortedNodes() {
		// A node that is admitted twice is fresh for a moment only, and at its own address.
		if info.State == StateFresh && n.Incarnation == info.Incarnation && n.Endpoints.Raft != info.Endpoints.Raft {
			return refusal.New(refusal.NodeExists, info.Endpoints.Admin,
				fmt.Sprintf("the node's data directory is a copy of that of node %v, from before that joined", n.ID),
				"start it with an empty data directory and --join")
		}
	}
	return nil
}
