package backup

import (
	"slices"
	"testing"
)

// filled is the header of a batch that has a record at each of its offsets.
func filled(first, next int64) batch {
	b := gap(first, next)
	h := b.header()
	h.NumRecords = int32(next - first)
	b.seal(h)
	return b
}

// Compaction joins batches that lost all their records into one gap, which may reach beyond the end of a backup.
func TestCopyEndsInsideAGap(t *testing.T) {
	for name, records := range map[string]batch{
		"a gap":           slices.Concat(filled(0, 3), gap(3, 9)),
		"no batch at all": slices.Concat(filled(0, 3), filled(9, 10)),
	} {
		c := &copying{cluster: &cluster{}, copied: func(int) {}}
		next, err := c.take(t.Context(), fetched{records: records, aborted: newAborted(nil)}, 0, 5)
		if err != nil || next != 5 {
			t.Errorf("%s: reached offset %d: %v", name, next, err)
		}
		if err := verifyChunk(c.data, newChunk(0, 5, 0, c.data)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The first backup ended at offset 3. Compaction then made one gap of the offsets 0 to 4, which the second one read.
func TestRestoreGoesOnInsideAGap(t *testing.T) {
	w := &writing{part: Partition{End: 7}}
	for _, data := range []batch{filled(0, 3), slices.Concat(gap(0, 5), filled(5, 7))} {
		if err := w.chunk(t.Context(), data); err != nil {
			t.Fatal(err)
		}
	}
	if want := slices.Concat(filled(0, 3), gap(3, 5), filled(5, 7)); !slices.Equal(w.pending, want) {
		t.Errorf("got %x, want %x", w.pending, want)
	}
}
