package segment

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

func transactional(id model.ProducerID, epoch model.ProducerEpoch, sequence int32, n int) []byte {
	recs := make([]record.Rec, n)
	for i := range recs {
		recs[i] = record.Rec{Value: fmt.Appendf(nil, "t%d-s%d", id, sequence+int32(i))}
	}
	return record.Build(record.BuildOptions{
		Transactional: true, Producer: &record.Producer{ID: id, Epoch: epoch, Sequence: sequence}}, recs...)
}

func mustEnd(t testing.TB, l *Log, m record.Marker) model.Offset {
	t.Helper()
	if duplicate, _, err := l.CheckMarker(m); duplicate || err != nil {
		t.Fatalf("marker %+v: duplicate %v, %v", m, duplicate, err)
	}
	at, _, err := l.AppendLeader(l.Marker(m), 0)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// written is a batch as a plain list of all batches has it.
type written struct {
	first, next model.Offset
	producer    model.ProducerID // -1: no transaction
	marker      bool
	commit      bool
}

// ledger judges transactions by looking through everything.
type ledger []written

// firstOpen is where the first transaction without a marker has a record, noLimit without one. Records before start do
// not count.
func (h ledger) firstOpen(start model.Offset) model.Offset {
	open := map[model.ProducerID]model.Offset{}
	for _, b := range h {
		if b.marker {
			delete(open, b.producer)
		} else if _, known := open[b.producer]; b.producer >= 0 && !known && b.next > start {
			open[b.producer] = max(b.first, start)
		}
	}
	first := noLimit
	for _, at := range open {
		first = min(first, at)
	}
	return first
}

// counting lists the offsets of records in [from, upTo) that count.
func (h ledger) counting(from, upTo model.Offset) []model.Offset {
	var out []model.Offset
	for i, b := range h {
		if b.marker {
			continue
		}
		if b.producer >= 0 {
			end := slices.IndexFunc(h[i:], func(m written) bool { return m.marker && m.producer == b.producer })
			if end < 0 || !h[i+end].commit {
				continue
			}
		}
		for at := max(b.first, from); at < min(b.next, upTo); at++ {
			out = append(out, at)
		}
	}
	return out
}

// readCommitted reads as a client does: with the list of aborted transactions of each answer.
func readCommitted(t testing.TB, l *Log, from, upTo model.Offset, bytes int) []model.Offset {
	t.Helper()
	var out []model.Offset
	for from < upTo {
		b, err := l.Read(from, bytes, upTo, true)
		if err != nil {
			t.Fatal(err)
		}
		if len(b) == 0 {
			t.Fatalf("nothing to read at %d of %d", from, upTo)
		}
		end := from
		for rest := b; len(rest) > 0; {
			_, after, h, err := record.Next(rest)
			if err != nil {
				t.Fatal(err)
			}
			end, rest = h.NextOffset(), after
		}
		aborted, err := l.Aborted(from, end)
		if err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(aborted, func(a, b Aborted) int { return int(a.First - b.First) })
		dropped := map[model.ProducerID]bool{}
		for rest := b; len(rest) > 0; {
			_, after, h, _ := record.Next(rest)
			for len(aborted) > 0 && aborted[0].First <= h.LastOffset() {
				dropped[aborted[0].Producer] = true
				aborted = aborted[1:]
			}
			switch {
			case h.IsControl():
				delete(dropped, h.ProducerID)
			case h.IsTransactional() && dropped[h.ProducerID]:
			default:
				for at := max(h.BaseOffset, from); at < h.NextOffset(); at++ {
					out = append(out, at)
				}
			}
			rest = after
		}
		from = end
	}
	return out
}

// copyOf makes a copy of a log as a follower does that starts anew.
func copyOf(t testing.TB, leader *Log, cfg Config) *Log {
	t.Helper()
	follower := mustOpen(t, cfg)
	if err := follower.ResetTo(leader.LogStart(), leader.ProducersBefore(leader.LogStart())); err != nil {
		t.Fatal(err)
	}
	for follower.LogEnd() < leader.LogEnd() {
		batches, err := leader.Read(follower.LogEnd(), 700, noLimit, true)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := follower.AppendFollower(batches); err != nil {
			t.Fatal(err)
		}
	}
	return follower
}

// Random transactions over small segments, with retention, truncations, crashes and copies: every reader of committed
// records sees what a look through the whole history says.
func TestTransactionsAgainstHistory(t *testing.T) {
	for seed := range uint64(seeds(40)) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 7))
			disk := newMemory(t)
			cfg := testConfig(disk)
			cfg.SegmentBytes = 1 << 10
			l := mustOpen(t, cfg)
			var h ledger
			next, decision := map[model.ProducerID]int32{}, int64(0)
			open := map[model.ProducerID]bool{}
			check := func() {
				t.Helper()
				// A transaction of which only deleted records are left may count as open, from the log start on, or not.
				start, stable := l.LogStart(), l.LogEnd()
				least, most := max(h.firstOpen(0), start), h.firstOpen(start)
				got, isOpen := l.FirstOpen()
				if !isOpen {
					got = noLimit
				}
				if got < least || got > most {
					t.Fatalf("the first open transaction is at %d, want %d to %d", got, least, most)
				}
				stable = min(stable, got)
				from := start + model.Offset(random.Int64N(int64(max(1, stable-start))))
				if from >= stable {
					return
				}
				read := readCommitted(t, l, from, stable, 100+random.IntN(1500))
				if want := h.counting(from, stable); !slices.Equal(read, want) {
					t.Fatalf("read from %d to %d: %v, want %v", from, stable, read, want)
				}
			}
			for range 250 {
				id := model.ProducerID(random.IntN(6))
				switch draw := random.IntN(100); {
				case draw < 10:
					first, last := mustAppend(t, l, plain(1, 1+random.IntN(3)), 0)
					h = append(h, written{first: first, next: last + 1, producer: -1})
				case draw < 60:
					n := 1 + random.IntN(3)
					first, last := mustAppend(t, l, transactional(id, 0, next[id], n), 0)
					next[id] += int32(n)
					h = append(h, written{first: first, next: last + 1, producer: id})
					open[id] = true
				case draw < 85:
					if open[id] || random.IntN(4) == 0 {
						decision++
						commit := random.IntN(2) == 0
						at := mustEnd(t, l, record.Marker{Producer: id, Decision: decision, Commit: commit})
						h = append(h, written{first: at, next: at + 1, producer: id, marker: true, commit: commit})
						delete(open, id)
					}
				case draw < 88:
					if err := l.DeleteTo(l.LogStart() + model.Offset(random.IntN(40))); err != nil {
						t.Fatal(err)
					}
				case draw < 92:
					to := l.LogEnd() - model.Offset(random.IntN(12))
					if to < l.LogStart() {
						continue
					}
					if err := l.TruncateTo(to); err != nil {
						t.Fatal(err)
					}
					h = slices.DeleteFunc(h, func(b written) bool { return b.first >= l.LogEnd() })
				case draw < 96:
					if err := l.Sync(); err != nil {
						t.Fatal(err)
					}
					if random.IntN(2) == 0 {
						if err := l.Close(true); err != nil {
							t.Fatal(err)
						}
					} else {
						disk = disk.CrashClone(random.Uint64())
					}
					cfg.FS = disk
					l = mustOpen(t, cfg)
				default:
					disk = newMemory(t)
					cfg.FS = disk
					l = copyOf(t, l, cfg)
				}
				check()
			}
		})
	}
}

// A marker above the high watermark may be cut after the caller of Compact has looked up the last stable offset.
func TestCompactionStopsAtATransactionWhoseMarkerWasCut(t *testing.T) {
	cfg := testConfig(newMemory(t))
	cfg.SegmentBytes = 1 << 10
	l := mustOpen(t, cfg)
	mustAppend(t, l, record.Build(record.BuildOptions{}, record.Rec{Key: []byte("k"), Value: []byte("kept")}), 0)
	for sequence := range int32(5) {
		options := record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 1, Sequence: sequence}}
		mustAppend(t, l, record.Build(options, record.Rec{Key: []byte("k"), Value: make([]byte, 600)}), 0)
	}
	options := everythingClean()
	options.UpTo = mustEnd(t, l, record.Marker{Producer: 1, Decision: 1})
	if err := l.TruncateTo(options.UpTo); err != nil {
		t.Fatal(err)
	}
	mustCompact(t, l, options)
	if records, _ := contents(t, l); records[0].Offset != 0 {
		t.Error("a record of an aborted transaction has replaced the last value of its key")
	}
}

// Readers do not wait for a truncation. The test looks as one of them whenever the truncation uses the disk.
func TestTransactionIsAbortedOrOpenWhileItsMarkerIsCut(t *testing.T) {
	disk := vfs.NewFaulty(newMemory(t))
	l := mustOpen(t, testConfig(disk))
	mustAppend(t, l, transactional(7, 0, 0, 1), 0)
	marker := mustEnd(t, l, record.Marker{Producer: 7, Decision: 1})
	looks := 0
	disk.Delay(func(op vfs.Op, name string) {
		if l.LogEnd() > marker {
			return
		}
		looks++
		if first, isOpen := l.FirstOpen(); !isOpen || first != 0 {
			t.Errorf("at the %s of %s the marker is gone, and the transaction is not open", op, name)
		}
	})
	if err := l.TruncateTo(marker); err != nil || looks == 0 {
		t.Fatalf("%d looks after the cut, error %v", looks, err)
	}
	disk.Delay(nil)
}
