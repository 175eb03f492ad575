package segment

import (
	"bytes"
	"io"
	"runtime"
	"testing"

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
