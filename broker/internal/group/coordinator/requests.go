package coordinator

import (
	"cmp"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/statemachine"
)

// JoinGroup implements kafka.Groups.
func (c *Coordinator) JoinGroup(req *group.JoinRequest, done func(group.Joined, error)) {
	err := c.do(req.Group, func(p *partition) step {
		return func(s *group.State, now time.Time) (group.Output, func(error)) {
			return s.Join(now, p.ticket(func(a group.Answer) { done(a.Joined, a.Err) }), req), nil
		}
	})
	if err != nil {
		done(group.Joined{Member: req.Member, Generation: group.NoGeneration}, err)
	}
}

// SyncGroup implements kafka.Groups.
func (c *Coordinator) SyncGroup(req *group.SyncRequest, done func(group.Synced, error)) {
	err := c.do(req.Group, func(p *partition) step {
		return func(s *group.State, now time.Time) (group.Output, func(error)) {
			return s.Sync(now, p.ticket(func(a group.Answer) { done(a.Synced, a.Err) }), req), nil
		}
	})
	if err != nil {
		done(group.Synced{}, err)
	}
}

// do finds the partition of a group and takes a step there.
func (c *Coordinator) do(id group.ID, take func(*partition) step) error {
	m, err := c.coordinated(id)
	if err != nil {
		return err
	}
	return m.Do(func(p *partition, now time.Time, w statemachine.Writer) {
		p.isBehind = w.IsBehind()
		p.state.SetLimits(p.limits())
		out, done := take(p)(p.state, now)
		p.carryOut(out, w)
		if done != nil {
			w.WhenCommitted(done)
		}
	})
}

// Heartbeat implements kafka.Groups.
func (c *Coordinator) Heartbeat(caller group.Caller) error {
	m, err := c.coordinated(caller.Group)
	if err != nil {
		return err
	}
	var refused error
	err = m.Do(func(p *partition, now time.Time, _ statemachine.Writer) { refused = p.state.Heartbeat(now, caller) })
	return cmp.Or(err, refused)
}

// Beat implements kafka.Groups. It is answered even while the log takes no appends: the session of
// the member goes on.
func (c *Coordinator) Beat(b *group.Beat, done func(group.Beaten, error)) {
	err := c.do(b.Group, func(*partition) step {
		return func(s *group.State, now time.Time) (group.Output, func(error)) {
			beaten, out, refused := s.Beat(now, b)
			return out, func(err error) {
				if refused != nil {
					err = refused
				}
				if err != nil {
					beaten = group.Beaten{}
				}
				done(beaten, err)
			}
		}
	})
	if err != nil {
		done(group.Beaten{}, err)
	}
}

// change is a step with an error for each thing that was asked for, or one for all.
type change func(s *group.State, now time.Time) ([]error, group.Output, error)

// LeaveGroup implements kafka.Groups.
func (c *Coordinator) LeaveGroup(id group.ID, leaving []group.Leaving, done func([]error, error)) {
	c.each(id, done, func(s *group.State, now time.Time) ([]error, group.Output, error) {
		return s.Leave(now, id, leaving)
	})
}

// CommitOffsets implements kafka.Groups.
func (c *Coordinator) CommitOffsets(req *group.CommitRequest, done func([]error, error)) {
	c.each(req.Group, done, func(s *group.State, now time.Time) ([]error, group.Output, error) {
		return s.Commit(now, req)
	})
}

// DeleteOffsets implements kafka.Groups.
func (c *Coordinator) DeleteOffsets(id group.ID, positions []group.TopicPartition, done func([]error, error)) {
	c.each(id, done, func(s *group.State, _ time.Time) ([]error, group.Output, error) {
		return s.DeleteOffsets(id, positions)
	})
}

// DeleteGroup implements kafka.Groups.
func (c *Coordinator) DeleteGroup(id group.ID, done func(error)) {
	answer := func(_ []error, err error) { done(err) }
	c.each(id, answer, func(s *group.State, _ time.Time) ([]error, group.Output, error) {
		out, err := s.Delete(id)
		return nil, out, err
	})
}

// each takes such a step. While the log takes no appends nothing is changed, so that the
// backlog stays short.
func (c *Coordinator) each(id group.ID, done func([]error, error), take change) {
	err := c.do(id, func(p *partition) step {
		return func(s *group.State, now time.Time) (group.Output, func(error)) {
			if p.isBehind {
				done(nil, errUnavailable)
				return group.Output{}, nil
			}
			errs, out, refused := take(s, now)
			return out, func(err error) {
				if refused != nil {
					err = refused
				}
				if err != nil || len(out.ResetShares) == 0 {
					done(errs, err)
					return
				}
				c.resets.Go(func() {
					c.tellLeaders(id, out.ResetShares)
					done(errs, nil)
				})
			}
		}
	})
	if err != nil {
		done(nil, err)
	}
}

// GroupOffsets implements kafka.Groups.
func (c *Coordinator) GroupOffsets(
	caller group.Caller, positions []group.TopicPartition, done func([]group.Commit, error),
) {
	id := caller.Group
	err := c.do(id, func(*partition) step {
		return func(s *group.State, _ time.Time) (group.Output, func(error)) {
			if err := s.MayFetch(caller); err != nil {
				return group.Output{}, func(error) { done(nil, err) }
			}
			var found []group.Commit
			if positions == nil {
				found = s.Offsets(id)
			}
			for _, at := range positions {
				if o, ok := s.Offset(id, at); ok {
					found = append(found, group.Commit{TopicPartition: at, Offset: o})
				}
			}
			return group.Output{}, func(err error) { done(found, err) }
		}
	})
	if err != nil {
		done(nil, err)
	}
}

// DescribeGroup implements kafka.Groups.
func (c *Coordinator) DescribeGroup(id group.ID) (group.Description, error) {
	dead := group.Description{Listed: group.Listed{ID: id, Phase: group.Dead}}
	m, err := c.coordinated(id)
	if err != nil {
		return dead, err
	}
	err = read(m, func(s *group.State) (err error) {
		dead, err = s.Describe(id)
		return err
	})
	return dead, err
}

// ListGroups implements kafka.Groups.
func (c *Coordinator) ListGroups() ([]group.Listed, error) { return groupsIn(c.host.Partitions()) }

func groupsIn(machines []*machine) ([]group.Listed, error) {
	var out []group.Listed
	for _, m := range machines {
		err := read(m, func(s *group.State) error {
			out = append(out, s.List()...)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}
