package segment

import (
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/recordage"
)

// timed is a log on a node of its own. The clocks of all nodes advance together, and show different years.
type timed struct {
	*Log
	t    *testing.T
	disk *vfs.Memory
	cfg  Config
}

func newTimed(t *testing.T, elapsed *time.Duration, year int) *timed {
	l := &timed{t: t, disk: newMemory(t)}
	l.cfg = testConfig(l.disk)
	l.cfg.Now = func() time.Time { return time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).Add(*elapsed) }
	l.Log = mustOpen(t, l.cfg)
	return l
}

func (l *timed) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// put appends one record. An empty value makes a tombstone.
func (l *timed) put(key, value string, producer *record.Producer) {
	r := record.Rec{Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	mustAppend(l.t, l.Log, record.Build(record.BuildOptions{Producer: producer}, r), 0)
}

func (l *timed) seal() {
	_, err := l.Roll(0)
	l.must(err)
	l.must(l.Sync())
}

// copyFrom fetches all that the source has, a few batches at a time.
func (l *timed) copyFrom(source *timed) {
	if start := source.LogStart(); l.LogEnd() < start {
		l.must(l.ResetToCopy(start, source.ProducersBefore(start), source.ProducersIdle(start)))
	}
	for from := l.LogEnd(); from < source.LogEnd(); from = l.LogEnd() {
		batches, err := source.Read(from, 200, noLimit, true)
		l.must(err)
		_, err = l.AppendCopy(batches, source.OriginAt(from))
		l.must(err)
	}
}

// restart ends the process without a clean close. What it wrote stays.
func (l *timed) restart() {
	l.must(l.Close(false))
	l.Log = mustOpen(l.t, l.cfg)
}

func (l *timed) wantAges(want recordage.Ages) {
	l.t.Helper()
	if got := l.Ages(); !slices.Equal(got, want) {
		l.t.Fatalf("the ages are %+v, want %+v", got, want)
	}
}

// threeSegments writes segments over many hours. The last one stays open.
func threeSegments(l *timed, elapsed *time.Duration) {
	for i := range 15 {
		l.put("k", "v", &record.Producer{ID: 7, Sequence: int32(i)})
		if *elapsed += time.Hour; i == 4 || i == 9 {
			l.seal()
		}
	}
}

func TestRecordsAreAsOldInACopyOfACopy(t *testing.T) {
	var elapsed time.Duration
	first := newTimed(t, &elapsed, 2000)
	threeSegments(first, &elapsed)
	source := first
	for _, year := range []int{2040, 1980, 2020} {
		copied := newTimed(t, &elapsed, year)
		copied.copyFrom(source)
		if rolled, err := copied.Roll(6 * time.Hour); rolled || err != nil {
			t.Fatalf("a copy that is under way rolls by itself: %v, %v", rolled, err)
		}
		elapsed += time.Hour
		copied.must(copied.Close(true))
		copied.Log = mustOpen(t, copied.cfg)
		copied.wantAges(first.Ages())
		if got, want := copied.ProducersIdle(noLimit), first.ProducersIdle(noLimit); got != want {
			t.Fatalf("the producer has been idle for %v, want %v", got, want)
		}
		source = copied
	}
}

func TestCrashDoesNotMakeIdleRecordsNew(t *testing.T) {
	var elapsed time.Duration
	l := newTimed(t, &elapsed, 2000)
	threeSegments(l, &elapsed)
	l.must(l.SaveAge(time.Minute))
	want := l.Ages()
	l.restart()
	l.wantAges(want)
	if got := l.ProducersIdle(noLimit); got != time.Hour {
		t.Errorf("the producer has been idle for %v, want an hour", got)
	}

	// What came after the note is of unknown age, and must not count as old.
	l.put("k", "v", nil)
	l.must(l.SaveAge(time.Minute))
	l.restart()
	want[2].Next, want[2].LastMs = 16, 0
	l.wantAges(want)
}

func TestCrashSoonAfterACopyKeepsItsAge(t *testing.T) {
	var elapsed time.Duration
	source, copied := newTimed(t, &elapsed, 2000), newTimed(t, &elapsed, 2040)
	threeSegments(source, &elapsed)
	copied.copyFrom(source)
	elapsed += time.Second
	copied.must(copied.SaveCopiedAge(ageStep))
	copied.restart()
	copied.wantAges(source.Ages())
}

func TestCopyThatMerelyLagsHasNoAgeToSave(t *testing.T) {
	var elapsed time.Duration
	source, copied := newTimed(t, &elapsed, 2000), newTimed(t, &elapsed, 2040)
	source.put("k", "v", nil)
	elapsed += 5 * time.Second
	copied.copyFrom(source)
	elapsed += time.Second
	copied.must(copied.SaveCopiedAge(time.Minute))
	if copied.HasUnsavedCopiedAge(time.Minute) || !copied.HasUnsavedCopiedAge(time.Second) {
		t.Error("an age of five seconds must stay unsaved, and count only where less may be lost")
	}
}

func TestBackdateTakesOverWhatTheLeaderKnows(t *testing.T) {
	var elapsed, stopped time.Duration
	leader, follower := newTimed(t, &elapsed, 2000), newTimed(t, &stopped, 2040)
	threeSegments(leader, &elapsed)
	follower.copyFrom(leader)
	follower.must(follower.Sync())
	young := follower.Ages()
	elapsed += 72 * time.Hour

	follower.must(follower.Backdate(leader.Ages(), 10))
	follower.wantAges(append(leader.Ages()[:2], young[2]))
	follower.must(follower.Backdate(leader.Ages(), noLimit))
	if got := follower.ProducersIdle(noLimit); got != 73*time.Hour {
		t.Errorf("the producer has been idle for %v, want 73 hours", got)
	}
	follower.must(follower.Backdate(young, noLimit))
	follower.restart()
	follower.wantAges(leader.Ages())
}

func TestEmptiedLogFreesItsFilesAndKeepsItsProducers(t *testing.T) {
	var elapsed time.Duration
	l := newTimed(t, &elapsed, 2000)
	l.put("k", "v", &record.Producer{ID: 7})
	open := record.BuildOptions{Producer: &record.Producer{ID: 8}, Transactional: true}
	mustAppend(t, l.Log, record.Build(open, record.Rec{Value: []byte("v")}), 0)
	elapsed += time.Hour
	l.must(l.DeleteTo(l.LogEnd()))
	l.must(l.Close(true))

	for seed := range uint64(20) {
		crashed := &timed{t: t, cfg: l.cfg}
		crashed.cfg.FS = l.disk.CrashClone(seed)
		crashed.Log = mustOpen(t, crashed.cfg)
		copied := newTimed(t, &elapsed, 2040)
		copied.copyFrom(crashed)
		for _, log := range []*timed{crashed, copied} {
			retry := header(record.Build(record.BuildOptions{Producer: &record.Producer{ID: 7}}, record.Rec{}))
			duplicate, _, err := log.CheckSequence(retry)
			stable, isOpen := log.FirstOpen()
			idle := log.ProducersIdle(2)
			if log.Bytes() != 0 || !duplicate || err != nil || !isOpen || stable != 2 || idle != time.Hour {
				t.Fatalf("seed %d: %d bytes; a retry is a duplicate: %v, %v; open at %d: %v; idle for %v",
					seed, log.Bytes(), duplicate, err, stable, isOpen, idle)
			}
		}
	}
}

// compactIfDue does what a node does in each round, and returns the offsets that are left.
func (l *timed) compactIfDue() (offsets []model.Offset, wasDue bool) {
	opts := everythingClean()
	opts.DeleteRetention = 24 * time.Hour
	l.NoteCleanEverywhere(l.CleanTo())
	dirt := l.Dirt(noLimit, 0, opts.DeleteRetention)
	if wasDue = dirt.Dirty > 0 || dirt.Expired; wasDue {
		mustCompact(l.t, l.Log, opts)
	}
	records, _ := contents(l.t, l.Log)
	for _, r := range records {
		offsets = append(offsets, r.Offset)
	}
	return offsets, wasDue
}

func (l *timed) wantAfterRound(isDue bool, offsets ...model.Offset) {
	l.t.Helper()
	if got, wasDue := l.compactIfDue(); wasDue != isDue || !slices.Equal(got, offsets) {
		l.t.Fatalf("offsets %v after a round that was due: %v; want %v, %v", got, wasDue, offsets, isDue)
	}
}

func TestTombstonesLeaveAnIdleLogAndItsCopyTogether(t *testing.T) {
	var elapsed time.Duration
	l := newTimed(t, &elapsed, 2000)
	for _, key := range []string{"a", "b", "c"} { // in quick succession, so that points of time are joined
		l.put(key, "1", nil)
		l.put(key, "", nil)
		l.put("last", "1", nil)
		l.seal()
		l.compactIfDue()
	}
	elapsed += 23 * time.Hour
	l.wantAfterRound(false, 1, 4, 7, 8)
	copied := newTimed(t, &elapsed, 2040)
	copied.copyFrom(l)
	copied.seal()
	copied.wantAfterRound(true, 1, 4, 7, 8)
	elapsed += time.Hour
	for _, log := range []*timed{l, copied} {
		log.wantAfterRound(true, 8)
		log.wantAfterRound(false, 8)
		log.restart()
		log.wantAfterRound(false, 8)
	}
}

// A reader of this replica may just have seen the value, so the tombstone stays for its whole time here.
func TestTombstoneStaysInACopyThatStillHadTheValue(t *testing.T) {
	var elapsed time.Duration
	leader, away := newTimed(t, &elapsed, 2000), newTimed(t, &elapsed, 2040)
	leader.put("a", "1", nil)
	away.copyFrom(leader)
	leader.put("a", "", nil)
	leader.put("last", "1", nil)
	leader.seal()
	leader.wantAfterRound(true, 1, 2)
	elapsed += 48 * time.Hour
	away.copyFrom(leader)
	away.seal()
	away.wantAfterRound(true, 1, 2)
	away.wantAfterRound(false, 1, 2)
	elapsed += 24 * time.Hour
	away.wantAfterRound(true, 2)
}

func TestTombstoneAtTheEndGoesOnceARecordFollows(t *testing.T) {
	var elapsed time.Duration
	l := newTimed(t, &elapsed, 2000)
	l.put("a", "1", nil)
	l.put("a", "", nil)
	l.seal()
	l.wantAfterRound(true, 1)
	elapsed += 48 * time.Hour
	l.wantAfterRound(true, 1)
	l.wantAfterRound(false, 1)
	l.put("b", "1", nil)
	l.wantAfterRound(true, 2)
}

// wantAgesAfterPowerCuts opens what power cuts of many kinds leave of the log now.
func (l *timed) wantAgesAfterPowerCuts(want recordage.Ages) {
	l.t.Helper()
	for seed := range uint64(20) {
		crashed := &timed{t: l.t, cfg: l.cfg}
		crashed.cfg.FS = l.disk.CrashClone(seed)
		crashed.Log = mustOpen(l.t, crashed.cfg)
		crashed.wantAges(want)
	}
}

func TestPowerCutTakesNoAgeThatWasSaved(t *testing.T) {
	// Each prepares a log whose ages are to be safe.
	for name, prepare := range map[string]func(l *timed, elapsed *time.Duration){
		"idle": func(l *timed, elapsed *time.Duration) {
			threeSegments(l, elapsed)
			l.must(l.SaveAge(time.Minute))
		},
		"all segments sealed": func(l *timed, elapsed *time.Duration) {
			threeSegments(l, elapsed)
			l.seal()
			l.must(l.SaveAge(time.Minute))
		},
		"sealed by a roll that no sync has followed": func(l *timed, elapsed *time.Duration) {
			threeSegments(l, elapsed)
			_, err := l.Roll(0)
			l.must(err)
			l.must(l.SaveAge(time.Minute))
		},
		"sealed twice between two syncs": func(l *timed, elapsed *time.Duration) {
			threeSegments(l, elapsed)
			l.must(l.Sync())
			_, err := l.Roll(0)
			l.must(err)
			l.put("k", "v", nil)
			*elapsed += time.Hour
			l.seal()
			l.must(l.SaveAge(time.Minute))
		},
		"copied": func(l *timed, elapsed *time.Duration) {
			source := newTimed(l.t, elapsed, 2040)
			threeSegments(source, elapsed)
			l.copyFrom(source)
			*elapsed += time.Second
			l.must(l.SaveCopiedAge(ageStep))
		},
		"written by the process before": func(l *timed, elapsed *time.Duration) {
			threeSegments(l, elapsed)
			l.must(l.Close(true))
			l.Log = mustOpen(l.t, l.cfg)
			l.must(l.SaveAge(time.Minute))
		},
		"closed after it was saved": func(l *timed, elapsed *time.Duration) {
			threeSegments(l, elapsed)
			l.must(l.SaveAge(time.Minute))
			l.must(l.Close(true))
		},
	} {
		t.Run(name, func(t *testing.T) {
			var elapsed time.Duration
			l := newTimed(t, &elapsed, 2000)
			prepare(l, &elapsed)
			l.wantAgesAfterPowerCuts(l.Ages())
		})
	}
}
