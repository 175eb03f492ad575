package dataplane

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

var _ peer.FetchHandler = (*Plane)(nil)

// View implements kafka.Backend. It is the control plane's newest image, which
// can be a moment ahead of what the replicas here have carried out.
func (p *Plane) View() dataapi.View {
	self, _ := p.control.Self()
	controller, _ := p.control.Controller()
	im := p.control.Image()
	gone, _ := p.gone.Load().([]model.NodeID)
	return dataapi.View{
		Image: im, Self: self, Controller: controller,
		Replaying: !p.ready.Load() && !p.current(im), Stale: !p.control.LeaseValid(), Gone: gone,
	}
}

// Propose implements kafka.Backend.
func (p *Plane) Propose(ctx context.Context, cmd metadata.Command) (any, error) {
	if err := metadata.CheckText(cmd); err != nil {
		return nil, err
	}
	return p.control.Propose(ctx, cmd)
}

// producerIDs is the rest of the block that the controller reserved.
type producerIDs struct {
	// turn is of capacity one and full while somebody uses the fields below. It is
	// kept while the controller is asked, which a mutex must not be: those who wait
	// can give up.
	turn       chan struct{}
	next, last model.ProducerID // [next, last)
	// spare is the block after that, so that new producers find ids while no controller answers.
	spare metadata.ProducersResult
}

// sparePause is the time between looks whether there is a spare block of producer ids.
const sparePause = time.Second

// spareLoop keeps a spare block of producer ids.
func (p *Plane) spareLoop() {
	for range sleep.Every(p.ctx, sparePause) {
		if !p.ready.Load() || !p.control.LeaseValid() || p.control.Image().Topics.Len() == 0 {
			continue
		}
		p.producers.turn <- struct{}{}
		there := p.producers.spare.Count > 0
		<-p.producers.turn
		if there {
			continue
		}
		ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
		block, err := p.reserveProducers(ctx)
		cancel()
		if err == nil { // else the next look tries again
			p.producers.turn <- struct{}{}
			p.producers.spare = block
			<-p.producers.turn
		}
	}
}

// reserveProducers asks the controller for a block of ids.
func (p *Plane) reserveProducers(ctx context.Context) (metadata.ProducersResult, error) {
	self, _ := p.control.Self()
	answer, err := p.control.Propose(ctx, &metadata.AllocateProducers{Node: self, Count: producerBlock})
	if err != nil {
		return metadata.ProducersResult{}, err
	}
	block, ok := answer.(*metadata.ProducersResult)
	if !ok || block.Count < 1 {
		return metadata.ProducersResult{}, refusal.New(refusal.InternalInconsistency, "", "the controller answered no block of producer ids", "")
	}
	return *block, nil
}

const (
	// reserveWait is how long a new producer waits for the controller to reserve a block.
	reserveWait = time.Second
	// drawnProducers is the first of the ids that no controller gives out, and how many of them there are.
	drawnProducers = 1 << 62
)

// anyProducers is a block from the controller, or one drawn at random when none answers: new producers must be able
// to write while the quorum is lost. Two of a thousand such blocks are the same with a chance of one in ten billion.
func (p *Plane) anyProducers(ctx context.Context) metadata.ProducersResult {
	if p.control.LeaseValid() {
		ctx, cancel := context.WithTimeout(ctx, reserveWait)
		defer cancel()
		if block, err := p.reserveProducers(ctx); err == nil {
			return block
		}
	}
	first := drawnProducers + rand.Int64N(drawnProducers/producerBlock)*producerBlock
	return metadata.ProducersResult{First: model.ProducerID(first), Count: producerBlock}
}

// AllocateProducerID implements kafka.Backend. Ids come in blocks, one command
// for many; what is left of a block at a stop is never used.
func (p *Plane) AllocateProducerID(ctx context.Context) (model.ProducerID, error) {
	ids := &p.producers
	select {
	case ids.turn <- struct{}{}:
		defer func() { <-ids.turn }()
	case <-ctx.Done():
		return model.NoProducer, ctx.Err()
	}
	if ids.next == ids.last {
		block := ids.spare
		ids.spare = metadata.ProducersResult{}
		if block.Count == 0 {
			block = p.anyProducers(ctx)
		}
		ids.next, ids.last = block.First, block.First+model.ProducerID(block.Count)
	}
	id := ids.next
	ids.next++
	return id, nil
}
