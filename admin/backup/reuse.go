package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/client"
)

// A backup reuses a stored chunk only if the topic still has the same records at the chunk's offsets. A log that has
// lost its last records gives their offsets to new records. Leader epochs cannot rule this out: a restored snapshot or
// a recovered quorum repeats epochs, and older brokers do not know the epochs in the remote store.
//
// So the chunk's last batches, and the offsets after them, are read from the topic again. A log loses records only at
// its end, so if these batches match, all earlier batches match too. Transactions are the exception. A transaction
// whose commit marker was lost may since have been aborted, and the comparison then begins at its first record.

const (
	// probeBytes is how much of a chunk's end is compared, in whole batches, and also the size of each fetch for the
	// comparison.
	probeBytes = 64 << 10
	// manifestsRead bounds how many manifests a backup reads to find each topic's latest backup.
	manifestsRead = 16
)

// earlier is the chunks that earlier backups have stored of one partition.
type earlier struct {
	chunks []chunk
	// together names chunks that an earlier backup found in the log at the same time. If one of them still matches the
	// log, the chunks before it match too.
	together map[string]bool
}

// findEarlier returns the stored chunks that each partition of the topics may reuse, keyed by the partition's folder.
func findEarlier(ctx context.Context, store Store, have map[string][]chunk, topics []Topic) (
	map[string]earlier, error,
) {
	out := map[string]earlier{}
	last, err := lastSaved(ctx, store, slices.DeleteFunc(slices.Clone(topics), func(t Topic) bool {
		return t.isCompacted() || len(have) == 0
	}))
	for _, t := range topics {
		for i := range t.Partitions {
			at, saved := place(t.ID, int32(i)), last[t.ID]
			one := earlier{chunks: have[at], together: map[string]bool{}}
			if i < len(saved.Partitions) && saved.CompactionStops == t.CompactionStops {
				for _, name := range saved.Partitions[i].Chunks {
					one.together[name] = true
				}
			}
			// Compaction removes records anywhere in a log, and no comparison of its end shows that.
			one.chunks = slices.DeleteFunc(slices.Clone(one.chunks), func(c chunk) bool {
				return t.isCompacted() || t.CompactionStops > 0 && !one.together[c.name()]
			})
			out[at] = one
		}
	}
	return out, err
}

// lastSaved returns each topic, keyed by its id, as it is in the newest backup that compared the chunks that it reused.
func lastSaved(ctx context.Context, store Store, topics []Topic) (map[string]Topic, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	ids, err := IDs(ctx, store)
	if err != nil {
		return nil, err
	}
	found := map[string]Topic{}
	for _, id := range slices.Backward(ids[max(0, len(ids)-manifestsRead):]) {
		m, err := load(ctx, store, id)
		if err != nil || !m.Compared {
			continue // Without it more chunks are compared.
		}
		for _, t := range m.Topics {
			if _, isFound := found[t.ID]; !isFound {
				found[t.ID] = t
			}
		}
		if !slices.ContainsFunc(topics, func(t Topic) bool { return found[t.ID].ID == "" }) {
			break
		}
	}
	return found, ctx.Err()
}

// verdict is what a comparison found out about a chunk.
type verdict int

const (
	notCompared verdict = iota
	same
	different
	unreadable // Its records are copied again, into a chunk of the same offsets.
)

// usable returns a chain of consecutive chunks from the log start on, none of which is known to differ from the topic.
func (c *copying) usable(ctx context.Context, p Partition, have earlier) ([]chunk, error) {
	c.verdicts = map[string]verdict{}
	isDifferent := func(one chunk) bool { return c.verdicts[one.name()] == different }
	proven := int64(0) // Chunks of have.together that end here or before are the same.
	for {
		chain := reusable(have.chunks, p.Start, p.stable, c.fullBytes())
		for _, one := range slices.Backward(chain) {
			name := one.name()
			if c.verdicts[name] != notCompared || have.together[name] && one.next <= proven {
				continue
			}
			found, upTo, err := c.compare(ctx, one, p.Start)
			if err != nil {
				return nil, fmt.Errorf("compare %s with the last backup: %w", c.of, err)
			}
			if c.verdicts[name] = found; found == same && have.together[name] {
				proven = max(proven, upTo)
			}
		}
		if !slices.ContainsFunc(chain, isDifferent) {
			return chain, nil
		}
		have.chunks = slices.DeleteFunc(have.chunks, isDifferent)
	}
}

// compare compares one chunk with the topic. If they match, the log is also known to be unchanged before proven.
func (c *copying) compare(ctx context.Context, one chunk, start int64) (_ verdict, proven int64, _ error) {
	data, isIntact, err := c.readChunk(ctx, one)
	if err != nil {
		return notCompared, 0, err
	}
	first, from := max(one.first, start), one.next-1
	if isIntact {
		from = max(first, tailOf(data))
	}
	got, err := c.probing().digest(ctx, c.of, from, one.next)
	if before := max(first, got.abortedFrom); err == nil && isIntact && before < from {
		from = before
		got, err = c.digest(ctx, c.of, from, one.next)
	}
	switch {
	case err != nil:
		return notCompared, 0, err
	case !isIntact && got.reach <= one.next:
		return unreadable, 0, nil
	case !isIntact || got.sum != sumOf(batchesFrom(data, from)):
		return different, 0, nil
	case got.sum == sumOf(nil): // Offsets without records say nothing about those before them.
		return same, 0, nil
	}
	return same, min(from, got.abortedFrom), nil
}

// readChunk may be called only while no chunk is being filled.
func (c *copying) readChunk(ctx context.Context, one chunk) (data []byte, isIntact bool, err error) {
	data, err = getChunk(ctx, c.store, c.place, one, c.data)
	c.data = data[:0]
	if client.IsReason(err, ReasonDamaged) || errors.Is(err, ErrNotFound) {
		return nil, false, nil
	}
	return data, err == nil, err
}

// reuse makes a stored chunk part of the backup. If the chunk is damaged, its records are copied again, starting at
// from. The same records get the same object name, so this also repairs the earlier backups.
func (c *copying) reuse(ctx context.Context, one chunk, from int64) (err error) {
	found := c.verdicts[one.name()]
	isIntact := found != unreadable
	if found == notCompared && !c.trustsStore {
		if _, isIntact, err = c.readChunk(ctx, one); err != nil {
			return err
		}
	}
	if !isIntact {
		c.damaged = append(c.damaged, c.place+one.name())
		return c.run(ctx, from, one.next, readCommitted)
	}
	c.chunks, c.reused = append(c.chunks, one.name()), c.reused+one.bytes
	return nil
}

// tailOf returns the offset at which the comparison of a chunk's end begins, or -1 if the chunk has no batches.
func tailOf(data []byte) int64 {
	from := int64(-1)
	for b, rest, _ := split(data); b != nil; b, rest, _ = split(rest) {
		if from = b.first(); len(rest) < probeBytes {
			break
		}
	}
	return from
}

// batchesFrom leaves out the batches that end before an offset.
func batchesFrom(data []byte, from int64) []byte {
	for b, rest, _ := split(data); b != nil && b.next() <= from; b, rest, _ = split(data) {
		data = rest
	}
	return data
}

// digested describes the committed batches in a range of offsets of a log.
type digested struct {
	sum   string // as sumOf gives it for their bytes in a chunk; empty if some were deleted meanwhile
	reach int64  // the offset after the last of them
	// abortedFrom is the first offset of the oldest aborted transaction that overlaps the range. Without one, it is the
	// end of the range.
	abortedFrom int64
}

func (c *cluster) digest(ctx context.Context, p partitionOf, from, end int64) (digested, error) {
	out, sum := digested{abortedFrom: end}, sha256.New()
	expired, err := c.read(ctx, p, from, end, readCommitted, func(got fetched, at int64) (int64, error) {
		if list := got.aborted.coming; len(list) > 0 {
			out.abortedFrom = min(out.abortedFrom, list[0].FirstOffset)
		}
		return got.each(at, end, func(b batch, _ int64) error {
			if !b.isGap() {
				sum.Write(b)
				out.reach = b.next()
			}
			return nil
		})
	})
	if expired == 0 {
		out.sum = hex.EncodeToString(sum.Sum(nil)[:sumBytes])
	}
	return out, err
}

// probing returns a copy of c for reading a few batches, with small fetches and no rate limit.
func (c *cluster) probing() *cluster {
	out := &cluster{
		client: c.client, admin: c.admin, limit: unlimited(), fetchBytes: probeBytes,
		isDeleted: c.isDeleted,
	}
	out.fetchFrom = out.fetch
	return out
}
