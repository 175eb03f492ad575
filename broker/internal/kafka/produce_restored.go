package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// admitRestored checks the records of a partition whose topic comes back from a backup. A request
// may bring many batches of one partition then, as they were stored.
func (p *produceCall) admitRestored(part *producePart, topic *metadata.Topic) {
	switch {
	case p.call.isShutOut(topic):
		part.refuse(kerr.NotLeaderForPartition, "the topic is being restored from a backup, and opens when it is whole")
		return
	case len(part.records) == 0:
		part.refuse(kerr.InvalidRecord, "there are no records to restore")
		return
	case p.transactional:
		part.refuse(kerr.InvalidRecord, "the topic is being restored from a backup, and takes no other records until that is done")
		return
	}
	if err := record.CheckRestored(part.records); err != nil {
		part.refuseRecords(err)
		part.message = "the topic is being restored from a backup, and takes no other records until that is done: " + part.message
		return
	}
	part.slot = len(p.req.Partitions)
	p.req.Partitions = append(p.req.Partitions, dataapi.ProducePartition{
		ID:       model.Partition{Topic: topic.ID, Index: part.index},
		Restored: part.records,
	})
}
