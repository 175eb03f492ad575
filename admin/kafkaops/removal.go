package kafkaops

import (
	"context"
	"maps"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Removal says whether brokers can be stopped for good.
type Removal struct {
	SafeToRemove bool      `json:"safe_to_remove"`
	Blockers     []Finding `json:"blockers"`
	// Running are the brokers that still have to be stopped, and Unregistered those that this call has unregistered.
	Running      []int32 `json:"running"`
	Unregistered []int32 `json:"unregistered"`
}

// Removal judges a look at all topics. It is safe only if the brokers hold nothing, by the metadata and by their own
// word, if every partition is whole without them, and if no proof stands against it. Nothing else decides that.
func (v *View) Removal(brokers ...int32) *Removal {
	l := append(findings{}, xslices.Map(v.unproven, Proof.blocker)...)
	if v.journalErr != nil {
		why := causeOf("proof", v.journalErr)
		l.add(SeverityError, reasonUnknown, why.Object, "one may have failed: "+why.Message, why.Remedy)
	}
	l.voters(v, Goal{Kind: Decommission, Brokers: brokers})
	block := func(code, object string, names []string, what, remedy string) {
		if len(names) > 0 {
			l.add(SeverityError, code, object, what+" "+some(names), remedy)
		}
	}
	for _, b := range v.Brokers {
		object, isLeaving := brokerResource(b.ID).String(), slices.Contains(brokers, b.ID)
		if !b.Down && v.Dirs[b.ID] == nil {
			l = append(l, v.silenceOf(b.ID).Finding)
		}
		for _, d := range xslices.Filter(v.Dirs[b.ID], func(d LogDir) bool { return d.IsFailed }) {
			remedy := replaceDisk
			if isLeaving {
				remedy = "if that is why it leaves, and nothing else blocks, stop it and repeat the command"
			}
			l.add(SeverityError, reasonUnknown, object, failedDir(d)+", so what is in it is unknown", remedy)
		}
		if !isLeaving {
			continue
		}
		held := v.names(func(p planner.Partition) bool { return slices.Contains(p.Replicas, b.ID) })
		offline := offlineOn(v.Partitions, b.ID)
		lost := xslices.Map(offline, planner.Partition.String)
		block("NODE_HOLDS_REPLICAS", object, without(held, lost), "it holds a replica of",
			"run `ister kafka decommission "+number(b.ID)+"`")
		block("NODE_HOLDS_REPLICAS", object, lost, "there is no leader from which to copy its replica of",
			v.waysBack(offline))
		logs := xslices.Map(slices.Collect(maps.Keys(v.stored[b.ID])), partitionID.String)
		if len(held) == 0 {
			block("NODE_HOLDS_REPLICAS", object, logs, "it still has the log of", "wait a moment and repeat")
		}
	}
	block("NODE_HAS_MOVES", "cluster", xslices.Map(slices.Collect(maps.Keys(v.Moving)), partitionID.String),
		"replicas are being moved for", "wait until the moves have ended")
	block(reasonOffline, "cluster", v.names(func(p planner.Partition) bool { return p.Leader < 0 }),
		"there is no leader for", "start the brokers that hold them")
	block("NOT_IN_SYNC", "cluster", v.names(func(p planner.Partition) bool {
		return v.Moving[p.PartitionID] == nil && len(without(without(p.Replicas, p.ISR), brokers)) > 0
	}), "a replica is out of sync for", "start the brokers that are down, or wait until the replicas have caught up")
	block(reasonUnknown, "cluster", v.hidden(), "brokers have logs that the metadata does not show:",
		"repeat; if it stays, the user lacks the ACL Describe on their topics")
	running := append([]int32{}, xslices.Filter(brokers, func(id int32) bool { return !v.isDown(id) })...)
	return &Removal{SafeToRemove: len(l) == 0, Blockers: l, Running: running, Unregistered: []int32{}}
}

// Remove judges the removal of brokers anew. If it is safe and all of them are down, it unregisters them. One that runs
// is never unregistered: its controlled shutdown would wait for five minutes in vain.
func (c *Cluster) Remove(ctx context.Context, brokers ...int32) (*Removal, error) {
	v, err := c.kafka.look(ctx, nil)
	if err != nil {
		return nil, err
	}
	removal := v.Removal(brokers...)
	if !removal.SafeToRemove || len(removal.Running) > 0 {
		return removal, nil
	}
	var absent []int32
	for _, id := range brokers {
		wasRegistered, err := c.kafka.unregister(ctx, id)
		if err != nil {
			return removal, err
		}
		// If the look has shown the broker, an earlier attempt has unregistered it, whose answer was lost.
		if _, isShown := v.Broker(id); wasRegistered || isShown {
			removal.Unregistered = append(removal.Unregistered, id)
		} else {
			absent = append(absent, id)
		}
	}
	if len(absent) > 0 {
		removal.SafeToRemove = false // The id may be mistyped, and the broker that was meant may be full.
		return removal, refuse(adminv1.Refusal_NOT_FOUND, "NODE_NOT_FOUND",
			"broker "+some(xslices.Map(absent, number))+" is not registered",
			"check the id; a broker that has been unregistered needs nothing more")
	}
	return removal, c.forgetUnregistered(ctx, brokers)
}

// forgetUnregistered takes the configs of brokers that will not come back out of the journal.
func (c *Cluster) forgetUnregistered(ctx context.Context, brokers []int32) error {
	r := c.newRun(Goal{}, Options{})
	if err := r.journal.load(ctx); err != nil {
		return err
	}
	isTheirs := func(s setting) bool { return !s.isList() && slices.Contains(brokers, s.Broker) }
	if !slices.ContainsFunc(r.journal.last.State.Settings, isTheirs) {
		return nil
	}
	if err := r.awaitLease(ctx); err != nil {
		return err
	}
	r.adopt()
	r.forget(isTheirs)
	r.state.Emptied = without(r.state.Emptied, brokers)
	return r.amend(ctx)
}
