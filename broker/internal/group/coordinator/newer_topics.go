package coordinator

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// metadataWait leaves the node that asks time for the commit.
	metadataWait = 2 * time.Second
	metadataPoll = 5 * time.Millisecond
)

// awaitPartitions returns once this node's metadata has had each of the partitions that another node names. That node's
// metadata may be newer. A position in a topic that is unknown here would pass for one in a deleted topic, and be
// dropped with the next change of topics. If the topic really is deleted, the caller finds that out when it retries.
func (c *Coordinator) awaitPartitions(ctx context.Context, partitions ...model.Partition) error {
	ctx, cancel := context.WithTimeout(ctx, metadataWait)
	defer cancel()
	for _, id := range partitions {
		for c.cfg.Control.Image().Partition(id) == nil {
			if sleep.For(ctx, metadataPoll) != nil {
				return errUnavailable
			}
		}
	}
	return nil
}
