package node

import (
	"context"
	"fmt"
	"sync"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/internal/schema"
)

// storeVisit is a visit whose restores keep the meaning of schema ids. The store has no schemas.
type storeVisit struct {
	*remote.StoreVisit
	n *Node
}

// Restore implements adminapi.StoreVisit.
func (v storeVisit) Restore(
	ctx context.Context, prefix string, name *model.TopicName, isDryRun bool,
) (*metadata.Topic, []metadata.Head, error) {
	return v.StoreVisit.Restore(ctx, prefix, name, isDryRun, func(t remote.StoredRecords) error {
		// The values of ctx would put the request's receipt on the creation of the registry's topic.
		bare, cancel := context.WithCancel(context.Background())
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		return v.secureSchemaIDs(bare, t, isDryRun)
	})
}

// secureSchemaIDs runs before a topic is restored. It moves the registry to a range of ids of this cluster's own, which
// covers the records that are not read. It refuses the topic if a sample of its records would be decoded wrongly.
func (v storeVisit) secureSchemaIDs(ctx context.Context, t remote.StoredRecords, isDryRun bool) error {
	next := registry.FirstIDAfterRestore(v.n.control.Image().Cluster)
	reserve := func() error {
		if isDryRun {
			return nil
		}
		_, err := v.n.schemas.Change(ctx, registry.Reserve(next))
		if err != nil && refusal.As(err) == nil {
			return refusal.New(refusal.CoordinatorUnavailable, t.Name,
				"the schema registry has not reserved the ids in the records: "+err.Error(), "try again")
		}
		return err
	}
	// The reservation comes before the look at the registry, so that no id is taken after that look.
	if err := reserve(); err != nil {
		return err
	}
	here, err := v.n.schemas.State(ctx)
	if err != nil {
		return err
	}
	from, reached := registry.Origin{Topics: []string{t.Name.Kafka(), t.StoredAs.Kafka()}}, max(next, here.MaxID()+1)
	var mu sync.Mutex // guards next and clash
	var clash error
	err = t.Sample(ctx, func(batches []byte) {
		wrong, isMisread := here.Misreads(batches, from)
		highest := int32(0)
		registry.EachMention(batches, func(m schema.Mention) {
			if schema.IsWithinReach(m.ID, reached) {
				highest = max(highest, m.ID)
			}
		})
		mu.Lock()
		defer mu.Unlock()
		next = max(next, schema.NextIDAfter(highest))
		if isMisread {
			clash = refusal.New(refusal.TopicProtected, t.Name,
				fmt.Sprintf("the records of %s name the schema id %d, which only subjects of other topics have here, "+
					"such as %s", t.Name, wrong.ID, wrong.Subject),
				schema.ClashAdvice(t.Name.Kafka(), wrong.Subject))
		}
	})
	switch {
	case err != nil:
		return err
	case clash != nil:
		return clash
	}
	return reserve() // The old cluster may have used the same range.
}
