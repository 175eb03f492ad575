package group

import (
	"bytes"
	"slices"
	"time"
)

// Join answers when the next generation begins, or at once when nothing changes for
// the member.
func (s *State) Join(now time.Time, t Ticket, r *JoinRequest) Output {
	s.join(now, t, r)
	return s.take()
}

func (s *State) join(now time.Time, t Ticket, r *JoinRequest) {
	protocols := unique(r.Protocols)
	g := s.groups[r.Group]
	noRoom := s.roomToJoin(g)
	switch {
	case r.Group == "":
		s.refuseJoin(t, r.Member, errInvalidGroup)
		return
	case r.SessionTimeout < s.limits.SessionMin || r.SessionTimeout > s.limits.SessionMax:
		s.refuseJoin(t, r.Member, errSession(s.limits))
		return
	case r.isTooLong():
		s.refuseJoin(t, "", errTooLong)
		return
	case g != nil && (r.ProtocolType == "" || len(protocols) == 0):
		s.refuseJoin(t, r.Member, errProtocol)
		return
	case g == nil && r.Member != "":
		s.refuseJoin(t, r.Member, errUnknownMember)
		return
	case g != nil && g.modern != nil && (len(g.modern.members) > 0 || g.modern.kind == Share):
		s.joinModern(now, t, g, r, protocols)
		return
	case noRoom != nil:
		s.refuseJoin(t, r.Member, noRoom)
		return
	case g == nil:
		g = s.create(r.Group, now)
	case g.modern != nil:
		s.downgrade(now, g)
	}
	current := g.members[r.Member]
	if r.Member == "" {
		current = g.members[g.instances[r.Instance]]
	}
	switch {
	case !s.accepts(g, current, protocols):
		if current != nil {
			s.remove(g, current, errFull(s.limits))
			s.membersLeft(now, g)
		}
		s.refuseJoin(t, r.Member, errFull(s.limits))
	case !g.supports(r.ProtocolType, protocols):
		s.refuseJoin(t, r.Member, errProtocol)
	case r.Member != "":
		s.rejoin(now, t, g, r, protocols)
	case current != nil:
		s.replace(now, t, g, current, r, protocols)
	case r.Instance == "" && r.NeedsID && len(g.pending) >= s.limits.MembersMax:
		s.refuseJoin(t, r.Member, errFull(s.limits))
	case r.Instance == "" && r.NeedsID:
		s.expect(g, r.NewMember, now.Add(r.SessionTimeout))
		s.refuseJoin(t, r.NewMember, errNeedsID)
	default:
		s.admit(now, t, g, r, r.NewMember, protocols)
	}
}

func (r *JoinRequest) isTooLong() bool {
	return max(len(r.Group), len(r.Member), len(r.NewMember), len(r.Instance), len(r.ClientID), len(r.ClientHost), len(r.ProtocolType)) > NameMax ||
		slices.ContainsFunc(r.Protocols, func(p Protocol) bool { return len(p.Name) > NameMax })
}

func (s *State) refuseJoin(t Ticket, id MemberID, err error) {
	s.answer(Answer{Ticket: t, Err: err, Joined: Joined{Member: id, Generation: NoGeneration}})
}

// unique drops protocols that are named again.
func unique(protocols []Protocol) []Protocol {
	out := make([]Protocol, 0, len(protocols))
	for _, p := range protocols {
		if !slices.ContainsFunc(out, func(o Protocol) bool { return o.Name == p.Name }) {
			out = append(out, p)
		}
	}
	return out
}

// accepts reports whether there is room. While members join, those who came first
// count: a group that has to shrink loses the last to rejoin.
func (s *State) accepts(g *group, current *member, protocols []Protocol) bool {
	said := g.bytes
	for _, p := range protocols {
		said += len(p.Metadata)
	}
	if current != nil {
		said -= current.size()
	}
	switch {
	case said > s.limits.GroupBytesMax:
		return false
	case g.state == PreparingRebalance:
		return current != nil && current.join != 0 || g.joins < s.limits.MembersMax
	}
	return current != nil || len(g.members) < s.limits.MembersMax
}

// expect notes that a member was given an id and has to join with it. A rebalance waits
// for it.
func (s *State) expect(g *group, id MemberID, until time.Time) {
	g.pending[id] = until
	g.at(until)
	s.grow(g, memberBytes+len(id))
}

// settle ends the wait for such a member.
func (s *State) settle(g *group, id MemberID) bool {
	if _, ok := g.pending[id]; !ok {
		return false
	}
	delete(g.pending, id)
	s.grow(g, -memberBytes-len(id))
	return true
}

// rejoin handles a member that has an id.
func (s *State) rejoin(now time.Time, t Ticket, g *group, r *JoinRequest, protocols []Protocol) {
	if _, ok := g.pending[r.Member]; ok {
		s.admit(now, t, g, r, r.Member, protocols)
		return
	}
	m, err := g.find(r.Member, r.Instance)
	if err != nil {
		s.refuseJoin(t, r.Member, err)
		return
	}
	// Its answer was lost, or it is a follower that looks whether anything is new.
	// The leader of a stable group joins again to have partitions assigned anew.
	isSame := m.matches(protocols, g.protocol)
	if isSame && (g.state == CompletingRebalance || g.state == Stable && m.id != g.leader) {
		s.update(g, m, r, protocols)
		g.touch(now, m)
		s.answer(Answer{Ticket: t, Joined: g.joined(m)})
		return
	}
	s.update(g, m, r, protocols)
	s.openJoin(g, m, t)
	s.rebalance(now, g)
}

// admit adds a member. A rebalance follows.
func (s *State) admit(now time.Time, t Ticket, g *group, r *JoinRequest, id MemberID, protocols []Protocol) {
	s.settle(g, id)
	g.arrivals++
	m := &member{id: id, instance: r.Instance, arrival: g.arrivals, isNew: true, deadline: now.Add(newMemberTimeout)}
	if len(g.members) == 0 {
		g.protocolType = r.ProtocolType
	}
	if g.leader == "" {
		g.leader = id
	}
	g.members[id] = m
	if r.Instance != "" {
		g.instances[r.Instance] = id
		s.recordInstance(g, m)
	}
	s.update(g, m, r, protocols)
	s.openJoin(g, m, t)
	g.at(m.deadline)
	g.newcomers = true
	s.rebalance(now, g)
}

// replace gives a static member that started again the place of its former life. A
// stable group does not rebalance for it, unless it subscribes to other topics.
func (s *State) replace(now time.Time, t Ticket, g *group, m *member, r *JoinRequest, protocols []Protocol) {
	formerLeader, formerTopics := g.leader, g.topicsOf(m)
	s.closeRequests(g, m, errFenced)
	delete(g.members, m.id)
	if g.leader == m.id {
		g.leader = r.NewMember
	}
	s.grow(g, len(r.NewMember)-len(m.id))
	m.id = r.NewMember
	g.members[m.id], g.instances[m.instance] = m, m.id
	s.update(g, m, r, protocols)
	g.touch(now, m)
	if g.state != Stable || g.choose() != g.protocol || !slices.Equal(formerTopics, g.topicsOf(m)) {
		s.recordInstance(g, m)
		s.openJoin(g, m, t)
		s.rebalance(now, g)
		return
	}
	s.writeGroup(g)
	joined := g.joined(m)
	if m.id == g.leader {
		if r.CanSkip {
			joined.SkipAssignment = true
		} else {
			// An older client that took itself for the leader would assign anew, which
			// nobody waits for.
			joined.Leader, joined.Members = formerLeader, nil
		}
	}
	s.answer(Answer{Ticket: t, Joined: joined})
}

// topicsOf lists what a consumer subscribes to under the protocol of its group. It is nil for other kinds of members.
func (g *group) topicsOf(m *member) []string {
	said, isKnown := readSubscription(m.metadata(g.protocol))
	if !isKnown || g.protocolType != consumerProtocol {
		return nil
	}
	return said.topics
}

// update takes over what a member says of itself. The bytes are copied, since those of
// a request are used again.
func (s *State) update(g *group, m *member, r *JoinRequest, protocols []Protocol) {
	before := m.size()
	if m.protocols == nil {
		before = 0
	}
	for _, p := range m.protocols {
		g.votes[p.Name]--
	}
	m.protocols = make([]Protocol, len(protocols))
	for i, p := range protocols {
		m.protocols[i] = Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)}
		g.votes[p.Name]++
	}
	m.isPartial = false
	m.clientID, m.clientHost = r.ClientID, r.ClientHost
	m.session, m.rebalance = r.SessionTimeout, r.RebalanceTimeout
	s.grow(g, m.size()-before)
}

func (s *State) grow(g *group, by int) {
	g.bytes += by
	s.growActive(by)
}

// openJoin keeps a join until the generation begins. An older one of the same member
// is of a connection that broke.
func (s *State) openJoin(g *group, m *member, t Ticket) {
	if m.join != 0 {
		s.refuseJoin(m.join, m.id, errRebalancing)
		g.joins--
	}
	m.join = t
	g.joins++
}

// joined is the answer to a join of the present generation.
func (g *group) joined(m *member) Joined {
	j := Joined{
		Member:       m.id,
		Generation:   g.generation,
		ProtocolType: g.protocolType,
		Protocol:     g.protocol,
		Leader:       g.leader,
	}
	if m.id == g.leader {
		for _, other := range g.sorted() {
			j.Members = append(
				j.Members,
				JoinedMember{Member: other.id, Instance: other.instance, Metadata: other.metadata(g.protocol)},
			)
		}
	}
	return j
}
