package realnode

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// fragileTopic has two replicas, of which one is enough to write. A recovery may lose what is not in the store.
	fragileTopic = "fragile"
	// stepBound is how long a fault waits for each of its steps. Other faults may be in its way.
	stepBound = 8 * time.Second
	// impatience is how long the operator lets fragileTopic be without a leader.
	impatience = 500 * time.Millisecond
)

// waitFor polls for a condition that need not come about.
func (c *cluster) waitFor(bound time.Duration, holds func() bool) bool {
	for end := time.Now().Add(bound); c.ctx.Err() == nil && time.Now().Before(end); {
		if holds() {
			return true
		}
		_ = sleep.For(c.ctx, watchInterval)
	}
	return false
}

// leaveShortReplica takes the power from the follower of fragileTopic until the store has more than that, and then from
// its leader, until the operator has made the short replica the leader.
func leaveShortReplica(c *cluster, f fault) func() {
	l := c.tiering.logs[2]
	p := c.image().Partition(l.id)
	if p == nil || len(p.Replicas) != 2 || p.Leader == model.NoNode {
		return nil
	}
	leader, follower := c.machineOf(p.Leader), c.machineOf(p.Replicas[1-slices.Index(p.Replicas, p.Leader)])
	if leader == nil || follower == nil {
		return nil
	}
	follower.powerOff(f.seed)
	l.mu.Lock()
	sent := int64(l.sent)
	l.mu.Unlock()
	isShort := c.waitFor(stepBound, func() bool { return l.uploadedEnd() > sent })
	follower.on()
	if !isShort {
		return nil
	}
	leader.powerOff(f.seed)
	if c.waitFor(stepBound, func() bool {
		now := c.image().Partition(l.id)
		return now != nil && now.Leader != p.Leader && now.Leader != model.NoNode
	}) {
		c.count("leaders that were behind the store", 1)
	}
	leader.on()
	return nil
}

// recoverWhenLeaderless is an operator who accepts the loss of records as soon as a partition has no leader. He waits
// only for a node that was cut off to stop acting as its leader, since that one would acknowledge records on its own.
func (t *tiering) recoverWhenLeaderless(l *tieredLog) {
	c := t.load.cluster
	for since := time.Now(); !t.load.isOver(); _ = sleep.For(c.ctx, 2*watchInterval) {
		im := c.image()
		p := im.Partition(l.id)
		if p == nil || p.Leader != model.NoNode || c.actsAsLeader(l.id) || im.Revision < t.heads.revision() {
			since = time.Now()
		}
		if time.Since(since) < impatience {
			continue
		}
		from := int64(0)
		if head := im.Head(l.id); head != nil {
			from = int64(head.End)
		}
		l.beginLoss(from)
		l.endLoss(c.operator.recoverLog(l, p.LeaderEpoch))
	}
}

// recoverLog accepts the loss of records until a log has a leader after the given epoch, and returns its epoch.
func (o *operator) recoverLog(l *tieredLog, epoch model.LeaderEpoch) model.LeaderEpoch {
	o.do("recover "+l.topic, func(ctx context.Context, url string) error {
		if p := o.cluster.image().Partition(l.id); p != nil && p.Leader != model.NoNode && p.LeaderEpoch > epoch {
			epoch = p.LeaderEpoch
			return nil
		}
		request := &adminv1.RecoverTopicRequest{Name: "/default/" + l.topic, AcceptDataLoss: true}
		if _, err := o.topics(url).RecoverTopic(ctx, request); err != nil {
			return err
		}
		return errNoLeader
	})
	return epoch
}

func (c *cluster) actsAsLeader(id model.Partition) bool {
	for _, m := range c.all() {
		if n := m.running(); n != nil {
			for _, r := range n.Replicas() {
				if r.Partition == id && r.Leads {
					return true
				}
			}
		}
	}
	return false
}

// recoverCluster comes after all other checks, which leave the machines off. One voter stays off while the others
// upload more. Then these are lost for ever, and the cluster is recovered with the old metadata of that one. Nothing
// that was in the store may be lost, and none of its offsets given out again.
func (t *tiering) recoverCluster(stopped *stoppedCluster) {
	c, l := t.load.cluster, t.logs[0]
	voters, replicas := stopped.voters, stopped.image.Partition(l.id).Replicas
	var survivor *machine
	var others []*machine
	for _, m := range c.all() {
		id, isMember := stopped.ids[m]
		switch {
		case survivor == nil && model.HasNode(voters, id) && model.HasNode(replicas, id):
			survivor = m
		case isMember:
			others = append(others, m)
		}
	}
	if survivor == nil || len(voters) < 3 {
		return
	}
	for _, s := range t.load.streams {
		t.load.consumer.PurgeTopicsFromConsuming(s.topic) // Topics that are not tiered may lose records now.
	}
	c.sayf("%v stays off", survivor)
	for _, m := range others {
		m.on()
	}
	uploadsMore := func(when string) bool {
		before := l.uploadedEnd()
		return takes(t.logs[:1], 2*outageRecords, when) && c.until("upload "+when, healBound, func() string {
			if end := l.uploadedEnd(); end < before+outageRecords {
				return fmt.Sprintf("%v is in the store up to offset %d", l, end)
			}
			return ""
		})
	}
	if !uploadsMore("after a restart of all nodes but one") {
		return
	}
	for _, m := range others {
		m.powerOff(c.setup.Seed)
		m.loseForGood()
	}
	l.beginLoss(l.uploadedEnd())
	c.watcher.isOutdated.Store(true)
	survivor.on()
	if !c.operator.recoverCluster() || !c.operator.lowerMinISR(l.topic) {
		return
	}
	l.endLoss(c.operator.recoverLog(l, model.NoEpoch))
	// The producer's sequence numbers have a gap now, and its addresses are those of lost nodes.
	l.producer.Close()
	l.producer = t.load.producer()
	if _, _, err := l.producer.ProducerID(c.ctx); err != nil {
		c.fail("live", "a producer gets no id from the recovered cluster: %v", err)
	}
	if uploadsMore("after the recovery of the cluster") && t.readers[0].readAll(true) {
		l.judgeOrder()
		c.judgeObjects()
		c.count("clusters recovered with old metadata", 1)
	}
}

func (o *operator) recoverCluster() bool {
	return o.do("recover the cluster", func(ctx context.Context, url string) error {
		plan, err := o.nodes(url).RecoverCluster(ctx, &adminv1.RecoverClusterRequest{DryRun: true})
		if err == nil {
			request := &adminv1.RecoverClusterRequest{Confirmation: plan.GetConfirmation(), AcceptDataLoss: true}
			_, err = o.nodes(url).RecoverCluster(ctx, request)
		}
		return err
	})
}

func (o *operator) lowerMinISR(topic string) bool {
	return o.do("lower min ISR of "+topic, func(ctx context.Context, url string) error {
		config := map[string]string{metadata.KeyMinISR: "1"}
		_, err := o.topics(url).AlterTopic(ctx, &adminv1.AlterTopicRequest{Name: "/default/" + topic, Config: config})
		return err
	})
}
