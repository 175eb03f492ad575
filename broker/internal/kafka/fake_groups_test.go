package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// fakeGroups coordinates all groups on the first node, in memory, and lets no time pass.
type fakeGroups struct {
	mu    *sync.Mutex
	state *group.State
	open  map[group.Ticket]func(group.Answer)
}

func newFakeGroups() fakeGroups {
	limits := group.DefaultLimits()
	limits.InitialDelay = 0
	return fakeGroups{mu: new(sync.Mutex), state: group.New(limits), open: map[group.Ticket]func(group.Answer){}}
}

func (n *fakeNode) step(take func(g *fakeGroups, now time.Time) group.Output) error {
	if n.id != 1 {
		return refusal.New(refusal.NotCoordinator, "", "node 1 coordinates", "")
	}
	g := &n.groups
	g.mu.Lock()
	out := take(g, time.Now())
	var answers []func()
	for _, a := range out.Answers {
		answer := g.open[a.Ticket]
		delete(g.open, a.Ticket)
		answers = append(answers, func() { answer(a) })
	}
	g.mu.Unlock()
	for _, answer := range answers {
		answer()
	}
	return nil
}

func (g *fakeGroups) ticket(answer func(group.Answer)) group.Ticket {
	t := group.Ticket(len(g.open) + 1)
	for g.open[t] != nil {
		t++
	}
	g.open[t] = answer
	return t
}

func (n *fakeNode) GroupCoordinator(context.Context, group.ID) (model.NodeID, error) { return 1, nil }

func (n *fakeNode) JoinGroup(req *group.JoinRequest, done func(group.Joined, error)) {
	if err := n.step(func(g *fakeGroups, now time.Time) group.Output {
		return g.state.Join(now, g.ticket(func(a group.Answer) { done(a.Joined, a.Err) }), req)
	}); err != nil {
		done(group.Joined{}, err)
	}
}

func (n *fakeNode) SyncGroup(req *group.SyncRequest, done func(group.Synced, error)) {
	if err := n.step(func(g *fakeGroups, now time.Time) group.Output {
		return g.state.Sync(now, g.ticket(func(a group.Answer) { done(a.Synced, a.Err) }), req)
	}); err != nil {
		done(group.Synced{}, err)
	}
}

func (n *fakeNode) Heartbeat(caller group.Caller) (err error) {
	refused := n.step(func(g *fakeGroups, now time.Time) group.Output {
		err = g.state.Heartbeat(now, caller)
		return group.Output{}
	})
	if refused != nil {
		return refused
	}
	return err
}

func (n *fakeNode) Beat(b *group.Beat, done func(group.Beaten, error)) {
	var a group.Beaten
	var err error
	im := n.View().Image
	refused := n.step(func(g *fakeGroups, now time.Time) (out group.Output) {
		g.state.SetCluster(now, GroupView{Image: im})
		a, out, err = g.state.Beat(now, b)
		return out
	})
	if refused != nil {
		err = refused
	}
	done(a, err)
}

func (n *fakeNode) each(done func([]error, error),
	change func(*group.State, time.Time) ([]error, group.Output, error)) {
	var errs []error
	var err error
	if refused := n.step(func(g *fakeGroups, now time.Time) (out group.Output) {
		errs, out, err = change(g.state, now)
		return out
	}); refused != nil {
		err = refused
	}
	done(errs, err)
}

func (n *fakeNode) LeaveGroup(id group.ID, leaving []group.Leaving, done func([]error, error)) {
	n.each(
		done,
		func(s *group.State, now time.Time) ([]error, group.Output, error) { return s.Leave(now, id, leaving) },
	)
}

func (n *fakeNode) CommitOffsets(req *group.CommitRequest, done func([]error, error)) {
	n.each(done, func(s *group.State, now time.Time) ([]error, group.Output, error) { return s.Commit(now, req) })
}

func (n *fakeNode) DeleteOffsets(id group.ID, positions []group.TopicPartition, done func([]error, error)) {
	n.each(done, func(s *group.State, _ time.Time) ([]error, group.Output, error) {
		return s.DeleteOffsets(id, positions)
	})
}

func (n *fakeNode) DeleteGroup(id group.ID, done func(error)) {
	n.each(func(_ []error, err error) { done(err) }, func(s *group.State, _ time.Time) ([]error, group.Output, error) {
		out, err := s.Delete(id)
		return nil, out, err
	})
}

func (n *fakeNode) GroupOffsets(c group.Caller, positions []group.TopicPartition, done func([]group.Commit, error)) {
	var found []group.Commit
	id := c.Group
	err := n.step(func(g *fakeGroups, _ time.Time) group.Output {
		if positions == nil {
			found = g.state.Offsets(id)
		}
		for _, at := range positions {
			if o, ok := g.state.Offset(id, at); ok {
				found = append(found, group.Commit{TopicPartition: at, Offset: o})
			}
		}
		return group.Output{}
	})
	done(found, err)
}

func (n *fakeNode) DescribeGroup(id group.ID) (d group.Description, err error) {
	refused := n.step(func(g *fakeGroups, _ time.Time) group.Output {
		d, err = g.state.Describe(id)
		return group.Output{}
	})
	if refused != nil {
		err = refused
	}
	return d, err
}

func (n *fakeNode) ListGroups() (out []group.Listed, err error) {
	if n.id != 1 {
		return nil, nil
	}
	err = n.step(func(g *fakeGroups, _ time.Time) group.Output {
		out = g.state.List()
		return group.Output{}
	})
	return out, err
}

// Share groups are tried against whole nodes, in package broker.

func (n *fakeNode) AcknowledgeShares(_ context.Context, _ ShareMember, all []ShareAcknowledgement) []error {
	errs := make([]error, len(all))
	for i := range errs {
		errs[i] = refusal.New(refusal.NotLeader, "", "", "")
	}
	return errs
}

func (n *fakeNode) FetchShares(_ context.Context, _ ShareMember, req *ShareFetch) (got ShareFetched) {
	for _, id := range req.Partitions {
		got.Partitions = append(got.Partitions, SharePartition{ID: id, Records: batch("shared")})
	}
	return got
}

func (n *fakeNode) EndShares(ShareMember, []model.Partition) {}

func (n *fakeNode) ShareStarts(_ context.Context, id group.ID) (out []group.ShareStart, err error) {
	refused := n.step(func(g *fakeGroups, _ time.Time) group.Output {
		out, err = g.state.ShareStarts(id)
		return group.Output{}
	})
	if refused != nil {
		err = refused
	}
	return out, err
}

func (n *fakeNode) SetShareStarts(id group.ID, starts map[model.Partition]model.Offset, done func(error)) {
	n.each(func(_ []error, err error) { done(err) }, func(s *group.State, now time.Time) ([]error, group.Output, error) {
		out, err := s.SetShareStarts(now, id, starts)
		return nil, out, err
	})
}

func (n *fakeNode) DeleteShareStarts(id group.ID, topics []model.TopicID, done func([]error, error)) {
	n.each(done, func(s *group.State, now time.Time) ([]error, group.Output, error) {
		return s.DeleteShareStarts(now, id, topics)
	})
}
