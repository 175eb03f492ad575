package dataplane

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
)

// Node 1 asks node 2. Whatever else fills the link and the disk of node 2 has to count, or it would look slow.
func TestFollowerTellsAllThatItTakesBesideTheAskingLeader(t *testing.T) {
	const size = 100 << 10
	for _, replicas := range [][]model.NodeID{{1}, {2}, {3}, {1, 2}, {1, 3}, {2, 1}, {2, 3}, {3, 1}, {3, 2}, {2, 1, 3}, {3, 1, 2}} {
		inVirtualTime(t, metadata.LevelNewest, 3, func(t *testing.T, c *cluster) {
			c.send(c.topic("orders", nil, replicas...), strings.Repeat("x", size))
			answer, err := c.nodes[1].plane.answerInflow(t.Context(), peer.Identity{Node: 1}, nil)
			rate, isRate := answer.(int)
			least, most := 0, 0
			if replicas[0] != 1 && model.HasNode(replicas, 2) {
				least, most = size/2, size+1000
			}
			if err != nil || !isRate || rate < least || rate > most {
				t.Errorf("replicas %v: %v bytes a second, %v; expected %d to %d", replicas, answer, err, least, most)
			}
		})
	}
}
