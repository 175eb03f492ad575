package backup

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/feature/schema"
)

// idSurvey is what the records of a restore say of schema ids.
type idSurvey struct {
	// saved has the ids that the backup has schemas for, and savedNext is the next id of its registry.
	saved     map[int32]bool
	savedNext int32
	// readHere reads the cluster's registry. It is not called unless a record seems to name an id.
	readHere func() (registryIndex, error)

	mu sync.Mutex // guards the fields below
	// named are the ids of saved that the records name.
	named map[int32]bool
	// highest is the highest id in the records that the cluster's registry could come to give out; 0: there is none.
	highest int32
	// clash is the refusal for an id that the backup has no schema for, and only other topics have in the cluster.
	clash error
}

// registryIndex is the content of a registry by id.
type registryIndex struct {
	next  int32
	users map[int32][]client.Schema
}

// surveyIDs reads all records that are to be restored.
func (r *restore) surveyIDs(ctx context.Context) (*idSurvey, error) {
	all := r.manifest.allSchemas()
	s := &idSurvey{saved: map[int32]bool{}, savedNext: all.NextID, named: map[int32]bool{}}
	for _, v := range all.Versions {
		s.saved[v.ID] = true
	}
	s.readHere = sync.OnceValues(func() (registryIndex, error) {
		export, err := r.Admin.Schemas().Export(ctx)
		here := registryIndex{next: export.NextID, users: map[int32][]client.Schema{}}
		for _, v := range export.Versions {
			here.users[v.ID] = append(here.users[v.ID], v)
		}
		if err != nil && !r.what.WithoutSchemas {
			return here, fmt.Errorf("read the schema registry, or restore with --without-schemas: %w", err)
		}
		return here, nil
	})
	var todo []func(context.Context) error
	for _, t := range topicsOf(r.pending()) {
		names := []string{t.KafkaName, r.manifest.savedAs(t).KafkaName}
		for i, p := range t.Partitions {
			todo = append(todo, func(ctx context.Context) (err error) {
				var data []byte
				for _, name := range p.Chunks {
					one, _ := parseChunk(name, 0)
					if data, err = getChunk(ctx, r.Store, place(t.ID, int32(i)), one, data); err != nil {
						return fmt.Errorf("look for the schema ids of %s: %w", t.Name, err)
					}
					if err := s.add(data, p.Start, names); err != nil {
						return err
					}
				}
				return nil
			})
		}
	}
	return s, together(ctx, chunksHeldMax, todo)
}

// add looks at some batches of a topic, which has the first of names in the cluster and the second in the backup.
func (s *idSurvey) add(data []byte, from int64, names []string) (err error) {
	isDone := map[int32]bool{}
	eachMention(data, from, func(m schema.Mention) {
		if isDone[m.ID] || err != nil {
			return
		}
		var here registryIndex
		if here, err = s.readHere(); err != nil {
			return
		}
		users := here.users[m.ID]
		isOwn := func(v client.Schema) bool { return !schema.IsOfOtherTopic(v.Subject, names...) }
		mayClash := !s.saved[m.ID] && len(users) > 0 && !slices.ContainsFunc(users, isOwn)
		clashes := mayClash && m.IsReal(func() *schema.Schema { return parseAlone(users[0]) }, false)
		isDone[m.ID] = clashes || !mayClash
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.saved[m.ID] {
			s.named[m.ID] = true
		}
		if schema.IsWithinReach(m.ID, max(here.next, s.savedNext)) {
			s.highest = max(s.highest, m.ID)
		}
		if clashes {
			s.clash = &client.Refusal{
				Kind: adminv1.Refusal_PRECONDITION, Reason: client.ReasonSchemaConflict, Subject: names[0],
				Message: fmt.Sprintf("the records of %s name the schema id %d, which the backup has no schema for, and "+
					"only subjects of other topics have here, such as %s", names[0], m.ID, users[0].Subject),
				Advice: schema.ClashAdvice(names[0], users[0].Subject),
			}
		}
	})
	return err
}

// parseAlone returns nil for a schema that cannot be parsed without its references.
func parseAlone(s client.Schema) *schema.Schema {
	parsed, err := schema.Parse(schema.Source{Type: schema.Type(s.Type), Text: s.Text})
	if err != nil {
		return nil
	}
	return parsed
}

// eachMention calls look for each schema id that some batches seem to name. It skips batches that cannot be
// decompressed, since no consumer could find an id in them either.
func eachMention(data []byte, from int64, look func(schema.Mention)) {
	unpacker := kgo.DefaultDecompressor()
	for b, rest, _ := split(data); b != nil; b, rest, _ = split(rest) {
		read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from},
			&kmsg.FetchResponseTopicPartition{RecordBatches: b}, unpacker, nil)
		for _, r := range read.Records {
			var keyHeader, valueHeader []byte
			for _, h := range r.Headers {
				switch h.Key {
				case schema.KeyHeader:
					keyHeader = h.Value
				case schema.ValueHeader:
					valueHeader = h.Value
				}
			}
			schema.EachMention(r.Key, r.Value, keyHeader, valueHeader, look)
		}
	}
}
