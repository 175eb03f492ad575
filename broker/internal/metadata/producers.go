package metadata

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&AllocateProducers{}, "allocate_producers", Repeatable)
	registerResult(&ProducersResult{}, "producers")
	registerRecord(&ProducersAllocated{}, "producers_allocated")
}

// AllocateProducers reserves a block of producer ids for a node.
// Result: ProducersResult.
type AllocateProducers struct {
	Node  model.NodeID `json:"node"`
	Count int          `json:"count"`
}

// maxProducerBlock bounds one AllocateProducers.
const maxProducerBlock = 10_000

func (c *AllocateProducers) decide(im *Image, _ Env) (Decision, error) {
	if c.Count < 1 || c.Count > maxProducerBlock {
		return Decision{}, refusal.New(refusal.InvalidArgument, "count",
			fmt.Sprintf("count is %d, expected 1 to %d", c.Count, maxProducerBlock), "")
	}
	return Decision{
		Records: []Record{&ProducersAllocated{Next: im.NextProducer + model.ProducerID(c.Count)}},
		Result:  &ProducersResult{First: im.NextProducer, Count: c.Count},
	}, nil
}

// ProducersResult is the reserved block [First, First+Count).
type ProducersResult struct {
	First model.ProducerID `json:"first"`
	Count int              `json:"count"`
}

// producersPerMilli is more producer ids than a cluster gives out in a millisecond, on average over its life.
const producersPerMilli = 1000

// unusedProducer is an id beyond all that were given out after a snapshot with this image was taken. It goes by the
// clock, since the same snapshot may be restored twice.
func (im *Image) unusedProducer(now time.Time) model.ProducerID {
	return max(im.NextProducer+skippedProducers, model.ProducerID(now.UnixMilli()*producersPerMilli))
}

// ProducersAllocated moves the next free producer id.
type ProducersAllocated struct {
	Next model.ProducerID `json:"next"`
}

func (r *ProducersAllocated) apply(d *draft) { d.image.NextProducer = r.Next }
