package backup

import (
	"context"
	"fmt"
	"slices"
)

// getChunk reads a chunk and compares it with its name.
func getChunk(ctx context.Context, store Store, place string, c chunk, buf []byte) ([]byte, error) {
	data, err := store.Get(ctx, place+c.name(), buf)
	if err != nil {
		return nil, err
	}
	if sumOf(data) != c.sum {
		return nil, damaged(place+c.name(), fmt.Sprintf("the chunk %s%s is damaged: its checksum differs", place, c.name()))
	}
	return data, nil
}

// Checked is what Verify found.
type Checked struct {
	Backup     string   `json:"backup"`
	Partitions int      `json:"partitions"`
	Bytes      int64    `json:"bytes"`
	Faults     []string `json:"faults,omitempty"`
}

// Verify reads a whole backup and checks that every offset is covered and every batch intact.
func Verify(ctx context.Context, o Options, m *Manifest) (Checked, error) {
	out := Checked{Backup: m.ID}
	lease, err := beginReading(ctx, o.Store, m.ID)
	if err != nil {
		return out, err
	}
	defer lease.release(ctx)
	t := newTally(o.Progress)
	var todo []func(context.Context) error
	for _, topic := range m.Topics {
		for i, part := range topic.Partitions {
			todo = append(todo, func(ctx context.Context) error {
				fault := verifyPartition(ctx, o.Store, place(topic.ID, int32(i)), part, t.add)
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				t.done(func() {
					if fault != nil {
						out.Faults = append(out.Faults, fmt.Sprintf("%s, partition %d: %v", topic.Name, i, fault))
					}
				})
				return nil
			})
		}
	}
	t.now.Partitions = len(todo)
	err = together(ctx, atOnce, todo)
	out.Partitions, out.Bytes = t.now.PartitionsDone, t.now.Bytes
	slices.Sort(out.Faults)
	return out, err
}

func verifyPartition(ctx context.Context, store Store, place string, part Partition, read func(int)) error {
	at := part.Start
	var buf []byte
	for i, name := range part.Chunks {
		one, ok := parseChunk(name, 0)
		switch {
		case !ok:
			return fmt.Errorf("the manifest names a chunk %q, which is no name of one", name)
		case one.first > at || i > 0 && one.first != at:
			return fmt.Errorf("the offsets from %d to %d are in no chunk", at, one.first)
		}
		data, err := getChunk(ctx, store, place, one, buf)
		if err != nil {
			return err
		}
		if err := verifyChunk(data, one); err != nil {
			return err
		}
		read(len(data))
		at, buf = one.next, data
	}
	if at < part.End {
		return fmt.Errorf("the offsets from %d to %d are in no chunk", at, part.End)
	}
	return nil
}

func verifyChunk(data []byte, c chunk) error {
	for at, rest := int64(-1), data; len(rest) > 0; {
		b, after, err := split(rest)
		switch {
		case err != nil:
			return err
		case b == nil:
			return fmt.Errorf("the chunk %s ends inside a batch", c.name())
		case !b.intact():
			return fmt.Errorf("offset %d: %w", b.first(), errDamaged)
		case b.first() < at || b.next() > c.next:
			return fmt.Errorf("the chunk %s has a batch of the offsets %d to %d where it does not belong", c.name(), b.first(), b.last())
		}
		at, rest = b.next(), after
	}
	return nil
}
