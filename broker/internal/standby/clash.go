package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/internal/schema"
)

// meanings is what one look at both registries has found.
type meanings struct {
	// here is this cluster's registry after the ids were reserved, or nil if there was nothing to look for.
	here *registry.State
	from registry.Origin
	// unread is why the source's registry could not be read.
	unread error
	// failed is why this cluster's registry could not be read or changed.
	failed error
	// problem describes the ids that do not mean here what they mean at the source.
	problem string
	// hasClash reports that an id of the source topic's subjects stands for another schema here.
	hasClash bool
}

func originOf(t *metadata.Topic, theirs *registry.State) registry.Origin {
	return registry.Origin{Registry: theirs, Topics: []string{t.Name.Kafka(), t.Follows.Topic}}
}

// admit refuses batches with a record that would be decoded by another schema here. ids are those in the batches.
func (m meanings) admit(batches []byte, ids []int32) error {
	if m.here == nil {
		return nil
	}
	isUnverified := func(id int32) bool { return len(m.here.Users(id)) > 0 && len(m.from.Users(id)) == 0 }
	if errors.Is(m.unread, context.DeadlineExceeded) && slices.ContainsFunc(ids, isUnverified) {
		return fmt.Errorf("the next records wait until their schema ids can be compared with the source's: %w", m.unread)
	}
	if !slices.ContainsFunc(ids, func(id int32) bool { return m.here.Clashes(id, m.from) }) {
		return nil
	}
	wrong, isMisread := m.here.Misreads(batches, m.from)
	switch {
	case !isMisread:
		return nil
	case len(m.from.Users(wrong.ID)) > 0:
		return fmt.Errorf("the next records are not copied, since their schema id %d stands for another schema here. %s",
			wrong.ID, takenAdvice(wrong.Subject))
	}
	return fmt.Errorf("the next records are not copied, since only subjects of other topics have their schema id %d "+
		"here, such as %s; %s", wrong.ID, wrong.Subject, schema.ClashAdvice(m.from.Topics[0], wrong.Subject))
}

func takenAdvice(subject string) string {
	return fmt.Sprintf("Follow the topic in another cluster. Or, if no record here needs the subject %s, run ister "+
		"admin schemas delete %[1]s and repeat that with --permanent: until the promotion, the source's schemas then "+
		"take its ids", subject)
}
