package group

import (
	"bytes"
	"time"
)

// Sync answers with the member's assignment, as soon as the leader has brought it.
func (s *State) Sync(now time.Time, t Ticket, r *SyncRequest) Output {
	s.sync(now, t, r)
	return s.take()
}

func (s *State) sync(now time.Time, t Ticket, r *SyncRequest) {
	if g := s.groups[r.Group]; g != nil && g.modern != nil {
		s.syncModern(now, t, g, r)
		return
	}
	g, m, err := s.caller(r.Caller)
	switch {
	case err != nil:
	case r.ProtocolType != "" && r.ProtocolType != g.protocolType, r.Protocol != "" && r.Protocol != g.protocol:
		err = errProtocol
	case g.state == PreparingRebalance:
		err = errRebalancing
	}
	if err != nil {
		s.refuse(t, err)
		return
	}
	m.unsynced = false
	g.touch(now, m)
	if g.state == Stable {
		s.answer(Answer{Ticket: t, Synced: g.synced(m)})
		return
	}
	s.refuse(m.sync, errRebalancing) // of a connection that broke
	m.sync = t
	if m.id == g.leader {
		s.assign(now, g, m, r.Assignments)
	}
}

// assign takes the leader's assignment and answers those who wait for it.
func (s *State) assign(now time.Time, g *group, leader *member, assignments map[MemberID][]byte) {
	said := g.bytes
	for id, a := range assignments {
		if g.members[id] != nil {
			said += len(a)
		}
	}
	if said > s.limits.GroupBytesMax {
		s.refuse(leader.sync, errFull(s.limits))
		leader.sync = 0
		return
	}
	for _, m := range g.members {
		s.setAssignment(g, m, assignments[m.id])
	}
	g.state, g.since = Stable, now
	s.writeGroup(g)
	for _, m := range g.sorted() {
		if m.sync != 0 {
			s.answer(Answer{Ticket: m.sync, Synced: g.synced(m)})
			m.sync = 0
			g.touch(now, m)
		}
	}
}

func (s *State) setAssignment(g *group, m *member, assignment []byte) {
	s.grow(g, len(assignment)-len(m.assignment))
	m.assignment = bytes.Clone(assignment)
}

func (g *group) synced(m *member) Synced {
	return Synced{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment}
}

// Heartbeat keeps a member's session, and tells it of a rebalance by an error.
func (s *State) Heartbeat(now time.Time, c Caller) error {
	if g := s.groups[c.Group]; g != nil && g.modern != nil {
		return g.heartbeatModern(now, c)
	}
	g, m, err := s.caller(c)
	if err != nil {
		return err
	}
	g.touch(now, m)
	if g.state == PreparingRebalance {
		return errRebalancing
	}
	return nil
}

// Leave takes members out, with one error for each. The error for all is for a group
// that cannot be.
func (s *State) Leave(now time.Time, id ID, leaving []Leaving) ([]error, Output, error) {
	if id == "" {
		return nil, Output{}, errInvalidGroup
	}
	g, left := s.groups[id], false
	errs := make([]error, len(leaving))
	if g != nil && g.modern != nil {
		s.leaveModern(now, g, leaving, errs)
		return errs, s.take(), nil
	}
	for i, l := range leaving {
		if g == nil {
			errs[i] = errUnknownMember
			continue
		}
		if l.Instance == "" && s.settle(g, l.Member) {
			continue
		}
		member := l.Member
		if member == "" && l.Instance != "" { // an operator names only the instance
			member = g.instances[l.Instance]
		}
		m, err := g.find(member, l.Instance)
		if err != nil {
			errs[i] = err
			continue
		}
		s.remove(g, m, errUnknownMember)
		left = true
	}
	if left || g != nil && g.state == PreparingRebalance {
		s.membersLeft(now, g)
	}
	return errs, s.take(), nil
}
