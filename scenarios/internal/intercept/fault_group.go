package intercept

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// takeOverFor bounds how long a copy stays frozen. It is below the clients' request timeouts.
	takeOverFor = 10 * time.Second
	// reconcileFor bounds how long the extra member of a KIP-848 group waits for a partition.
	reconcileFor = 10 * time.Second
	// extraHeartbeat is that member's heartbeat interval.
	extraHeartbeat = 50 * time.Millisecond
)

// delivery stops a fetch response with records for a member of a stable group. It returns the member as it is then, and
// what the copy has not committed, those records included.
func (in *injection) delivery(ctx context.Context) (c *catch, m member, uncommitted []Span) {
	var found member
	var spans []Span
	c = in.first(ctx, After, func(x *exchange) bool {
		e := x.copy()
		fetched := e.fetched(x)
		at := slices.IndexFunc(e.members, func(m *member) bool {
			return m.state == stable && slices.ContainsFunc(fetched, func(s Span) bool {
				return m.protocol == kmsg.StreamsGroupHeartbeat || slices.Contains(m.assigned, s.Partition)
			})
		})
		if at < 0 {
			return false
		}
		found, spans = *e.members[at], e.uncommitted()
		for _, s := range fetched {
			if i := slices.IndexFunc(spans, func(old Span) bool { return old.Partition == s.Partition }); i >= 0 {
				spans[i].To = max(spans[i].To, s.To)
			} else {
				spans = append(spans, s)
			}
		}
		return true
	})
	return c, found, spans
}

func (in *injection) expel(ctx context.Context) error {
	c, m, spans := in.delivery(ctx)
	if c == nil {
		return nil
	}
	e := c.copy()
	in.hit(e, spans, "expelled %s from group %s before its commit of %s", e.name, m.group, describeSpans(spans))
	err := e.expel(ctx)
	if err != nil {
		in.miss("%s could not be expelled", e.name)
	}
	return err
}

// holdJoins holds the JoinGroup of an expelled member, and that of one cooperative member which stays. Only the latter
// has partitions meanwhile, so only it processes and commits during the rebalance.
func (in *injection) holdJoins(ctx context.Context) error {
	p := in.proxy
	var stayer *Endpoint // guarded by proxy.mu
	// The trap comes before the expulsion, since this member may be the first to rejoin.
	rejoins := in.setTrap(Before, func(x *exchange) bool {
		if stayer != nil || !rejoinsWithPartitions(x) {
			return false
		}
		stayer = x.copy()
		return true
	})
	stop := rejoins.decideAll(func(*catch) decision {
		_ = sleep.For(ctx, in.row.delay) // Inject reports the end of ctx.
		return decision{}
	})
	defer stop()
	if err := in.strike(ctx); err != nil || !in.outcome.Hit {
		return err
	}
	p.awaitFor(ctx, unseenFor, func() bool { return p.traits.Group != ClassicCooperative || p.rebalancing() == "" })
	if e := read(p, func() *Endpoint { return stayer }); e != nil {
		in.outcome.Detail += "; " + e.name + " kept its partitions"
	}
	return nil
}

// rejoinsWithPartitions runs under proxy.mu.
func rejoinsWithPartitions(x *exchange) bool {
	r, isJoin := x.request.(*kmsg.JoinGroupRequest)
	if !isJoin {
		return false
	}
	m := x.copy().findMember(r.Group, r.MemberID, r.InstanceID)
	return m != nil && len(m.assigned) > 0 && classicProtocol(m.assignor) == ClassicCooperative
}

// freezeBeforeCommit stops a transaction at its offsets, and leaves it open: a session times out before a transaction
// does, and only the group's generation fences the zombie then.
func (in *injection) freezeBeforeCommit(ctx context.Context) error {
	p := in.proxy
	c := in.first(ctx, Before, func(x *exchange) bool { return len(x.advance) > 0 && x.key() != kmsg.EndTxn })
	if c == nil {
		return nil
	}
	e, group := c.copy(), commitGroup(c.request)
	err := errNoProcess
	if e.process != nil {
		in.hit(e, c.advance, "froze %s before its commit of %s", e.name, describeSpans(c.advance))
		err = e.process.Freeze()
	}
	if err != nil {
		in.miss("%s could not be frozen", e.name)
		return fmt.Errorf("freeze %s: %w", e.name, err)
	}
	isMember := func(e *Endpoint) bool {
		return !e.ended() && slices.ContainsFunc(e.members, func(m *member) bool {
			return m.group == group && m.joined()
		})
	}
	takenOver := func(other *Endpoint) bool {
		return other != e && isMember(other) &&
			slices.ContainsFunc(other.assigned(), func(at Partition) bool {
				return slices.ContainsFunc(c.advance, func(s Span) bool {
					return s.Partition == at && other.delivered[at] > s.From
				})
			})
	}
	wasMember := read(p, func() bool { return isMember(e) })
	if err = e.expel(ctx); err == nil && wasMember {
		p.awaitFor(ctx, takeOverFor, func() bool { return !p.anyCopy(isMember) || p.anyCopy(takenOver) })
		in.outcome.Detail += ", expelled it, and thawed it as a zombie"
	}
	if failed := e.process.Thaw(); failed != nil && !e.ended() {
		err = errors.Join(err, fmt.Errorf("thaw %s: %w", e.name, failed))
	}
	return err
}

// rebalance does what one more copy does that starts and stops at once, without the cost of a process.
func (in *injection) rebalance(ctx context.Context) error {
	p := in.proxy
	c, like, spans := in.delivery(ctx)
	if c == nil {
		return nil
	}
	c.decide(decision{})
	visit := visitClassic
	switch {
	case like.heartbeat != nil:
		visit = visitConsumer
	case like.join == nil:
		in.miss("an extra member can join classic and consumer groups only, and group %s is neither", like.group)
		in.outcome.Inapplicable = true
		return nil
	}
	co, err := p.coordinator(groupCoordinator, like.group)
	if err != nil {
		return err
	}
	defer co.close()
	in.hit(c.copy(), spans, "group %s rebalanced twice, for a member that joined and left; %s had not committed %s",
		like.group, c.copy().name, describeSpans(spans))
	extra := &member{group: like.group, protocol: like.protocol}
	p.update(func() { p.groupChanged(like.group) })
	moved, err := visit(ctx, co, &like, extra)
	if extra.id != "" && ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		// The coordinator waits for the program's members. Whether they ever come is for the verdict.
		in.outcome.Detail = fmt.Sprintf("a member joined group %s, and left when the others had not rejoined after %v",
			like.group, askFor)
		moved, err = true, nil
	}
	if extra.id != "" {
		// Also when ctx has ended: the group would wait for the extra member's session.
		err = errors.Join(err, p.leave(p.ctx, extra))
		p.update(func() { p.groupChanged(like.group) })
	}
	switch {
	case err != nil:
		in.miss("the extra member could not join group %s", like.group)
		return fmt.Errorf("rebalance group %s: %w", like.group, err)
	case !moved:
		in.miss("group %s gave an extra member no partition, so none moved", like.group)
		in.outcome.Inapplicable = true
	}
	return nil
}

// visitClassic joins as extra, and returns when all members have rejoined and have their assignments.
func visitClassic(ctx context.Context, co *coordinator, like, extra *member) (moved bool, err error) {
	subscription := subscriptionOf(like.join, like.assignor)
	subscription.OwnedPartitions, subscription.Generation = nil, -1
	// The standard assignors keep the former assignment there. Others, as that of Kafka Streams, cannot do without it.
	if slices.Contains([]string{"range", "roundrobin", "sticky", "cooperative-sticky"}, like.assignor) {
		subscription.UserData = nil
	}
	join := &kmsg.JoinGroupRequest{
		Group: like.group, ProtocolType: like.join.ProtocolType, SessionTimeoutMillis: like.join.SessionTimeoutMillis,
		RebalanceTimeoutMillis: max(like.join.RebalanceTimeoutMillis, like.join.SessionTimeoutMillis),
		Protocols: []kmsg.JoinGroupRequestProtocol{
			{Name: like.assignor, Metadata: subscription.AppendTo(nil)},
		},
	}
	response, err := co.ask(ctx, join)
	if errors.Is(err, kerr.MemberIDRequired) {
		extra.id = response.(*kmsg.JoinGroupResponse).MemberID
		join.MemberID = extra.id
		response, err = co.ask(ctx, join)
	}
	if err != nil {
		return false, err
	}
	joined := response.(*kmsg.JoinGroupResponse)
	if extra.id = joined.MemberID; joined.LeaderID == extra.id {
		return true, nil // it cannot assign; its leaving has the others elect a leader
	}
	_, err = co.ask(ctx, &kmsg.SyncGroupRequest{
		Group: like.group, Generation: joined.Generation, MemberID: extra.id,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
	})
	if errors.Is(err, kerr.RebalanceInProgress) { // the second round of a cooperative rebalance has begun
		err = nil
	}
	return true, err
}

// visitConsumer joins a KIP-848 group as extra, and returns when a member has given a partition up to it.
func visitConsumer(ctx context.Context, co *coordinator, like, extra *member) (moved bool, err error) {
	extra.id = uuid.NewString()
	beat := *like.heartbeat
	beat.MemberID, beat.MemberEpoch, beat.InstanceID = extra.id, 0, nil
	beat.RebalanceTimeoutMillis = int32(reconcileFor.Milliseconds())
	beat.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for until := time.Now().Add(reconcileFor); time.Now().Before(until); {
		response, err := co.ask(ctx, &beat)
		if err != nil {
			return false, err
		}
		r := response.(*kmsg.ConsumerGroupHeartbeatResponse)
		if r.Assignment != nil && len(r.Assignment.Topics) > 0 {
			return true, nil
		}
		beat.MemberEpoch = r.MemberEpoch
		if err := sleep.For(ctx, extraHeartbeat); err != nil {
			return false, err
		}
	}
	return false, nil
}
