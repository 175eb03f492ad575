package dataplane

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

func init() { checks = append(checks, (*Checks).checkWrites) }

// refusedLasting is how long a partition has to refuse writes for that to be a state, and not a change of its leader.
const refusedLasting = 3 * time.Second

// refusedWrites is why a partition that is to be led here takes no batch, and since when.
type refusedWrites struct {
	why   *refusal.Refusal
	since time.Time
}

// errStalled stands for a batch that is neither refused nor answered.
var errStalled = refusal.New(refusal.OutcomeUnknown, "", "the disk does not finish a write or a sync", "")

// admits returns what produceOne would answer any batch with, by the same predicates. A full disk is left to
// DiskCheck, since it concerns the whole node. isKnown is false while somebody else holds the replica's lock.
func (c *Checks) admits(state *metadata.Partition, lease bool, now time.Time) (isKnown bool, err error) {
	if known := state.Impairment(state.Leader); known != nil && known.State == metadata.CopyStalled {
		if c.disk.full.Load() {
			return true, nil
		}
		return true, errStalled
	}
	l := c.host.local(state.ID)
	if l == nil || !l.leads.Load() {
		return true, errNotLeading(state.ID)
	}
	if !l.mu.TryLock() {
		return false, nil
	}
	defer l.mu.Unlock()
	if err := l.serving(model.NoEpoch); err != nil {
		return true, err
	}
	if l.condition.state == metadata.CopyStalled && !l.refused { // The controller has not heard of it yet.
		return true, errStalled
	}
	return true, l.replica.Admits(lease || l.followed(now))
}

// watchWrites notes which partitions refuse writes, among those that this node should lead.
// Only watchLoop calls it.
func (c *Checks) watchWrites(now time.Time) {
	self, _ := c.control.Self()
	lease := c.control.LeaseValid()
	before, refused := c.refusedWrites(), map[model.Partition]refusedWrites{}
	im := c.control.Image()
	for _, id := range c.mayRefuseWrites(im, lease) {
		state := im.Partition(id)
		if state == nil || state.Leader != self {
			continue
		}
		earlier, wasRefused := before[state.ID]
		isKnown, err := c.admits(state, lease, now)
		switch {
		case !isKnown && wasRefused:
			refused[state.ID] = earlier
		case err != nil && wasRefused:
			refused[state.ID] = refusedWrites{refusal.As(err), earlier.since}
		case err != nil:
			refused[state.ID] = refusedWrites{refusal.As(err), now}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refused = refused
}

// mayRefuseWrites lists the partitions that are worth asking. An idle leader takes writes while the lease holds.
func (c *Checks) mayRefuseWrites(im *metadata.Image, lease bool) []model.Partition {
	ids := im.ChangedSince(c.reconciled()).Partitions // that are not carried out yet
	locals := c.host.active()
	if !lease {
		locals = c.host.snapshot()
	}
	for _, l := range locals {
		ids = append(ids, l.id)
	}
	return ids
}

func (c *Checks) refusedWrites() map[model.Partition]refusedWrites {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refused
}

func (c *Checks) checkWrites() refusal.Findings { return c.judgeWrites(time.Now()) }

// judgeWrites names the partitions that have refused writes for refusedLasting, and still do.
func (c *Checks) judgeWrites(now time.Time) (found refusal.Findings) {
	self, _ := c.control.Self()
	im, lease := c.control.Image(), c.control.LeaseValid()
	refused, byReason := c.refusedWrites(), map[refusal.Reason][]model.Partition{}
	for id, r := range refused {
		state := im.Partition(id)
		if state == nil || state.Leader != self || now.Sub(r.since) < refusedLasting {
			continue
		}
		if isKnown, err := c.admits(state, lease, now); !isKnown || err != nil {
			byReason[r.why.Reason] = append(byReason[r.why.Reason], id)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		for _, t := range byTopic(im, byReason[reason]) {
			why, steps := explainRefusal(refused[t.ids[0]].why, t.topic.Name)
			found.Advise(refusal.SeverityError, "WRITES_REFUSED", refusal.OfTopic(t.topic.Name),
				fmt.Sprintf("broker %d takes no writes to %s: %s", self, t, why), steps...)
		}
	}
	return found
}

// explainRefusal puts a refusal into words for an operator. Its own advice is for a client.
func explainRefusal(r *refusal.Refusal, topic model.TopicName) (why string, steps advice.Advice) {
	describe := advice.Run("%s shows the replicas", "topics", "describe", topic.String())
	switch r.Reason {
	case refusal.NotLeader:
		return "it is the leader, and its replica is not open or waits for the remote store",
			advice.Advice{advice.Say("the broker's log says what the replica waits for"), describe}
	case refusal.NotEnoughReplicas:
		return r.Message + ", so it refuses acks=all and commits nothing",
			advice.Advice{advice.Do(advice.StartBroker, "bring the other replicas back"), describe}
	case refusal.LeaseExpired:
		return r.Message, advice.Advice{advice.Say("check the network between this broker and the others")}
	case errStalled.Reason:
		return r.Message, advice.Advice{advice.Say("check the disk of that broker; writes go on when it answers")}
	}
	return r.Message, advice.Advice{advice.Say(r.Advice)}
}
