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

// damageMarkers breaks the checksum of most markers in a segment file.
func damageMarkers(t *testing.T, content []byte, random *rand.Rand) {
	for rest := content[segmentHeader:]; len(rest) > 0; {
		batch, after, h, err := record.Next(rest)
		must(t, err)
		if h.IsControl() && random.IntN(4) > 0 {
			batch[len(batch)-1] ^= 1
		}
		rest = after
	}
}

// drawHoles damages up to three segments, but not the last two.
func drawHoles(t *testing.T, disk vfs.FS, segments []model.Offset, random *rand.Rand, hasIndexes bool) {
	files, onlyMarkers := filesOf(t, disk), !hasIndexes && random.IntN(2) == 0
	for _, i := range random.Perm(len(segments) - 2)[:1+random.IntN(3)] {
		name := segmentName(segments[i])
		file, content := path.Join(testConfig(disk).Dir, name), []byte(files[name])
		switch damage := random.IntN(3); {
		case onlyMarkers: // Each hole has a single offset.
			damageMarkers(t, content, random)
		case damage == 0:
			must(t, disk.Remove(file))
			continue
		case damage == 1:
			content = content[:random.IntN(len(content))]
		default: // The first batch and the last are lost.
			content[segmentHeader+record.HeaderSize-1] ^= 1
			content = content[:len(content)-1]
		}
		must(t, vfs.WriteFile(disk, file, content, true))
	}
}

// closeAndDamage closes a log, makes holes in it, and removes the evidence that it is not to have.
func closeAndDamage(t *testing.T, l *Log, disk vfs.FS, random *rand.Rand, hasIndexes, hasSnapshots bool) {
	var segments []model.Offset
	for _, s := range l.Segments() {
		segments = append(segments, s.Base)
	}
	must(t, l.Close(true))
	drawHoles(t, disk, segments, random, hasIndexes)
	for name, content := range filesOf(t, disk) {
		file := path.Join(testConfig(disk).Dir, name)
		isIndex, isSnapshot := strings.HasSuffix(name, indexSuffix), strings.HasSuffix(name, producersSuffix)
		if isIndex && !hasIndexes || isSnapshot && !hasSnapshots {
			must(t, disk.Remove(file))
		} else if isIndex || isSnapshot {
			must(t, vfs.WriteFile(disk, file, []byte(content), true)) // It is to outlast a crash.
		}
	}
	must(t, disk.SyncDir(testConfig(disk).Dir))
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

// visibleAfterCommits commits what is open, and lists the records that a consumer then gets.
func visibleAfterCommits(t *testing.T, l *Log, fetchBytes int) []model.Offset {
	for id := range model.ProducerID(drawnProducers) {
		mustEnd(t, l, record.Marker{Producer: id, Commit: true, Decision: int64(l.LogEnd())})
	}
	values := valuesOf(t, l)
	return slices.DeleteFunc(readCommitted(t, l, 0, l.LogEnd(), fetchBytes), func(at model.Offset) bool {
		_, isRecord := values[at]
		return !isRecord
	})
}

// A hole shows no aborted record. It hides a committed one only if nothing is left that tells of the commit.
func TestSalvageKeepsTheOutcomeOfTransactions(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, disk := rand.New(rand.NewPCG(seed, 0)), newMemory(t)
			l := mustOpen(t, testConfig(disk))
			history, end := drawTransactions(t, l, random), l.LogEnd()
			for id := range model.ProducerID(drawnProducers) {
				history = append(history, written{first: end, next: end, producer: id, marker: true, commit: true})
			}
			hasIndexes, hasSnapshots := seed%3 == 0, seed%2 == 0
			closeAndDamage(t, l, disk, random, hasIndexes, hasSnapshots)
			open := history[:len(history)-drawnProducers].firstOpen(0)

			var holes []Hole
			var crashes []*vfs.Memory
			if faulty := vfs.NewFaulty(disk); seed < 7 {
				crashes = crashesDuring(faulty, disk, func() { l, holes = salvaged(t, faulty) })
			} else {
				l, holes = salvaged(t, disk)
			}
			judge := func(l *Log) {
				got, committed := visibleAfterCommits(t, l, 1<<random.IntN(16)), history.counting(0, end)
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
			if hasIndexes && hasSnapshots {
				if first, isOpen := copyOf(t, l, testConfig(newMemory(t))).FirstOpen(); isOpen && first < open {
					t.Fatalf("with the holes %v, a follower takes the transaction from %d on for open", holes, first)
				}
			}
			judge(l)
			for _, crashed := range crashes {
				again, _ := salvaged(t, crashed)
				judge(again)
			}

			// A second loss meets what the first salvage has written.
			hasIndexes, hasSnapshots = false, false
			closeAndDamage(t, l, disk, random, hasIndexes, hasSnapshots)
			l, more := salvaged(t, disk)
			holes = append(holes, more...)
			judge(l)
		})
	}
}

// Open reads no segment that has an index, so a marker in one may be damaged without being in a hole.
func TestSalvageShowsNoAbortedRecordBesideHiddenDamage(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		random, disk := rand.New(rand.NewPCG(seed, 1)), newMemory(t)
		l := mustOpen(t, testConfig(disk))
		history, end, segments := drawTransactions(t, l, random), l.LogEnd(), l.Segments()
		for id := range model.ProducerID(drawnProducers) {
			history = append(history, written{first: end, next: end, producer: id, marker: true, commit: true})
		}
		must(t, l.Close(true))
		order := random.Perm(len(segments) - 2)
		must(t, disk.Remove(l.path(segmentName(segments[order[0]].Base))))
		for _, i := range order[1:3] {
			name := segmentName(segments[i].Base)
			content := []byte(filesOf(t, disk)[name])
			damageMarkers(t, content, random)
			must(t, vfs.WriteFile(disk, l.path(name), content, true))
		}
		l, _ = salvaged(t, disk)

		// The operator gives up any damaged batch that is left, as `ister admin verify` advises.
		must(t, l.Close(true))
		for _, i := range order[1:3] {
			must(t, l.removeIndex(segments[i].Base))
		}
		l, _ = salvaged(t, disk)
		committed := history.counting(0, end)
		for _, at := range visibleAfterCommits(t, l, 1<<random.IntN(16)) {
			if !slices.Contains(committed, at) {
				t.Errorf("seed %d: the aborted record %d is visible", seed, at)
				break
			}
		}
	}
}

// markerOf is the offset of the marker that ends a record's transaction.
func (h ledger) markerOf(at model.Offset) model.Offset {
	rest := h[slices.IndexFunc(h, func(b written) bool { return b.next > at }):]
	return rest[slices.IndexFunc(rest, func(b written) bool { return b.marker && b.producer == rest[0].producer })].first
}

// Only some segments have their index, so one transaction of a producer is known to be committed, and another is not.
func TestARestoredCommitCoversNoTransactionOfUnknownOutcome(t *testing.T) {
	indexed, committed := Hole{8, 9}, stretch{first: 3, next: 4, earliest: 4, latest: 9}
	for name, c := range map[string]struct {
		unknown    stretch
		blind      Hole
		isRestored bool
	}{
		"an earlier one":     {stretch{first: 0, next: 1, earliest: 1, latest: 2}, Hole{1, 2}, true},
		"one in between":     {stretch{first: 5, next: 6, earliest: 6, latest: noLatest}, Hole{20, 21}, false},
		"one after the hole": {stretch{first: 9, next: 10, earliest: 10, latest: noLatest}, Hole{20, 21}, true},
		"another producer's": {stretch{producer: 1, first: 5, next: 6, earliest: 6, latest: 30}, Hole{20, 21}, true},
	} {
		s := markerSearch{holes: []Hole{indexed, c.blind}, lost: []stretch{committed, c.unknown}}
		s.markers = map[model.Offset]record.Marker{}
		s.decide([]Hole{c.blind})
		last, isEnded := s.markers[c.blind.From]
		if isAborted := isEnded && !last.Commit; !isAborted || s.markers[indexed.From].Commit != c.isRestored {
			t.Errorf("%s: got the markers %+v", name, s.markers)
		}
	}
}
