package kafka

import (
	"cmp"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
)

func (n *fakeNode) StreamsHeartbeat(h *group.StreamsHeartbeat, done func(group.StreamsHeartbeatResponse, error)) {
	var response group.StreamsHeartbeatResponse
	var refused error
	view := GroupView{Image: n.View().Image}
	err := n.step(func(g *fakeGroups, now time.Time) (out group.Output) {
		g.state.SetCluster(now, view)
		response, out, refused = g.state.StreamsHeartbeat(now, h)
		return out
	})
	done(response, cmp.Or(err, refused))
}

func (n *fakeNode) DescribeStreamsGroup(id group.ID) (d group.StreamsDescription, refused error) {
	err := n.step(func(g *fakeGroups, _ time.Time) group.Output {
		d, refused = g.state.DescribeStreams(id)
		return group.Output{}
	})
	return d, cmp.Or(err, refused)
}
