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
	"github.com/ister-mq/ister/internal/schema"
)

// idSurvey is what the records of a restore say of schema ids.
type idSurvey struct {
	// saved has the ids that the backup has schemas for.
	saved map[int32]bool
	// here is the cluster's registry by id. hereNext is its next id, and savedNext that of the backup's registry.
	here                map[int32][]client.Schema
	hereNext, savedNext int32

	mu sync.Mutex // guards the fields below
	// hasIDs reports that any record seems to name an id.
	hasIDs bool
	// named are the ids of saved that the records name.
	named map[int32]bool
	// highest is the highest id in the records that the cluster's registry could come to give out; 0: there is none.
	highest int32
	// clash is the refusal for an id that the backup has no schema for, and only other topics have in the cluster.
	clash error
}

// surveyIDs reads all records that are to be restored.
func (r *restore) surveyIDs(ctx context.Context) (*idSurvey, error) {
	all := r.manifest.allSchemas()
	s := &idSurvey{saved: map[int32]bool{}, savedNext: all.NextID, named: map[int32]bool{}}
	for _, v := range all.Versions {
		s.saved[v.ID] = true
	}
	export, unread := r.Admin.Schemas().Export(ctx)
	s.here, s.hereNext = map[int32][]client.Schema{}, export.NextID
	for _, v := range export.Versions {
		s.here[v.ID] = append(s.here[v.ID], v)
	}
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
					s.add(data, p.Start, names)
				}
				return nil
			})
		}
	}
	if err := together(ctx, chunksHeldMax, todo); err != nil {
		return nil, err
	}
	if unread != nil && s.hasIDs && !r.what.WithoutSchemas { // Records without ids need no registry.
		return nil, fmt.Errorf("read the schema registry, or restore with --without-schemas: %w", unread)
	}
	return s, nil
}

// add looks at some batches of a topic, which has the first of names in the cluster and the second in the backup.
func (s *idSurvey) add(data []byte, from int64, names []string) {
	isDone := map[int32]bool{}
	eachMention(data, from, func(m schema.Mention) {
		if isDone[m.ID] {
			return
		}
		users := s.here[m.ID]
		isOwn := func(v client.Schema) bool { return !schema.IsOfOtherTopic(v.Subject, names...) }
		mayClash := !s.saved[m.ID] && len(users) > 0 && !slices.ContainsFunc(users, isOwn)
		clashes := mayClash && m.IsReal(func() *schema.Schema { return parseAlone(users[0]) }, false)
		isDone[m.ID] = clashes || !mayClash
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hasIDs = true
		if s.saved[m.ID] {
			s.named[m.ID] = true
		}
		if schema.IsWithinReach(m.ID, max(s.hereNext, s.savedNext)) {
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
