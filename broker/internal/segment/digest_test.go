package segment

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// A compaction changes the bytes of a log, and not the sums of the last record of each key.
// Another value of such a record changes them.
func TestKeySumsOutliveACompaction(t *testing.T) {
	const records, step = 300, 16
	for seed := range uint64(10) {
		write := func(other int) *Log {
			random := rand.New(rand.NewPCG(seed, 2))
			l := mustOpen(t, testConfig(newMemory(t)))
			for i := range records {
				rec := record.Rec{Timestamp: int64(i), Key: fmt.Append(nil, random.IntN(20)), Value: fmt.Append(nil, "value ", i)}
				if random.IntN(10) == 0 && i < records-1 {
					rec.Value = nil
				}
				if i == other {
					rec.Value = []byte("another")
				}
				mustAppend(t, l, record.Build(record.BuildOptions{}, rec), 0)
			}
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
			return l
		}
		sums := func(l *Log) []uint64 {
			t.Helper()
			out, err := l.KeySums(0, records, step, 1000)
			if err != nil {
				t.Fatal(err)
			}
			return out
		}
		l := write(-1)
		stored, err := l.Sums(0, records, step)
		if err != nil || len(stored) != (records+step-1)/step {
			t.Fatalf("%d sums, %v", len(stored), err)
		}
		before := sums(l)
		if report := mustCompact(t, l, everythingClean()); report.To == 0 {
			t.Fatal("nothing was compacted")
		}
		if !slices.Equal(before, sums(l)) {
			t.Fatalf("seed %d: a compaction changed the sums of the last records", seed)
		}
		if now, _ := l.Sums(0, records, step); slices.Equal(stored, now) {
			t.Fatalf("seed %d: a compaction did not change the bytes", seed)
		}
		if slices.Equal(before, sums(write(records-1))) {
			t.Fatalf("seed %d: another last record has the same sum", seed)
		}
		if _, err := l.KeySums(0, records, step, 3); !errors.Is(err, ErrTooManyKeys) {
			t.Fatalf("more keys than allowed: %v", err)
		}
	}
}

// The newest batches of a log are in memory as well, but a comparison is about what the file has.
func TestSumsAreOfTheFile(t *testing.T) {
	for name, sums := range map[string]func(*Log) ([]uint64, error){
		"by batch": func(l *Log) ([]uint64, error) { return l.Sums(0, 1, 1) },
		"by key":   func(l *Log) ([]uint64, error) { return l.KeySums(0, 1, 1, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(newMemory(t))
			cfg.CachePool = new(CachePool)
			l := mustOpen(t, cfg)
			rec := record.Rec{Key: []byte("k"), Value: []byte("sound")}
			mustAppend(t, l, record.Build(record.BuildOptions{}, rec), 0)
			file := l.path(segmentName(0))
			content, err := vfs.ReadFile(cfg.FS, file, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			f, err := cfg.FS.Open(file)
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.WriteAt([]byte("spoil"), int64(bytes.Index(content, []byte("sound"))))
			if err = errors.Join(err, f.Close()); err != nil {
				t.Fatal(err)
			}
			if got, err := sums(l); !errors.As(err, new(*CorruptError)) {
				t.Fatalf("the sums of a damaged file are %v, %v", got, err)
			}
		})
	}
}

// Records may be deleted at any read of a comparison. The sums are then those of the log before, or of what is left.
func TestSumsOutliveADeletion(t *testing.T) {
	const records = 100
	for name, sums := range map[string]func(*Log) ([]uint64, error){
		"by batch": func(l *Log) ([]uint64, error) { return l.Sums(0, records, records) },
		"by key":   func(l *Log) ([]uint64, error) { return l.KeySums(0, records, records, records) },
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(30) {
				random := rand.New(rand.NewPCG(seed, 3))
				disk := vfs.NewFaulty(newMemory(t))
				l := mustOpen(t, testConfig(disk))
				for i := range records {
					rec := record.Rec{Key: fmt.Append(nil, i), Value: []byte("value")}
					mustAppend(t, l, record.Build(record.BuildOptions{}, rec), 0)
				}
				before, errBefore := sums(l)
				if err := errors.Join(errBefore, l.Sync()); err != nil {
					t.Fatal(err)
				}

				readsLeft, to := 1+random.IntN(3), model.Offset(1+random.IntN(records))
				var errDelete error
				disk.Delay(func(op vfs.Op, _ string) {
					if op != vfs.OpRead {
						return
					}
					readsLeft--
					if readsLeft == 0 {
						errDelete = l.DeleteTo(to)
					}
				})
				got, errDuring := sums(l)
				after, errAfter := sums(l)
				if err := errors.Join(errDelete, errDuring, errAfter); err != nil || l.LogStart() != to {
					t.Fatalf("seed %d: the log starts at %d, expected %d; error: %v", seed, l.LogStart(), to, err)
				}
				if !slices.Equal(got, before) && !slices.Equal(got, after) {
					t.Fatalf("seed %d: got %v, expected %v or %v", seed, got, before, after)
				}
			}
		})
	}
}
