package dataplane

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// During a join, one image gives a broker leaderships and the next replicas to open.
func TestRolesDoNotWaitForNewLogsOfTheSameImage(t *testing.T) {
	for name, opener := range map[string]model.NodeID{"the follower opens": 1, "the leader opens": 2} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, metadata.LevelNewest, 2, func(t *testing.T, c *cluster) {
				id := c.topic("open", nil, 1, 2)
				c.send(id, "before")
				m := c.nodes[opener-1]
				healed := make(chan struct{})
				defer close(healed)
				m.fs.Delay(func(op vfs.Op, _ string) {
					if op == vfs.OpMkdir {
						<-healed
					}
				})

				m.plane.reconciler.working.Lock() // Its next step gets both changes.
				c.must(&metadata.CreateTopic{
					Name: model.TopicName{Namespace: "default", Topic: "new"}, Assignment: [][]model.NodeID{{opener}},
				})
				c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}})
				m.plane.reconciler.working.Unlock()

				eventually(t, "the leadership has changed hands", func() bool {
					return c.nodes[1].plane.Leads(id) && !c.nodes[0].plane.Leads(id)
				})
				c.send(id, "after")
				c.isr(id, 1, 2)
			})
		})
	}
}
