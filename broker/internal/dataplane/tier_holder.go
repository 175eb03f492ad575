package dataplane

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/tier"
)

// Replicas of a tiered partition start at different offsets, so a follower may have what the store has lost and its
// leader lacks. Only a leader can replace a manifest, so that follower has to lead.

// ledDamage is the damage of a partition that is led here, with the followers' logs taken into account, or nil.
// The holder is a follower that can mend some of it, or NoNode.
func (l *local) ledDamage(im *metadata.Image) (_ *tier.Damage, holder model.NodeID) {
	own, state, head := l.tier.damage.Load(), im.Partition(l.id), im.Head(l.id)
	if own == nil || head == nil || !l.leads.Load() { // Without a head, tiering was switched off since.
		return nil, model.NoNode
	}
	self, _ := l.plane.control.Self()
	l.mu.Lock()
	defer l.mu.Unlock()
	if own.GiveUpTo == 0 || state == nil || l.log == nil || l.log.LogStart() <= head.Start {
		return own, model.NoNode
	}
	d, least := *own, l.log.LogStart()
	for _, id := range state.Replicas {
		if id == self {
			continue
		}
		switch start, isKnown := l.startOf(id, state.LeaderEpoch); {
		case !isKnown || !im.Unfenced(id):
			d.Awaits = id
		case start < least || start == least && holder != model.NoNode && !model.HasNode(state.ISR, holder):
			least, holder = start, id
		}
	}
	if holder != model.NoNode && least <= max(d.MendableFrom, head.Start) {
		d.Awaits = holder
	} else {
		holder = model.NoNode
	}
	if d.GiveUpTo = min(d.GiveUpTo, least); d.Awaits != model.NoNode {
		d.GiveUpTo = 0
	}
	return &d, holder
}

// startOf is the log start of a follower, if it has fetched in a leader epoch. Under mu.
func (l *local) startOf(id model.NodeID, epoch model.LeaderEpoch) (start model.Offset, isKnown bool) {
	for _, f := range l.follows { // The latest session comes last.
		if at := f.position; f.session.from.Node == id && at.LeaderEpoch == epoch {
			start, isKnown = at.LogStart, true
		}
	}
	return start, isKnown
}

// yieldToHolder hands leadership to an in-sync follower that can mend the store. Its log starts earlier than this one,
// so leadership never goes round in a circle. What fails is tried again after the next repair.
func (l *local) yieldToHolder(ctx context.Context) {
	p, im := l.plane, l.plane.control.Image()
	_, holder := l.ledDamage(im)
	_, leads := l.leaderOf(im)
	state := im.Partition(l.id)
	if holder == model.NoNode || !leads || !p.control.LeaseValid() || !model.HasNode(state.ISR, holder) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	// As the preferred leader it keeps the lead for an upload of any length.
	if im.Level >= metadata.Level4 && state.Replicas[0] != holder {
		order := slices.Concat([]model.NodeID{holder}, model.WithoutNode(state.Replicas, holder))
		_, _ = p.control.Propose(ctx, &metadata.Reassign{
			Actor: "tiered storage", Changes: []metadata.Reassignment{{Partition: l.id, To: order}}, OnlyReorder: true,
		})
	}
	_, _ = p.control.Propose(ctx, &metadata.ElectLeaders{
		Elections: []metadata.Election{{Partition: l.id, Leader: holder}},
	})
}
