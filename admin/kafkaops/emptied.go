package kafkaops

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// keepEmpty has plans take the brokers that the journal remembers for cordoned, although Kafka does not.
func (v *View) keepEmpty(emptied []int32) {
	for i, b := range v.Brokers {
		if !b.Cordoned && slices.Contains(emptied, b.ID) {
			v.Brokers[i].Cordoned, v.keptEmpty = true, append(v.keptEmpty, b.ID)
		}
	}
}

// toKeepEmpty lists the live brokers that leave, and that neither a cordon nor the journal keeps empty yet.
func (v *View) toKeepEmpty(goal Goal) []int32 {
	return xslices.Filter(goal.Brokers, func(id int32) bool { return goal.empties(id) && !v.isClosed(id) })
}

// rememberEmptied enters the emptied brokers that have no cordon into the state. first is the call's first look, and
// last that of its last plan.
func (r *run) rememberEmptied(first, last *View) {
	for _, id := range without(r.emptied, r.state.Emptied) {
		// The last look may be older than our cordon, so Kafka's answer to that counts too.
		isTaken := slices.Contains(r.cordons, id) && r.refused[configKey{brokerResource(id), cordonedDirs}] == nil
		hasCordon := last.isCordoned(id) || isTaken && !last.isDown(id)
		mayBeMistyped := slices.Contains(first.unseen, id)
		if !hasCordon && !mayBeMistyped {
			r.state.Emptied = append(slices.Clip(r.state.Emptied), id)
		}
	}
}

// forgetEmptied lets plans fill brokers again, and reports whether the journal had any of them.
func (c *Cluster) forgetEmptied(ctx context.Context, brokers ...int32) (wasKept bool, _ error) {
	r := c.newRun(Goal{}, Options{})
	if err := r.journal.load(ctx); err != nil {
		return false, err
	}
	// Where there is nothing to forget, a call that runs is no obstacle.
	if kept := r.journal.last.State.Emptied; len(without(kept, brokers)) == len(kept) {
		return false, nil
	}
	if err := r.awaitLease(ctx); err != nil {
		return true, err
	}
	r.adopt()
	r.state.Emptied = without(r.state.Emptied, brokers)
	return true, r.amend(ctx)
}

// forgetUnregistered frees the ids of brokers that this call has unregistered.
func (r *run) forgetUnregistered(ctx context.Context, brokers []int32) {
	if len(without(r.state.Emptied, brokers)) == len(r.state.Emptied) {
		return
	}
	lasting := context.WithoutCancel(ctx)
	err := insist(lasting, func() error {
		_, err := r.cluster.forgetEmptied(lasting, brokers...)
		return err
	})
	if err != nil {
		r.found.add(SeverityWarning, reasonUnknown, "topic "+JournalTopic,
			"it may still keep broker "+some(xslices.Map(brokers, number))+" empty: "+err.Error(),
			"if a new broker gets that id, run `ister kafka uncordon` for it")
	}
}

// shrinkJournal takes the journal off the brokers that leave, where no other broker can take those replicas. It may
// outlast the call, and would then keep them from being removed.
func shrinkJournal(c planner.Cluster, goal Goal) []Move {
	p := find(c.Partitions, partitionID{Topic: JournalTopic})
	if p == nil {
		return nil
	}
	staying := without(p.Replicas, goal.Brokers)
	if len(staying) == len(p.Replicas) || len(without(p.ISR, goal.Brokers)) == 0 {
		return nil
	}
	return []Move{{PartitionID: p.PartitionID, From: p.Replicas, To: staying}}
}
