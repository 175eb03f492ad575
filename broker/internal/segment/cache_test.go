package segment

import (
	"bytes"
	"testing"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

func TestUncacheKeepsTheEndCachedAndEverythingReadable(t *testing.T) {
	l := mustOpen(t, Config{FS: vfs.OS{}, Dir: t.TempDir(), SegmentBytes: 4 * evictStep})
	defer func() { _ = l.Close(false) }()
	var want [][]byte
	for i := range 15 {
		batch := record.BuildChecked(record.BuildOptions{}, record.Rec{Value: bytes.Repeat([]byte{byte(i)}, 1<<20)})
		if _, _, err := l.AppendLeader(batch, 0); err != nil {
			t.Fatal(err)
		}
		want = append(want, batch.Bytes())
		if i%2 == 1 {
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
		}
		l.Uncache()
		if s := l.active(); s.uncached > max(0, s.synced-evictStep) {
			t.Fatalf("%d bytes left the cache, of %d synced ones", s.uncached, s.synced)
		}
	}
	if s := l.segments[0]; s.uncached != s.size {
		t.Errorf("%d bytes of a sealed segment of %d left the cache", s.uncached, s.size)
	}
	for at := l.LogStart(); at < l.LogEnd(); at++ {
		if got, err := l.Read(at, 1, l.LogEnd(), true); err != nil || !bytes.Equal(got, want[at]) {
			t.Errorf("offset %d: %d bytes, %v", at, len(got), err)
		}
	}
}
