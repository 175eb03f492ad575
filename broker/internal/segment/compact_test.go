package segment

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// alone is how a test owns a log: nobody else uses it.
func alone(change func() error) error { return change() }

// everythingClean compacts all that is closed, and lets no tombstone go.
func everythingClean() Compaction {
	return Compaction{UpTo: noLimit, MapBytes: 1 << 20, Spend: func(int) error { return nil }, Own: alone}
}

func mustCompact(t testing.TB, l *Log, opts Compaction) Compacted {
	t.Helper()
	report, err := l.Compact(opts)
	if err != nil {
		t.Fatalf("compact: %v", err)
	}
	return report
}

// last is the last record of a key.
type last struct {
	offset model.Offset
	value  string
}

// contents reads a log and checks that its batches are contiguous: all records, and the last of each key.
func contents(t testing.TB, l *Log) (records []record.Rec, table map[string]last) {
	t.Helper()
	table = map[string]last{}
	for at := l.LogStart(); at < l.LogEnd(); {
		b, err := l.Read(at, 4000, noLimit, true)
		if err != nil || len(b) == 0 {
			t.Fatalf("read at %d: %d bytes, %v", at, len(b), err)
		}
		for len(b) > 0 {
			h := header(b)
			if h.BaseOffset > at || h.LastOffset() < at {
				t.Fatalf("batch %d to %d where offset %d is next", h.BaseOffset, h.LastOffset(), at)
			}
			recs, err := record.Decode(b, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range recs {
				if r.Offset >= l.LogStart() {
					records = append(records, r)
				}
				if table[string(r.Key)] = (last{r.Offset, string(r.Value)}); r.Value == nil {
					delete(table, string(r.Key))
				}
			}
			at, b = h.NextOffset(), b[h.Size():]
		}
	}
	return records, table
}

// keyed makes a batch of records, most of them of a few keys, some without a value.
func keyed(random *rand.Rand, serial int, opts record.BuildOptions) []byte {
	recs := make([]record.Rec, 1+random.IntN(5))
	for i := range recs {
		recs[i] = record.Rec{Timestamp: int64(serial), Key: fmt.Appendf(nil, "k%d", random.IntN(40)), Value: fmt.Appendf(nil, "%d-%d", serial, i)}
		switch random.IntN(6) {
		case 0:
			recs[i].Value = nil
		case 1:
			recs[i].Key = fmt.Appendf(nil, "only-%d-%d", serial, i) // never superseded, so that merged segments are larger
		}
	}
	return record.Build(opts, recs...)
}

func TestCompactionKeepsTheLastRecordOfEachKey(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 1))
		disk := newMemory(t)
		l := mustOpen(t, testConfig(disk))
		sequences, epoch := map[model.ProducerID]int32{}, model.LeaderEpoch(0)
		for serial := range 300 {
			if random.IntN(40) == 0 {
				epoch++
			}
			opts := record.BuildOptions{Codec: record.Codec(random.IntN(5))}
			if id := model.ProducerID(random.IntN(4)); id > 0 {
				opts.Producer = &record.Producer{ID: id, Sequence: sequences[id]}
			}
			b := keyed(random, serial, opts)
			if opts.Producer != nil {
				sequences[opts.Producer.ID] += header(b).Records
			}
			mustAppend(t, l, b, epoch)
			if random.IntN(50) == 0 {
				if err := l.Sync(); err != nil {
					t.Fatal(err)
				}
				opts := everythingClean()
				opts.MapBytes = 24 * (10 + random.IntN(100))
				opts.UpTo = model.Offset(random.Int64N(int64(l.LogEnd()) + 1))
				mustCompact(t, l, opts)
			}
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		before, table := contents(t, l)
		epochs, producers, size := l.Epochs(), l.Producers(), l.Bytes()
		report := mustCompact(t, l, everythingClean())
		for again := mustCompact(t, l, everythingClean()); again.To > report.To; again = mustCompact(t, l, everythingClean()) {
			report = again
		}
		if closed := l.Segments()[len(l.Segments())-1].Base; report.To != closed || l.CleanTo() != closed {
			t.Errorf("seed %d: it is clean up to %d, want %d", seed, report.To, closed)
		}
		check := func(when string) {
			t.Helper()
			after, now := contents(t, l)
			if !reflect.DeepEqual(now, table) {
				t.Fatalf("seed %d, %s: the last records are\n%v, want\n%v", seed, when, now, table)
			}
			if !reflect.DeepEqual(l.Epochs(), epochs) {
				t.Errorf("seed %d, %s: leader epochs %v, want %v", seed, when, l.Epochs(), epochs)
			}
			for i, p := range l.Producers() {
				if p.LastSequence != producers[i].LastSequence || p.LastOffset != producers[i].LastOffset {
					t.Errorf("seed %d, %s: producer %+v, want %+v", seed, when, p, producers[i])
				}
			}
			if len(after) > len(before) || l.Bytes() > size {
				t.Errorf("seed %d, %s: %d of %d records in %d of %d bytes", seed, when, len(after), len(before), l.Bytes(), size)
			}
			seen := map[string]bool{}
			for _, r := range after {
				if r.Offset < report.To && seen[string(r.Key)] && table[string(r.Key)].offset < report.To {
					t.Fatalf("seed %d, %s: key %s is there twice below %d", seed, when, r.Key, report.To)
				}
				seen[string(r.Key)] = true
			}
		}
		check("compacted")
		for _, clean := range []bool{true, false} {
			if err := l.Close(clean); err != nil {
				t.Fatal(err)
			}
			if !clean { // all that can be derived has to be derived
				names, _ := disk.List("data/p-0")
				for _, name := range names {
					if _, isLog := offsetOf(name, segmentSuffix); !isLog && name != checkpointName {
						_ = disk.Remove("data/p-0/" + name)
					}
				}
			}
			l = mustOpen(t, testConfig(disk))
			check(fmt.Sprintf("opened again, clean %v", clean))
		}
		if err := l.Close(true); err != nil {
			t.Fatal(err)
		}
	}
}

// A tombstone goes only when nobody can show an older record of its key any more.
func TestTombstonesGoWhenTheyAreNeededNoMore(t *testing.T) {
	now := time.Unix(1000, 0)
	cfg := testConfig(newMemory(t))
	cfg.Now = func() time.Time { return now }
	l := mustOpen(t, cfg)
	write := func(key, value string) {
		r := record.Rec{Key: []byte(key)}
		if value != "" {
			r.Value = []byte(value)
		}
		mustAppend(t, l, record.Build(record.BuildOptions{}, r), 0)
	}
	compact := func(everywhere model.Offset) (tombstones int) {
		t.Helper()
		if _, err := l.Roll(0); err != nil {
			t.Fatal(err)
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		opts := everythingClean()
		opts.DeleteRetention = time.Hour
		l.everywhere = everywhere
		mustCompact(t, l, opts)
		records, _ := contents(t, l)
		for _, r := range records {
			if r.Value == nil {
				tombstones++
			}
		}
		return tombstones
	}
	write("a", "1")
	write("a", "") // offset 1
	write("b", "1")
	if got := compact(noLimit); got != 1 {
		t.Errorf("%d tombstones after the first compaction, want 1", got)
	}
	now = now.Add(59 * time.Minute)
	write("b", "2")
	if got := compact(noLimit); got != 1 {
		t.Errorf("%d tombstones before their time is over, want 1", got)
	}
	now = now.Add(time.Minute)
	write("b", "3")
	if got := compact(1); got != 1 {
		t.Errorf("%d tombstones while a replica is not clean up to there, want 1", got)
	}
	write("b", "4")
	if got := compact(2); got != 0 {
		t.Errorf("%d tombstones are left", got)
	}
	write("c", "") // the last record of the log
	now = now.Add(2 * time.Hour)
	compact(noLimit)
	now = now.Add(2 * time.Hour)
	if got := compact(noLimit); got != 1 {
		t.Errorf("the end of the log is gone")
	}
	if records, _ := contents(t, l); len(records) != 2 {
		t.Errorf("%d records are left: %v", len(records), records)
	}
}

// What follows the last committed record may be cut. Then the log must not end with a gap, also where that record
// has no key, since the topic was not compacted when it came.
func TestTheLastCommittedRecordStays(t *testing.T) {
	l := mustOpen(t, testConfig(newMemory(t)))
	for range 5 {
		mustAppend(t, l, plain(1, 1), 0)
		if _, err := l.Roll(0); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	opts := everythingClean()
	opts.UpTo = 4
	mustCompact(t, l, opts)
	if err := l.TruncateTo(4); err != nil {
		t.Fatal(err)
	}
	if records, _ := contents(t, l); len(records) != 1 || records[0].Offset != 3 {
		t.Errorf("the log ends at %d and has %v", l.LogEnd(), records)
	}
}

// A follower may have records that its leader has removed since, and it ends in the middle of a gap.
func TestFollowersContinueInsideAGap(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	leader := mustOpen(t, testConfig(newMemory(t)))
	for serial := range 200 {
		mustAppend(t, leader, keyed(random, serial, record.BuildOptions{}), model.LeaderEpoch(serial/60))
	}
	if err := leader.Sync(); err != nil {
		t.Fatal(err)
	}
	var ends []model.Offset // of batches, where a follower may stand
	whole := []byte{}
	for at := model.Offset(0); at < leader.LogEnd(); {
		b, err := leader.Read(at, 1, noLimit, true)
		if err != nil {
			t.Fatal(err)
		}
		whole, at = append(whole, b...), header(b).NextOffset()
		ends = append(ends, at)
	}
	_, table := contents(t, leader)
	mustCompact(t, leader, everythingClean())
	for i := 0; i < len(ends); i += 7 {
		follower := mustOpen(t, testConfig(newMemory(t)))
		head := whole
		for n := 0; n <= i; n++ {
			head = head[header(head).Size():]
		}
		if _, err := follower.AppendFollower(whole[:len(whole)-len(head)]); err != nil {
			t.Fatal(err)
		}
		for follower.LogEnd() < leader.LogEnd() {
			b, err := leader.Read(follower.LogEnd(), 300, noLimit, true)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := follower.AppendFollower(b); err != nil {
				t.Fatalf("from %d on: %v", follower.LogEnd(), err)
			}
		}
		if _, got := contents(t, follower); !reflect.DeepEqual(got, table) || !reflect.DeepEqual(follower.Epochs(), leader.Epochs()) {
			t.Fatalf("a follower that stood at %d has\n%v, want\n%v", ends[i], got, table)
		}
	}
}

// Consumers see records only, and reach the end.
func TestReadersAreNotShownGaps(t *testing.T) {
	random := rand.New(rand.NewPCG(4, 4))
	l := mustOpen(t, testConfig(newMemory(t)))
	for serial := range 300 {
		mustAppend(t, l, keyed(random, serial, record.BuildOptions{}), 0)
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	mustCompact(t, l, everythingClean())
	want, _ := contents(t, l)
	for _, maxBytes := range []int{1, 200, 1 << 20} {
		var got []record.Rec
		for at := model.Offset(0); at < l.LogEnd(); {
			b, err := l.ReadRecordsInto(nil, at, maxBytes, noLimit, true)
			if err != nil || len(b) == 0 {
				t.Fatalf("read at %d: %d bytes, %v", at, len(b), err)
			}
			for len(b) > 0 {
				h := header(b)
				recs, err := record.Decode(b, 1<<20)
				if err != nil || len(recs) == 0 {
					t.Fatalf("%d records at %d: %v", len(recs), h.BaseOffset, err)
				}
				got, at, b = append(got, recs...), h.NextOffset(), b[h.Size():]
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%d bytes at a time: %d records, want %d", maxBytes, len(got), len(want))
		}
	}
}

// A crash at any call of the disk leaves the old segments or the new one.
func TestCompactionSurvivesACrashAnywhere(t *testing.T) {
	for seed := range uint64(3) {
		random := rand.New(rand.NewPCG(seed, 5))
		disk := newMemory(t)
		l := mustOpen(t, testConfig(disk))
		for serial := range 120 {
			mustAppend(t, l, keyed(random, serial, record.BuildOptions{}), model.LeaderEpoch(serial/50))
			if serial == 60 { // what is small already is merged by the next compaction
				if err := l.Sync(); err != nil {
					t.Fatal(err)
				}
				mustCompact(t, l, everythingClean())
			}
		}
		if err := l.Close(true); err != nil {
			t.Fatal(err)
		}
		l = mustOpen(t, testConfig(disk))
		_, table := contents(t, l)
		end, epochs := l.LogEnd(), l.Epochs()
		_ = l.Close(true)
		for crashAt, done := 0, false; !done; crashAt++ {
			now := disk.CrashClone(0)
			process := vfs.NewFaulty(now)
			cfg := testConfig(process)
			cfg.SegmentBytes *= 2 // so that several become one
			l := mustOpen(t, cfg)
			var crashed *vfs.Memory
			calls := 0
			process.Fail(func(vfs.Op, string) error {
				if calls++; calls == crashAt+1 {
					crashed = now.CrashClone(seed*1000 + uint64(crashAt))
				}
				return nil
			})
			opts := everythingClean()
			opts.UpTo = end - 20
			mustCompact(t, l, opts)
			process.Fail(nil)
			if crashed == nil {
				crashed, done = now.CrashClone(7), true
			}
			_ = l.Close(false)
			after := mustOpen(t, testConfig(crashed))
			if _, got := contents(t, after); !reflect.DeepEqual(got, table) || after.LogEnd() != end || !reflect.DeepEqual(after.Epochs(), epochs) {
				t.Fatalf("seed %d, crash before call %d: the log ends at %d of %d with\n%v, want\n%v", seed, crashAt, after.LogEnd(), end, got, table)
			}
			if crashAt%10 == 0 {
				mustCompact(t, after, everythingClean())
				if _, got := contents(t, after); !reflect.DeepEqual(got, table) {
					t.Fatalf("seed %d, crash before call %d: compacted again it has\n%v, want\n%v", seed, crashAt, got, table)
				}
			}
			if err := after.Close(true); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Without room for the new file the log stays as it is, and takes records.
func TestCompactionOnAFullDiskChangesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(6, 6))
	disk := newMemory(t)
	process := vfs.NewFaulty(disk)
	l := mustOpen(t, testConfig(process))
	for serial := range 100 {
		mustAppend(t, l, keyed(random, serial, record.BuildOptions{}), 0)
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	_, table := contents(t, l)
	process.Fail(func(op vfs.Op, name string) error {
		if op == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	if _, err := l.Compact(everythingClean()); !vfs.IsNoSpace(err) {
		t.Fatalf("compaction without room: %v", err)
	}
	process.Fail(nil)
	names, _ := disk.List("data/p-0")
	for _, name := range names {
		if isTemporary(name) {
			t.Errorf("%s takes up room", name)
		}
	}
	if _, got := contents(t, l); !reflect.DeepEqual(got, table) || l.Failed() != nil {
		t.Errorf("%v, failed %v", got, l.Failed())
	}
	mustAppend(t, l, keyed(random, 100, record.BuildOptions{}), 0)
	mustCompact(t, l, everythingClean())
}

// committed is the last value of each key for a reader that sees committed transactions only.
func committed(t testing.TB, l *Log) map[string]last {
	t.Helper()
	aborted, err := l.Aborted(0, noLimit)
	if err != nil {
		t.Fatal(err)
	}
	table := map[string]last{}
	for at := l.LogStart(); at < l.LogEnd(); {
		b, err := l.Read(at, 4000, noLimit, true)
		if err != nil {
			t.Fatal(err)
		}
		for ; len(b) > 0; b = b[header(b).Size():] {
			h := header(b)
			at = h.NextOffset()
			if h.IsControl() || slices.ContainsFunc(aborted, func(a Aborted) bool {
				return h.IsTransactional() && a.Producer == h.ProducerID && a.First <= h.BaseOffset && h.BaseOffset < a.Marker
			}) {
				continue
			}
			for _, r := range mustDecode(b) {
				if table[string(r.Key)] = (last{r.Offset, string(r.Value)}); r.Value == nil {
					delete(table, string(r.Key))
				}
			}
		}
	}
	return table
}

// Compaction takes the records of aborted transactions away, not what they would have superseded, and markers
// once no copy has anything left of their transactions.
func TestCompactionKeepsTransactionsWhole(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 8))
		now := time.Unix(1000, 0)
		disk := newMemory(t)
		cfg := testConfig(disk)
		cfg.Now = func() time.Time { return now }
		l := mustOpen(t, cfg)
		sequences, open, markers := map[model.ProducerID]int32{}, map[model.ProducerID]bool{}, 0
		end := func(id model.ProducerID) {
			m := l.Marker(record.Marker{Producer: id, Commit: random.IntN(2) == 0, Decision: int64(l.LogEnd())})
			if _, _, err := l.AppendLeader(m, 0); err != nil {
				t.Fatal(err)
			}
			open[id] = false
			markers++
		}
		for serial := range 400 {
			id := model.ProducerID(random.IntN(5))
			if open[id] && random.IntN(3) == 0 {
				end(id)
				continue
			}
			opts := record.BuildOptions{Transactional: id > 0}
			if id > 0 {
				opts.Producer = &record.Producer{ID: id, Sequence: sequences[id]}
				open[id] = true
			}
			b := record.BuildChecked(opts, record.Rec{Key: fmt.Appendf(nil, "k%d", random.IntN(20)), Value: fmt.Append(nil, serial)})
			sequences[id]++
			if _, _, err := l.AppendLeader(b, 0); err != nil {
				t.Fatal(err)
			}
			if serial%100 == 99 {
				if err := l.Sync(); err != nil {
					t.Fatal(err)
				}
				before := committed(t, l)
				opts := everythingClean()
				if first, isOpen := l.FirstOpen(); isOpen {
					opts.UpTo = first
				}
				l.NoteCleanEverywhere(l.CleanTo())
				mustCompact(t, l, opts)
				now = now.Add(time.Minute)
				if got := committed(t, l); !reflect.DeepEqual(got, before) {
					t.Fatalf("seed %d: committed are\n%v, want\n%v", seed, got, before)
				}
			}
		}
		first, isOpen := l.FirstOpen()
		before := committed(t, l)
		if err := l.Close(false); err != nil {
			t.Fatal(err)
		}
		names, _ := disk.List("data/p-0")
		for _, name := range names {
			if _, isLog := offsetOf(name, segmentSuffix); !isLog && name != checkpointName {
				_ = disk.Remove("data/p-0/" + name)
			}
		}
		l = mustOpen(t, cfg)
		if again, stillOpen := l.FirstOpen(); again != first || stillOpen != isOpen || !reflect.DeepEqual(committed(t, l), before) {
			t.Errorf("seed %d: opened again, the first open transaction is at %d (%v), want %d (%v)", seed, again, stillOpen, first, isOpen)
		}
		left := 0
		records, _ := contents(t, l)
		for _, r := range records {
			if len(r.Key) == 4 { // of a marker
				left++
			}
		}
		if left == markers {
			t.Errorf("seed %d: %d of %d markers are left", seed, left, markers)
		}
		if err := l.Close(true); err != nil {
			t.Fatal(err)
		}
	}
}

func TestReaderIsTakenPastAGapAtTheEnd(t *testing.T) {
	l := mustOpen(t, testConfig(newMemory(t)))
	if _, err := l.AppendFollower(append(record.NewGap(0, 4, 3), record.NewGap(5, 9, 3)...)); err != nil {
		t.Fatal(err)
	}
	for _, from := range []model.Offset{0, 7, 9} {
		b, err := l.ReadRecordsInto(nil, from, 1, l.LogEnd(), true)
		if err != nil || len(b) == 0 {
			t.Fatalf("read at %d: %d bytes, %v", from, len(b), err)
		}
		if h, err := record.Check(b); err != nil || !h.IsControl() || h.NextOffset() != 10 || h.LeaderEpoch != 3 {
			t.Errorf("read at %d: %+v, %v", from, h, err)
		}
	}
}
