package coordinator

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// A transaction hangs when its partition has no marker and no coordinator knows of it, so that readers of committed records would
// wait for ever. Nothing here leaves one, but for a disk that was full when records were deleted and the node restarted: then the
// log cannot know whether the marker was among them. So the leaders look for such transactions, and end them.

const (
	hangingInterval = time.Minute
	// hangingSlack is how much longer than the longest timeout nothing must have been written.
	hangingSlack = 5 * time.Minute
)

// endHanging ends the hanging transactions of the partitions led here.
func (c *Coordinator) endHanging(ctx context.Context) {
	silence := c.limits().TimeoutMax + hangingSlack
	silent := c.cfg.Log.SilentTransactions(silence)
	if len(silent) == 0 {
		return
	}
	all, err := c.AllTransactions(ctx)
	if err != nil {
		return // a coordinator that did not answer may know of them
	}
	isOpen := map[model.ProducerID]bool{}
	for _, t := range all {
		isOpen[t.Producer] = isOpen[t.Producer] || t.Phase == txn.Ongoing || t.Phase == txn.PrepareCommit || t.Phase == txn.PrepareAbort
	}
	im := c.cfg.Control.Image()
	for id, transactions := range silent {
		topic := im.Topics[id.Topic]
		if topic == nil || topic.Name == model.OffsetsTopic {
			continue // in the log of groups, what is pending follows from the records alone
		}
		at := model.TopicPartition{Topic: topic.Name.Kafka(), Partition: id.Index}
		for _, t := range transactions {
			if isOpen[t.Producer] {
				continue
			}
			marker := record.Marker{Producer: t.Producer, Epoch: t.Epoch, Decision: record.NoDecision, Silence: silence}
			if left, err := c.end(ctx, endRequest{marker, []model.TopicPartition{at}}); err == nil && len(left) == 0 {
				c.cfg.Logger.Warn("hanging transaction aborted", "topic", at.Topic, "partition", int(at.Partition), "producer", int64(t.Producer))
			}
		}
	}
}
