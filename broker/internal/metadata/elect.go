package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&ElectLeaders{}, "elect_leaders", Repeatable)
	registerResult(&ElectResult{}, "elect")
}

// CopyState says what is wrong with one copy of a partition.
type CopyState string

// The states. A node reports them with ReportCopies; a copy without one is whole.
const (
	// CopyWhole is only reported, never kept: it takes an earlier state back.
	CopyWhole CopyState = ""
	// CopyStalled holds everything, but its disk takes no writes now: it hangs, or is full.
	CopyStalled CopyState = "stalled"
	// CopyCut lost the end of its log in a recovery. That was a torn write, or
	// records that had been acknowledged: the node cannot tell which.
	CopyCut CopyState = "cut"
	// CopyIncomplete is known to lack committed records.
	CopyIncomplete CopyState = "incomplete"
	// CopyBroken can be neither read nor written until its node restarts.
	CopyBroken CopyState = "broken"
)

// Suspect reports that the copy may lack committed records. It counts for nothing until
// a leader has found that it holds what the leader's log holds.
func (s CopyState) Suspect() bool { return s == CopyCut || s == CopyIncomplete }

// Impairment is why one copy of a partition may not lead like the others, and how far
// its log reaches.
type Impairment struct {
	Node  model.NodeID      `json:"node"`
	State CopyState         `json:"state"`
	Epoch model.LeaderEpoch `json:"epoch"` // of the last record; NoEpoch without one
	End   model.Offset      `json:"end"`   // log end offset
}

// presumedEnd is the End of a cut that no node has reported: the controller presumes it after an unclean stop. Its
// Epoch is one without a leader, so the last leader reaches farthest among copies that may all lack records.
const presumedEnd model.Offset = -1

func (i Impairment) isPresumed() bool { return i.State == CopyCut && i.End == presumedEnd }

// Disregards reports that a node's word on its copy changes nothing for now. A log that has lost what it never synced
// looks whole, so the node cannot lift a presumed cut. That ends with the next election.
func (p *Partition) Disregards(id model.NodeID, reported CopyState) bool {
	known := p.Impairment(id)
	return known != nil && known.isPresumed() && p.Leader == model.NoNode && !reported.Suspect()
}

// setImpairment replaces what a changed partition says of one copy.
func (p *Partition) setImpairment(now Impairment) {
	p.Impaired = slices.DeleteFunc(slices.Clone(p.Impaired), func(i Impairment) bool { return i.Node == now.Node })
	if now.State != CopyWhole {
		p.Impaired = append(p.Impaired, now)
		slices.SortFunc(p.Impaired, func(a, b Impairment) int { return int(a.Node) - int(b.Node) })
	}
}

// compareReach orders two copies by how far they reach: the later leader epoch, then
// the higher end. A copy that reaches as far as another one that holds everything
// committed holds everything committed too, as in a raft election.
func compareReach(a, b Impairment) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.End, b.End))
}

// Impairment is what is known to be wrong with a member's copy, or nil.
func (p *Partition) Impairment(id model.NodeID) *Impairment {
	for i := range p.Impaired {
		if p.Impaired[i].Node == id {
			return &p.Impaired[i]
		}
	}
	return nil
}

// Member reports whether a replica counted when the latest records were committed,
// so that its copy, unless it is impaired, holds every committed record.
func (p *Partition) Member(id model.NodeID) bool {
	return model.HasNode(p.ISR, id) || model.HasNode(p.Eligible, id)
}

// Whole reports whether a replica holds every committed record, as far as is known.
func (p *Partition) Whole(id model.NodeID) bool {
	i := p.Impairment(id)
	return p.Member(id) && (i == nil || !i.State.Suspect() && i.State != CopyBroken)
}

// mayLead reports whether a member's copy is whole. That of the leader counts as such:
// the others follow it, whatever it lacks.
func (p *Partition) mayLead(id model.NodeID) bool { return id == p.Leader || p.Impairment(id) == nil }

// InSync is how many members of the ISR count towards min ISR: the leader, and those
// that hold everything committed and can be written.
func (p *Partition) InSync() int {
	return xslices.Count(p.ISR, p.inSync)
}

// inSync reports whether a member of the ISR counts towards min ISR.
func (p *Partition) inSync(id model.NodeID) bool {
	i := p.Impairment(id)
	return i == nil || id == p.Leader || !i.State.Suspect() && i.State != CopyBroken
}

// ChooseLeader picks the leader for a partition: the first unfenced ISR member whose
// copy is whole, Target before the rest while a move runs, and nodes that are not on
// their way out before those that are. Nodes that clients cannot reach come last. NoNode when there is none.
func (im *Image) ChooseLeader(p *Partition) model.NodeID {
	return im.choose(p, func(id model.NodeID) bool { return model.HasNode(p.ISR, id) && p.Impairment(id) == nil })
}

// choose is the first unfenced replica that is able, by the order of ChooseLeader.
func (im *Image) choose(p *Partition, able func(model.NodeID) bool) model.NodeID {
	order := append(slices.Clone(p.Target), p.Replicas...)
	second, last := model.NoNode, model.NoNode
	for _, id := range order {
		if !im.Unfenced(id) || !able(id) {
			continue
		}
		if im.IsUnreachable(id) {
			last = cmp.Or(last, id)
			continue
		}
		if staying(im.Nodes[id].State) && !model.HasNode(p.Removing, id) {
			return id
		}
		if second == model.NoNode {
			second = id
		}
	}
	return cmp.Or(second, last)
}

func staying(s NodeState) bool {
	return s == NodeActive || s == NodeCordoned || s == NodeJoining
}

// bestLeader is who may lead a partition whose leader is gone: a whole copy of the ISR;
// a whole copy that left the ISR when nothing could be committed without it; a copy
// whose disk stalls; and of copies that recovery cut the one that reaches farthest.
func (im *Image) bestLeader(p *Partition) model.NodeID {
	if id := im.ChooseLeader(p); id != model.NoNode {
		return id
	}
	if id := im.choose(p, func(id model.NodeID) bool { return p.Member(id) && p.Impairment(id) == nil }); id != model.NoNode {
		return id
	}
	stalled := func(id model.NodeID) bool {
		i := p.Impairment(id)
		return p.Member(id) && i != nil && i.State == CopyStalled
	}
	if im.Unfenced(p.Leader) && stalled(p.Leader) {
		return p.Leader // handing over to another stalled disk helps nobody
	}
	if id := im.choose(p, stalled); id != model.NoNode {
		return id
	}
	return im.farthest(p)
}

// farthest is a live cut copy that no other member can exceed. Without one it is NoNode, and the partition waits: every
// copy that is here may be damaged, so a member that is away may be the only one with some acknowledged records.
func (im *Image) farthest(p *Partition) model.NodeID {
	var best *Impairment
	for i := range p.Impaired {
		c := &p.Impaired[i]
		if c.State == CopyCut && im.Unfenced(c.Node) && (best == nil || compareReach(*c, *best) > 0) {
			best = c
		}
	}
	if best == nil {
		return model.NoNode
	}
	for _, id := range slices.Concat(p.ISR, p.Eligible) {
		c := p.Impairment(id)
		if c == nil || !c.State.Suspect() || c.State == CopyCut && compareReach(*c, *best) > 0 {
			return model.NoNode
		}
	}
	return best.Node
}

// lead gives a changed partition its best leader, in a new leader epoch if it is
// another one. A leader from outside the ISR begins an ISR of its own; those that were
// in it hold everything committed still, and stay eligible.
func (im *Image) lead(p *Partition) {
	leader := im.bestLeader(p)
	if leader != model.NoNode && !model.HasNode(p.ISR, leader) {
		p.Eligible = model.SortNodes(model.WithoutNode(append(slices.Clone(p.Eligible), p.ISR...), leader))
		p.ISR = []model.NodeID{leader}
	}
	if leader != p.Leader {
		p.Leader = leader
		p.LeaderEpoch++
	}
}

// leaveISR takes nodes out of the ISR of a changed partition. When it falls below min
// ISR by that, nothing is committed from here on, so those that left hold everything
// committed: they stay eligible to lead (KIP-966).
func (im *Image) leaveISR(p *Partition, isr []model.NodeID) {
	left := slices.DeleteFunc(slices.Clone(p.ISR), func(id model.NodeID) bool { return model.HasNode(isr, id) })
	p.ISR = isr
	if p.InSync() < im.MinISR(p) {
		p.Eligible = model.SortNodes(append(slices.Clone(p.Eligible), left...))
	}
}

// tidy drops what a changed partition need not remember. Once the ISR is at min ISR
// again and has a leader, records are committed without the eligible replicas. Only
// members can lead, so nobody asks what another copy lacks; but that it cannot be written
// is remembered, since its leader may take it for one that is idle.
func (im *Image) tidy(p *Partition) *Partition {
	enough := p.Leader != model.NoNode && p.InSync() >= im.MinISR(p)
	if len(p.Eligible) > 0 {
		p.Eligible = slices.DeleteFunc(slices.Clone(p.Eligible), func(id model.NodeID) bool {
			known := p.Impairment(id)
			isPassedOver := known != nil && known.isPresumed()
			return enough || isPassedOver || !model.HasNode(p.Replicas, id) || model.HasNode(p.ISR, id)
		})
	}
	if len(p.Impaired) > 0 {
		p.Impaired = slices.DeleteFunc(slices.Clone(p.Impaired), func(i Impairment) bool { return !p.remembers(i) })
	}
	if len(p.Eligible) == 0 {
		p.Eligible = nil
	}
	if len(p.Impaired) == 0 {
		p.Impaired = nil
	}
	return p
}

func (p *Partition) remembers(i Impairment) bool {
	return p.Member(i.Node) || !i.State.Suspect() && model.HasNode(p.Replicas, i.Node)
}

// WhyOffline says what a partition without a leader waits for, and what helps; "" while it
// has one.
func (im *Image) WhyOffline(p *Partition) string {
	if p.Leader != model.NoNode {
		return ""
	}
	var away, unclean, cut, incomplete, lost []string
	for _, id := range slices.Concat(p.ISR, p.Eligible) {
		i := p.Impairment(id)
		switch {
		case !im.Unfenced(id):
			away = append(away, id.String())
		case i != nil && i.isPresumed():
			unclean = append(unclean, id.String())
		case i != nil && i.State == CopyCut:
			cut = append(cut, id.String())
		case i != nil && i.State == CopyIncomplete:
			incomplete = append(incomplete, id.String())
		case i != nil:
			lost = append(lost, fmt.Sprintf("%s (%s)", id, i.State))
		}
	}
	var out []string
	if len(away) > 0 {
		out = append(out, fmt.Sprintf("waits for node %s, which may hold the newest records: start it, or see `topics recover` if it is lost for ever", strings.Join(away, " or ")))
	}
	if len(unclean) > 0 {
		out = append(out, fmt.Sprintf("node %s stopped uncleanly, and may lack records that it had not synced",
			strings.Join(unclean, ", ")))
	}
	if len(cut) > 0 {
		out = append(out, fmt.Sprintf("the copy on node %s was cut by a recovery and may lack records: "+
			"the longest copy leads once all members can be compared, or once you accept the loss with `topics recover`",
			strings.Join(cut, ", ")))
	}
	if len(incomplete) > 0 {
		out = append(out, fmt.Sprintf("the replica on node %s has lost committed records, which `verify` names: "+
			"put its files back and restart the broker, or accept the loss with `topics recover`",
			strings.Join(incomplete, ", ")))
	}
	if len(lost) > 0 {
		out = append(out, fmt.Sprintf("the copy on node %s cannot lead: see the log of the node", strings.Join(lost, ", ")))
	}
	return strings.Join(out, "; ")
}

// Election is one wanted hand-over. Leader NoNode means the best choice by
// itself (preferred first).
type Election struct {
	Partition model.Partition `json:"partition"`
	Leader    model.NodeID    `json:"leader"`
	Outage    Outage          `json:"outage,omitempty"` // for AcceptLoss
	// MayBeEligible also accepts an eligible replica as the successor of a leader.
	MayBeEligible bool `json:"may_be_eligible,omitempty"`
}

// Outage is the leader epoch in which a person has accepted a partition's loss. If the partition has had a leader
// since, other records are at stake. It is nil in the commands of releases before format level 7.
type Outage = *model.LeaderEpoch

// IsInOutage reports that a partition still has no leader, and has had none since the loss was accepted.
func (p *Partition) IsInOutage(accepted Outage) bool {
	return p != nil && p.Leader == model.NoNode && (accepted == nil || *accepted == p.LeaderEpoch)
}

// ElectResult has one reason per election, in order; "" is success.
type ElectResult struct {
	Refusals []string `json:"refusals"`
}

// ElectLeaders hands partition leaderships over. Each is refused alone unless
// the wanted leader is an unfenced member of the ISR, or is eligible where that is accepted. Result: ElectResult.
type ElectLeaders struct {
	Elections []Election `json:"elections"`
	// AcceptLoss, which a person asks for, takes any live replica that can be written as the leader of
	// a partition that has none. Records that only others hold are lost.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

func (c *ElectLeaders) decide(im *Image, _ Env) (Decision, error) {
	var d Decision
	result := &ElectResult{}
	done := map[model.Partition]bool{}
	for _, e := range c.Elections {
		p := im.Partition(e.Partition)
		reason := refusal.Reason("")
		switch {
		case p == nil:
			reason = refusal.PartitionNotFound
		case done[e.Partition]:
			reason = refusal.StalePartitionEpoch
		case c.AcceptLoss:
			np := im.recovered(p, e.Leader)
			if np == nil || !p.IsInOutage(e.Outage) {
				reason = refusal.UncleanRefused
				break
			}
			d.Records = append(d.Records, &PartitionChanged{Partition: np})
			done[e.Partition] = true
		case e.MayBeEligible && im.canSucceed(p, e.Leader):
			d.Records = append(d.Records, &PartitionChanged{Partition: im.succeeded(p, e.Leader)})
			done[e.Partition] = true
		default:
			leader := e.Leader
			if leader == model.NoNode {
				leader = im.ChooseLeader(p)
			}
			switch {
			case leader == model.NoNode, !model.HasNode(p.ISR, leader), !im.Unfenced(leader), !p.mayLead(leader):
				reason = refusal.NotInSync
			case leader != p.Leader:
				d.Records = append(d.Records, &PartitionChanged{Partition: im.elected(p, leader)})
				done[e.Partition] = true
			}
		}
		result.Refusals = append(result.Refusals, string(reason))
	}
	d.Result = result
	return d, nil
}

// canSucceed reports that an eligible replica is up and whole, in a partition that has a leader.
func (im *Image) canSucceed(p *Partition, id model.NodeID) bool {
	return p.Leader != model.NoNode && model.HasNode(p.Eligible, id) && im.Unfenced(id) && p.Impairment(id) == nil
}

// succeeded is the partition under an eligible replica. The former leader is not fenced, so it stays in the ISR as after
// any hand-over: nothing is committed without it until the successor drops it.
func (im *Image) succeeded(p *Partition, leader model.NodeID) *Partition {
	np := im.elected(p, leader)
	np.ISR = model.SortNodes(append(slices.Clone(p.ISR), leader))
	return im.tidy(np)
}

// HasStalledLeader reports that the leader's own copy takes no writes, by its report.
func (p *Partition) HasStalledLeader() bool {
	known := p.Impairment(p.Leader)
	return known != nil && known.State == CopyStalled
}

// recovered is a partition without a leader under one whose copy may lack committed records. What it
// holds is from now on what is committed: the others follow it when they come back. Nil when the
// partition has a leader, or this one cannot lead.
func (im *Image) recovered(p *Partition, leader model.NodeID) *Partition {
	i := p.Impairment(leader)
	if p.Leader != model.NoNode || !im.Unfenced(leader) || !model.HasNode(p.Replicas, leader) || i != nil && i.State == CopyBroken {
		return nil
	}
	np := im.elected(p, leader)
	np.ISR, np.Eligible = []model.NodeID{leader}, nil
	np.Impaired = slices.DeleteFunc(slices.Clone(p.Impaired), func(i Impairment) bool { return i.Node == leader })
	np.LossEpoch = np.LeaderEpoch
	return im.tidy(np)
}
