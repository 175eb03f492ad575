package kafkaops

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	reasonConflict    = "OPERATION_CONFLICT"
	reasonDenied      = "NOT_AUTHORIZED"
	reasonUnreachable = "NODE_UNREACHABLE"
	reasonNotInSync   = "NOT_IN_SYNC"
	reasonUnknown     = "UNKNOWN_HEALTH"
)

// Plan is what a goal would change now. Moves that an interrupted call has left under way count as done.
type Plan struct {
	Moves []Move `json:"moves"`
	// ReplicaMoves counts the replicas that are copied, and LeaderMoves the partitions that get another leader.
	ReplicaMoves int   `json:"replica_moves"`
	LeaderMoves  int   `json:"leader_moves"`
	BytesMoved   int64 `json:"bytes_moved"`
	// Seconds is how long the moves take if only the throttle limits them.
	Seconds int64   `json:"estimated_seconds"`
	Before  Balance `json:"before"`
	After   Balance `json:"after"`
	// Brokers has the bytes, disk use and traffic of each broker, by id.
	Brokers   []BrokerChange `json:"brokers"`
	ClusterID string         `json:"cluster_id"`
	// Findings with the severity error keep the plan from running.
	Findings          []Finding `json:"findings"`
	PlacementRevision uint64    `json:"placement_revision"`

	// The moves of transient topics are not shown, and run first: transient as they are needed, and ofProof once.
	transient, ofProof []Move
	file               planFile
}

// Plan changes nothing. For a decommission it also judges whether the brokers could be removed as they are.
func (c *Cluster) Plan(ctx context.Context, goal Goal, o Options) (*Result, error) {
	v, err := c.lookToPlan(ctx, goal)
	if err != nil {
		return nil, err
	}
	// The journal is read second, so that it lists every move of ours that the look has seen start.
	j := &journal{kafka: c.kafka}
	if err := j.load(ctx); err != nil {
		return nil, err
	}
	plan, err := makePlan(v, goal, j.last.State)
	if err != nil {
		return nil, err
	}
	plan.annotate(v, o)
	result := &Result{Goal: goal, Plan: plan, Resumed: j.last.State.Goal != nil, Findings: []Finding{}}
	if goal.Kind == Decommission {
		result.Removal = v.Removal(goal.Brokers...)
	}
	return result, nil
}

// annotate adds what depends on how the plan is run.
func (p *Plan) annotate(v *View, o Options) {
	p.Seconds = int64(estimate(v.Partitions, p.Moves, o).Seconds())
}

// makePlan plans on top of what the journal has.
func makePlan(v *View, goal Goal, s state) (*Plan, error) {
	if s.Goal != nil && !s.Goal.isSame(goal) {
		return nil, refuse(adminv1.Refusal_PRECONDITION, reasonConflict, fmt.Sprintf("%q has not ended", s.Goal),
			"wait for it, or repeat it if it was interrupted; `ister kafka cancel` ends it")
	}
	if goal.saved != nil {
		if err := goal.saved.checkCluster(v); err != nil {
			return nil, err
		}
	}
	if err := checkScope(v, goal, s.Goal != nil); err != nil {
		return nil, err
	}
	v.keepEmpty(s.Emptied) // The look may have failed to read the journal.
	plan := &Plan{Before: v.Balance(), ClusterID: v.ClusterID, PlacementRevision: v.revision()}
	lasting, transient := v.split()
	brokers := xslices.Map(v.Brokers, func(b planner.Broker) planner.Broker {
		b.Leaving = goal.empties(b.ID)
		return b
	})
	lasting.Brokers, transient.Brokers = brokers, brokers
	lasting.Rooms, lasting.Receivers = rooms(v), goal.Receivers
	transient.Rooms = lasting.Rooms
	underWay := xslices.Filter(s.Batch, v.isMoving)
	lasting, transient = applied(lasting, underWay), applied(transient, underWay)

	planned, err := planGoal(v, lasting, goal, s.Done+len(underWay))
	if err != nil {
		return nil, err
	}
	if plan.transient, plan.ofProof, err = planTransient(transient, goal, s.Proof); err != nil {
		return nil, err
	}
	barred := xslices.Map(xslices.Filter(planned.Moves, v.isBarred), Move.String)
	plan.Moves = slices.DeleteFunc(append([]Move{}, planned.Moves...), v.isBarred)
	plan.transient, plan.ofProof = slices.DeleteFunc(plan.transient, v.isBarred), slices.DeleteFunc(plan.ofProof, v.isBarred)
	for _, m := range plan.Moves {
		p := find(lasting.Partitions, m.PartitionID)
		plan.ReplicaMoves += len(adding(m))
		plan.BytesMoved += int64(len(adding(m))) * p.Bytes
		if m.To[0] != p.Leader {
			plan.LeaderMoves++
		}
	}
	after := applied(lasting, plan.Moves)
	plan.After = after.Measure()
	plan.Brokers = brokerChanges(v, lasting.Partitions, after.Partitions)
	plan.file = newPlanFile(v, goal, plan.Moves)

	found := findings{}
	found.foreign(v, s.Batch)
	found.denied(v, plan.Moves)
	found.unreadable(v, goal)
	if s.Goal == nil { // A topic that is deleted later does not stop the moves.
		found.uncompared(v, goal)
	}
	found.voters(v, goal)
	found.stranded(v, after, goal)
	found.fewerRacks(v, plan.Moves)
	found.rackless(brokers)
	found.idle(brokers, v.keptEmpty)
	found.unmeasured(v)
	found.facts(v, goal, plan.Moves)
	found.barred(barred)
	plan.Findings = append(found, planned.Findings...)
	return plan, nil
}

// applied is the cluster once the moves are done.
func applied(c planner.Cluster, moves []Move) planner.Cluster {
	c.Partitions, c.Brokers = slices.Clone(c.Partitions), slices.Clone(c.Brokers)
	c.Rooms = maps.Clone(c.Rooms)
	arriving := map[int32]int64{}
	for _, m := range moves {
		p := find(c.Partitions, m.PartitionID)
		if p == nil {
			continue
		}
		p.ISR = without(m.To, without(m.From, p.ISR))
		if p.Replicas = m.To; p.Leader >= 0 {
			p.Leader = m.To[0]
		}
		for _, id := range adding(m) {
			arriving[id] += p.Bytes
			if len(c.Rooms[id]) > 0 {
				c.Rooms[id], _ = takeRoom(c.Rooms[id], p.Bytes)
			}
		}
	}
	for i, b := range c.Brokers {
		c.Brokers[i].DiskBytesAvail = max(0, b.DiskBytesAvail-arriving[b.ID])
	}
	return c
}

// planGoal plans what is left of a goal after so many moves.
func planGoal(v *View, c planner.Cluster, goal Goal, done int) (planner.Plan, error) {
	switch {
	case goal.saved != nil:
		return goal.saved.left(v, c), nil
	case goal.Kind == Decommission:
		return planUnloads(c, goal.Brokers)
	case goal.Kind == MoveTopic && done == 0:
		var to *int32
		if len(goal.Brokers) > 0 {
			to = &goal.Brokers[0]
		}
		return c.MoveTopic(goal.Topic, to, goal.Replicas)
	case goal.Kind == MoveTopic || goal.MovesMax > 0 && done >= goal.MovesMax:
		return planner.Plan{}, nil
	}
	c, barred := scoped(v, c, goal)
	plan, err := planRebalance(c, max(0, goal.MovesMax-done))
	(*findings)(&plan.Findings).barred(barred)
	return plan, err
}

// planRebalance counts each partition for its preferred leader. Kafka hands leadership back to that one within minutes,
// which would undo a balance of the present leaders.
func planRebalance(c planner.Cluster, movesMax int) (planner.Plan, error) {
	var elections []Move
	for _, p := range c.Partitions {
		isDisplaced := p.Leader >= 0 && p.Leader != p.Replicas[0] && slices.Contains(p.ISR, p.Replicas[0])
		if isDisplaced && !c.Fixed[p.PartitionID] {
			elections = append(elections, Move{PartitionID: p.PartitionID, From: p.Replicas, To: p.Replicas})
		}
	}
	plan, err := applied(c, elections).Rebalance(movesMax)
	isPlanned := map[partitionID]bool{}
	for _, m := range plan.Moves {
		isPlanned[m.PartitionID] = true
	}
	plan.Moves = append(plan.Moves, xslices.Filter(elections, func(m Move) bool { return !isPlanned[m.PartitionID] })...)
	if movesMax > 0 {
		plan.Moves = plan.Moves[:min(len(plan.Moves), movesMax)]
	}
	return plan, err
}

// planUnloads goes on beside partitions that have no leader, which stranded names.
func planUnloads(c planner.Cluster, brokers []int32) (planner.Plan, error) {
	plan, err := c.UnloadAll(brokers)
	plan.Findings = slices.DeleteFunc(plan.Findings, func(f Finding) bool { return f.Code == reasonNotInSync })
	return plan, err
}

// planTransient takes the journal and a proof's topics off the brokers that leave. Where that moves nothing, ofProof
// moves one topic of the proof: a proof whose records stayed where they were would say nothing about moves.
func planTransient(c planner.Cluster, goal Goal, prefix string) (needed, ofProof []Move, err error) {
	var plan planner.Plan
	if goal.Kind == Decommission {
		if plan, err = planUnloads(c, goal.Brokers); err != nil || len(plan.Moves) > 0 {
			return plan.Moves, nil, err
		}
		if needed = shrinkJournal(c, goal); needed != nil {
			return needed, nil, nil
		}
	}
	proof, isProving := xslices.Find(c.Partitions, func(p planner.Partition) bool { return isOfProof(p.Topic, prefix) })
	for _, replicas := range []bool{true, false} { // With as many replicas as brokers, only the leader can change.
		if err == nil && isProving && len(plan.Moves) == 0 {
			plan, err = c.MoveTopic(proof.Topic, nil, replicas)
		}
	}
	return nil, plan.Moves, err
}

func (l *findings) barred(partitions []string) {
	if len(partitions) > 0 {
		l.add(SeverityWarning, "NODE_STATE_CONFLICT", "cluster",
			"Kafka moves no partition that would keep a replica on a cordoned broker: "+some(partitions),
			"uncordon that broker, or decommission it too")
	}
}

// denied names every ACL that is missing for the moves.
func (l *findings) denied(v *View, moves []Move) {
	var topics []string
	for _, m := range moves {
		if v.deniedTopics[m.Topic] && len(adding(m)) > 0 && !slices.Contains(topics, m.Topic) {
			topics = append(topics, m.Topic)
		}
	}
	acls := slices.Clone(v.denied)
	if len(topics) > 0 {
		acls = append(acls, "AlterConfigs on Topic:"+some(topics))
	}
	if len(acls) > 0 {
		r := lacks(acls...)
		l.add(SeverityError, r.Reason, "cluster", r.Message, r.Advice)
	}
}

func (l *findings) voters(v *View, goal Goal) {
	for _, id := range xslices.Filter(v.Voters, goal.empties) {
		l.add(SeverityError, "QUORUM_AT_RISK", brokerResource(id).String(), "it is also a voter of the controller quorum",
			"take it out of the quorum first, with `kafka-metadata-quorum.sh remove-controller`, or choose another broker")
	}
}

// stranded blocks a decommission that could not end, before it has moved anything. Partitions without a leader do not:
// nothing can be done for them, and all others are short of a replica until they have moved.
func (l *findings) stranded(v *View, after planner.Cluster, goal Goal) {
	for _, id := range xslices.Filter(goal.Brokers, goal.empties) {
		var lost, stay []string
		for _, p := range after.Partitions {
			switch {
			case !slices.Contains(p.Replicas, id):
			case p.Leader < 0:
				lost = append(lost, p.String())
			default:
				stay = append(stay, p.String())
			}
		}
		object := brokerResource(id).String()
		if len(lost) > 0 {
			l.add(SeverityWarning, "PARTITIONS_OFFLINE", object,
				"it keeps "+some(lost)+", with no leader to copy from, and so will not be safe to remove",
				v.waysBack(offlineOn(after.Partitions, id)))
		}
		switch {
		case len(stay) == 0:
		case goal.saved != nil:
			l.add(SeverityError, reasonStale, object, "the plan leaves it a replica of "+some(stay), planAgain)
		case len(goal.Receivers) > 0:
			l.add(SeverityError, "NO_PLACEMENT", object, "no broker of --to can take its replica of "+some(stay),
				"name more brokers, in the same rack if there are racks, or see the other findings")
		default:
			l.add(SeverityError, "NO_PLACEMENT", object, "no other broker can take its replica of "+some(stay),
				"add a broker, in the same rack if there are racks, or see the other findings")
		}
	}
}

// racks counts the racks that replicas are known to be in.
func (v *View) racks(replicas []int32) int {
	seen := map[string]bool{"": true}
	for _, id := range replicas {
		b, _ := v.Broker(id)
		seen[b.Rack] = true
	}
	return len(seen) - 1
}

// fewerRacks warns of moves that give a rack up, as the planner lets those off a broker that is down. It does not block
// them: a replica in a shared rack is better than none.
func (l *findings) fewerRacks(v *View, moves []Move) {
	// Kafka 3.9 does not tell the rack of a broker that is down. It may have been one of its own.
	isHidden := func(id int32) bool { return v.isDown(id) && v.racks([]int32{id}) == 0 }
	narrowed := xslices.Filter(moves, func(m Move) bool {
		before := v.racks(m.From)
		return before > 0 && v.racks(m.To) < before+xslices.Count(without(m.From, m.To), isHidden)
	})
	if len(narrowed) > 0 {
		l.add(SeverityWarning, "NO_PLACEMENT", "cluster",
			"these partitions will be on fewer racks: "+some(xslices.Map(narrowed, Move.String)),
			"first add a broker in the rack of the one that leaves, or add it later and run `ister kafka rebalance`")
	}
}

// rackless names the brokers that stay and have no rack, where others have one.
func (l *findings) rackless(brokers []planner.Broker) {
	if !slices.ContainsFunc(brokers, func(b planner.Broker) bool { return b.Rack != "" }) {
		return
	}
	for _, b := range brokers {
		if b.Rack == "" && !b.Down && !b.Leaving {
			l.add(SeverityWarning, "NO_PLACEMENT", brokerResource(b.ID).String(),
				"it has no rack while others have, so it gets no replica that is the only one in its rack",
				"set its broker.rack, and restart it")
		}
	}
}

// idle names the brokers that stay and get nothing.
func (l *findings) idle(brokers []planner.Broker, keptEmpty []int32) {
	for _, b := range brokers {
		switch object := brokerResource(b.ID).String(); {
		case b.Leaving:
		case b.Down:
			l.add(SeverityWarning, reasonUnreachable, object, "it is down, and gets no replicas",
				"start it, or decommission it")
		case slices.Contains(keptEmpty, b.ID):
			l.add(SeverityWarning, "NODE_STATE_CONFLICT", object, "a decommission has emptied it, so it gets no replicas",
				fmt.Sprintf("run `ister kafka uncordon %d` if it is to stay", b.ID))
		case b.Cordoned:
			l.add(SeverityWarning, "NODE_STATE_CONFLICT", object, "it is cordoned, and gets no replicas",
				fmt.Sprintf("run `ister kafka uncordon %d` if it is to stay", b.ID))
		}
	}
}
