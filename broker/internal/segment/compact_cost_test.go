package segment

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Each garbage collection delays the requests of all other topics.
func TestCompactionAllocatesLittleOfWhatItReads(t *testing.T) {
	cfg := testConfig(newMemory(t))
	cfg.SegmentBytes = 1 << 20
	l := mustOpen(t, cfg)
	for range 40 {
		mustAppend(t, l, record.Build(record.BuildOptions{}, record.Rec{Key: []byte("k"), Value: make([]byte, 400<<10)}), 0)
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	report := mustCompact(t, l, everythingClean())
	runtime.ReadMemStats(&after)
	if allocated := int64(after.TotalAlloc - before.TotalAlloc); allocated > report.Read/8 {
		t.Errorf("it read %d bytes and allocated %d", report.Read, allocated)
	}
}

// Only the dirty segments are read a second time, for their keys.
func TestCompactionReadsCleanSegmentsOnce(t *testing.T) {
	cfg := testConfig(newMemory(t))
	cfg.SegmentBytes = 1 << 10
	l := mustOpen(t, cfg)
	var sizes []int64 // by offset
	bytesBelow := func(end model.Offset) (sum int64) {
		for _, size := range sizes[:end] {
			sum += size
		}
		return sum
	}
	for round := range 5 {
		for i := range 10 {
			key := fmt.Appendf(nil, "%d-%d", round, i)
			batch := record.Build(record.BuildOptions{}, record.Rec{Key: key, Value: make([]byte, 300)})
			sizes = append(sizes, int64(len(batch)))
			mustAppend(t, l, batch, 0)
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		clean := bytesBelow(l.CleanTo())
		report := mustCompact(t, l, everythingClean())
		dirty := bytesBelow(report.To) - clean
		if dirty == 0 || report.Read > clean+2*dirty {
			t.Errorf("round %d: it read %d bytes of %d clean and %d dirty ones", round, report.Read, clean, dirty)
		}
	}
}

type countedReader struct {
	io.ReaderAt
	bytes int
}

func (r *countedReader) ReadAt(b []byte, at int64) (int, error) {
	r.bytes += len(b)
	return r.ReaderAt.ReadAt(b, at)
}

func TestAScanReadsEachByteOnce(t *testing.T) {
	var batches [][]byte
	for i, size := range []int{10, scanBytes - 180, 10, scanBytes / 2, scanBytes / 2, 3 * scanBytes, 10, 2 * scanBytes} {
		batches = append(batches, record.Build(record.BuildOptions{}, record.Rec{Value: bytes.Repeat([]byte{byte(i)}, size)}))
	}
	file := bytes.Join(batches, nil)
	counted := &countedReader{ReaderAt: bytes.NewReader(file)}
	sc := newScanner(counted, 0, int64(len(file)))
	for i, want := range batches {
		if _, got, err := sc.next(true); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("batch %d: got %d bytes that differ from its %d, or %v", i, len(got), len(want), err)
		}
	}
	if counted.bytes != len(file) {
		t.Errorf("it read %d bytes of a file of %d", counted.bytes, len(file))
	}
}
