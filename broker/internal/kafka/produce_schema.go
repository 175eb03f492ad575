package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Schemas is the schema registry as producers meet it.
type Schemas interface {
	// Validate judges a batch by the schema settings of its topic. It refuses with *record.BadRecords or
	// record.ErrInvalid. After any other error the batch is not known to be good or bad.
	Validate(ctx context.Context, topic *metadata.Topic, batch record.Checked) error
}

var errNoRegistry = errors.New("this listener has no schema registry")

// validate reports whether a batch follows the schemas that its topic asks for, and otherwise refuses the partition.
func (p *produceCall) validate(ctx context.Context, part *producePart, t *metadata.Topic, batch record.Checked) bool {
	err := errNoRegistry
	if schemas := p.call.connection.cfg.Schemas; schemas != nil {
		err = schemas.Validate(ctx, t, batch)
	}
	switch {
	case err == nil:
		return true
	case errors.As(err, new(*record.BadRecords)), errors.Is(err, record.ErrInvalid):
		part.refuseRecords(err)
	default: // Every client retries this code, and knows that nothing was appended.
		part.refuse(kerr.NotEnoughReplicas, "the records could not be validated: "+err.Error())
	}
	return false
}
