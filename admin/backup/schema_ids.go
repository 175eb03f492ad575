package backup

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/feature/schema"
)

// schemaHeaders are the headers that can carry a record's schema id instead of the first bytes of its key or value.
var schemaHeaders = []string{"__key_schema_id", "__value_schema_id"}

// schemaIDs reads the records that the backup has of some topics, and returns the sought ids that they may name.
func schemaIDs(ctx context.Context, store Store, topics []Topic, sought map[int32]bool) (map[int32]bool, error) {
	ids := map[int32]bool{}
	var mu sync.Mutex // guards ids
	var todo []func(context.Context) error
	for _, t := range topics {
		for i, p := range t.Partitions {
			todo = append(todo, func(ctx context.Context) (err error) {
				var data []byte
				for _, name := range p.Chunks {
					one, _ := parseChunk(name, 0)
					if data, err = getChunk(ctx, store, place(t.ID, int32(i)), one, data); err != nil {
						return fmt.Errorf("look for the schema ids of %s: %w", t.Name, err)
					}
					found := schemaIDsIn(data, p.Start, sought)
					mu.Lock()
					for id := range found {
						ids[id] = true
					}
					mu.Unlock()
				}
				return nil
			})
		}
	}
	return ids, together(ctx, atOnce, todo)
}

// schemaIDsIn returns the sought ids in some batches. It skips batches that cannot be decompressed, since no consumer
// could find an id in them either.
func schemaIDsIn(data []byte, from int64, sought map[int32]bool) map[int32]bool {
	ids := map[int32]bool{}
	note := func(field []byte) {
		if id, _, hasID := schema.Split(field); hasID && sought[id] {
			ids[id] = true
		}
	}
	unpacker := kgo.DefaultDecompressor()
	for b, rest, _ := split(data); b != nil; b, rest, _ = split(rest) {
		read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from},
			&kmsg.FetchResponseTopicPartition{RecordBatches: b}, unpacker, nil)
		for _, r := range read.Records {
			note(r.Key)
			note(r.Value)
			for _, h := range r.Headers {
				if slices.Contains(schemaHeaders, h.Key) {
					note(h.Value)
				}
			}
		}
	}
	return ids
}
