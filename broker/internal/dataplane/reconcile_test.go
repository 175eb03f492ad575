package dataplane

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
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

				began := time.Now()
				answer := c.nodes[1].plane.ListOffsets(t.Context(), latestOf(id))[0]
				if took := time.Since(began); answer.Err != nil || took > 0 {
					t.Errorf("the new leader answers %+v after %v", answer, took)
				}
			})
		})
	}
}

func TestARequestThatWaitsForARoleDoesNotWaitForNewLogs(t *testing.T) {
	inVirtualTime(t, metadata.LevelNewest, 2, func(t *testing.T, c *cluster) {
		id, m := c.topic("open", nil, 1, 2), c.nodes[1]
		healed, resumed := make(chan struct{}), make(chan struct{})
		defer close(healed)
		m.fs.Delay(func(op vfs.Op, _ string) {
			if op == vfs.OpMkdir {
				<-healed
			}
		})
		m.plane.reconciler.calls <- func() { <-resumed } // Its next step gets both changes.
		c.must(&metadata.CreateTopic{
			Name: model.TopicName{Namespace: "default", Topic: "new"}, Assignment: [][]model.NodeID{{2}},
		})
		c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}})
		answered := make(chan dataapi.OffsetAnswer, 1)
		go func() { answered <- m.plane.ListOffsets(t.Context(), latestOf(id))[0] }()
		synctest.Wait()
		if len(answered) > 0 {
			t.Error("the request has not waited for the role")
		}

		began := time.Now()
		close(resumed)
		answer := <-answered
		if took := time.Since(began); answer.Err != nil || took > 0 {
			t.Errorf("the new leader answers %+v after %v", answer, took)
		}
	})
}
