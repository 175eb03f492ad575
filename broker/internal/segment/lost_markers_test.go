package segment

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

const drawnProducers = 4

// drawTransactions writes interleaved transactions. Those of higher producer ids last longer.
func drawTransactions(t *testing.T, l *Log, random *rand.Rand) (history ledger) {
	for len(l.Segments()) < 8 {
		id, first := model.ProducerID(random.IntN(drawnProducers)), l.LogEnd()
		batch := written{first: first, producer: id, marker: random.IntN(2<<id) == 0, commit: random.IntN(2) == 0}
		if batch.marker {
			mustEnd(t, l, record.Marker{Producer: id, Commit: batch.commit, Decision: int64(first)})
		} else {
			mustAppend(t, l, transactional(id, 0, int32(first), 1+random.IntN(2)), 0)
		}
		batch.next = l.LogEnd()
		history = append(history, batch)
	}
	return history
}

// drawHoles damages up to three segments, but not the last two.
func drawHoles(t *testing.T, disk vfs.FS, bases []model.Offset, random *rand.Rand) {
	files := filesOf(t, disk)
	for _, i := range random.Perm(len(bases) - 2)[:1+random.IntN(3)] {
		name := segmentName(bases[i])
		file, content := path.Join(testConfig(disk).Dir, name), []byte(files[name])
		switch random.IntN(3) {
		case 0:
			must(t, disk.Remove(file))
		case 1:
			must(t, vfs.WriteFile(disk, file, content[:random.IntN(len(content))], true))
		default: // The first batch and the last are lost.
			content[segmentHeader+record.HeaderSize] ^= 1
			must(t, vfs.WriteFile(disk, file, content[:len(content)-1], true))
		}
	}
}

// salvaged opens a log after any salvage that it needs, and returns the holes that it had.
func salvaged(t *testing.T, disk vfs.FS) (*Log, []Hole) {
	l, recovery, err := Open(testConfig(disk))
	if err == nil {
		return l, nil
	}
	remains, err := Inspect(testConfig(disk), recovery, 0)
	must(t, err, remains.Salvage(0))
	return mustOpen(t, testConfig(disk)), remains.Holes
}

// visibleAfterCommits commits what is open, and lists the records outside the holes that a consumer then gets.
func visibleAfterCommits(t *testing.T, l *Log, holes []Hole, fetchBytes int) []model.Offset {
	for id := range model.ProducerID(drawnProducers) {
		mustEnd(t, l, record.Marker{Producer: id, Commit: true, Decision: int64(l.LogEnd())})
	}
	return slices.DeleteFunc(readCommitted(t, l, 0, l.LogEnd(), fetchBytes), func(at model.Offset) bool {
		return isInHole(holes, at)
	})
}

// A hole shows no aborted record. It hides a committed one only if nothing is left that tells of the commit.
func TestSalvageKeepsTheOutcomeOfTransactions(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, disk := rand.New(rand.NewPCG(seed, 0)), newMemory(t)
			l := mustOpen(t, testConfig(disk))
			history, end := drawTransactions(t, l, random), l.LogEnd()
			for id := range model.ProducerID(drawnProducers) {
				history = append(history, written{first: end, next: end, producer: id, marker: true, commit: true})
			}
			var bases []model.Offset
			for _, s := range l.Segments() {
				bases = append(bases, s.Base)
			}
			must(t, l.Close(true))
			drawHoles(t, disk, bases, random)
			hasIndexes, hasSnapshots := seed%3 == 0, seed%2 == 0
			for name := range filesOf(t, disk) {
				isIndex, isSnapshot := strings.HasSuffix(name, indexSuffix), strings.HasSuffix(name, producersSuffix)
				if isIndex && !hasIndexes || isSnapshot && !hasSnapshots {
					must(t, disk.Remove(path.Join(testConfig(disk).Dir, name)))
				}
			}
			must(t, disk.SyncDir(testConfig(disk).Dir))

			var holes []Hole
			var crashes []*vfs.Memory
			if faulty := vfs.NewFaulty(disk); seed < 6 {
				crashes = crashesDuring(faulty, disk, func() { l, holes = salvaged(t, faulty) })
			} else {
				l, holes = salvaged(t, disk)
			}
			judge := func(l *Log) {
				got, committed := visibleAfterCommits(t, l, holes, 1<<random.IntN(16)), history.counting(0, end)
				for _, at := range got {
					if !slices.Contains(committed, at) {
						t.Fatalf("with the holes %v, the aborted record %d is visible", holes, at)
					}
				}
				for _, at := range committed {
					marker := history.markerOf(at)
					isKnown := hasIndexes || !isInHole(holes, marker) && (marker < end || hasSnapshots)
					if isKnown && !isInHole(holes, at) && !slices.Contains(got, at) {
						t.Fatalf("with the holes %v, record %d is hidden, which %d commits", holes, at, marker)
					}
				}
			}
			judge(l)
			// Salvage removes the indexes of damaged segments, and snapshots are not synced.
			hasIndexes, hasSnapshots = false, false
			for _, crashed := range crashes {
				again, _ := salvaged(t, crashed)
				judge(again)
			}
		})
	}
}

// markerOf is the offset of the marker that ends a record's transaction.
func (h ledger) markerOf(at model.Offset) model.Offset {
	rest := h[slices.IndexFunc(h, func(b written) bool { return b.next > at }):]
	return rest[slices.IndexFunc(rest, func(b written) bool { return b.marker && b.producer == rest[0].producer })].first
}
