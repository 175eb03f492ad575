package coordinator

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// A transaction hangs when its partition has no marker for it and no coordinator knows of it, so that read_committed
// consumers would wait for ever. In normal operation this can happen in only one way: the disk was full when records
// were deleted, and the node restarted. The log then cannot know whether the marker was among the deleted records. So
// the leaders look for hanging transactions, and end them.
//
// An accepted loss also leaves hanging transactions, if it takes the end of a log with the marker, or the coordinator's
// records. These are called orphans, and are looked for much sooner.

const (
	hangingInterval = time.Minute
	// hangingSlack is how much longer than the longest transaction timeout a transaction must be silent to count as
	// hanging.
	hangingSlack = 5 * time.Minute
	// orphanInterval is the time between two searches for orphans.
	orphanInterval = 5 * time.Second
)

// suspect is an open transaction that may be an orphan. Each further leader change or loss makes it a new suspect,
// which is checked again.
type suspect struct {
	segment.OpenTransaction
	partition model.Partition
	// leaderEpoch is the partition's, and coordinatorLosses grows when the coordinators' topic loses records.
	leaderEpoch       model.LeaderEpoch
	coordinatorLosses int64
}

// endOrphans aborts the silent transactions that have outlived a leader or a loss, and that no coordinator knows. It
// returns the transactions that a coordinator does know, so that the coordinators are asked about each only once.
func (c *Coordinator) endOrphans(ctx context.Context, known map[suspect]bool) map[suspect]bool {
	stillKnown := map[suspect]bool{}
	im := c.cfg.Control.Image()
	for _, s := range suspectsIn(im, c.cfg.Log.SilentTransactions(abortSilence)) {
		at := txn.PartitionOf(im.Topics.Get(s.partition.Topic).Name.Kafka(), s.partition)
		if known[s] || ctx.Err() == nil && c.abortUnlessKnown(ctx, openIn{s.Producer, at}, s.Epoch) {
			stillKnown[s] = true
		}
	}
	return stillKnown
}

// lossesOf is a number that grows with each accepted loss in a topic. It is 0 before the first.
func lossesOf(im *metadata.Image, name model.TopicName) (losses int64) {
	if t := im.Topic(name); t != nil {
		for _, p := range t.Partitions {
			losses += int64(p.LossEpoch)
		}
	}
	return losses
}

func suspectsIn(im *metadata.Image, silent map[model.Partition][]segment.OpenTransaction) (out []suspect) {
	losses := lossesOf(im, model.TransactionsTopic)
	for id, transactions := range silent {
		p := im.Partition(id)
		if p == nil || im.Topics.Get(id.Topic).Name == model.OffsetsTopic {
			continue
		}
		for _, t := range transactions {
			if t.LeaderEpoch < p.LeaderEpoch || losses > 0 {
				out = append(out, suspect{t, id, p.LeaderEpoch, losses})
			}
		}
	}
	return out
}

// abortUnlessKnown aborts a transaction unless a coordinator still owes it a marker, and reports whether one does. If a
// step fails, the next search retries it.
func (c *Coordinator) abortUnlessKnown(ctx context.Context, open openIn, epoch model.ProducerEpoch) (isKnown bool) {
	// abortSilence keeps a later transaction safe only if the question and the marker take no longer than this.
	ctx, cancel := context.WithTimeout(ctx, abortTimeout)
	defer cancel()
	known, err := statemachine.AskAll(ctx, c.cfg.Control, c.cfg.Peers, c, model.TransactionsTopic, coveringHere, open)
	if err == nil && len(known) == 0 {
		_ = c.abortHanging(ctx, open, epoch)
	}
	return err == nil && len(known) > 0
}

// endHanging ends the hanging transactions of the partitions led here.
func (c *Coordinator) endHanging(ctx context.Context) {
	silence := c.limits().TimeoutMax + hangingSlack
	silent := c.cfg.Log.SilentTransactions(silence)
	im := c.cfg.Control.Image()
	for id, transactions := range silent {
		topic := im.Topics.Get(id.Topic)
		if topic == nil || topic.Name == model.OffsetsTopic {
			continue // in the log of groups, what is pending follows from the records alone
		}
		at := txn.PartitionOf(topic.Name.Kafka(), id)
		for _, t := range transactions {
			c.abortUnlessKnown(ctx, openIn{t.Producer, at}, t.Epoch)
		}
	}
}
