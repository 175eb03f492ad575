package tiering

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// These are the rules that need no story, since they remember nothing or next to nothing.

func TestOnlyObjectsThatNoHeadCanListAreGarbage(t *testing.T) {
	head := &metadata.Head{Generation: 10}
	for origin, want := range map[Origin]Verdict{
		{9, 5}: Garbage, {10, 5}: Garbage, {10, 6}: Garbage, {11, 4}: Garbage,
		{11, 5}: Undecided, {11, 6}: Undecided, {12, 6}: Undecided,
		{12, 4}: Newer, {12, 5}: Newer,
	} {
		if got := JudgeObject(origin, head, 5); got != want {
			t.Errorf("%+v: got verdict %d, expected %d", origin, got, want)
		}
	}
}

func TestRetentionDropsAChunkAtItsBound(t *testing.T) {
	chunk := Chunk{AtMs: 1000, Bytes: 10}
	for rule, want := range map[Retention]bool{
		{Bound: unbounded, ClockMs: 1 << 40}:    false,
		{Bound: Bound{500, -1}, ClockMs: 1499}:  false,
		{Bound: Bound{500, -1}, ClockMs: 1500}:  true,
		{Bound: Bound{0, -1}, ClockMs: 1000}:    true,
		{Bound: Bound{-1, 95}, PendingBytes: 4}: false,
		{Bound: Bound{-1, 95}, PendingBytes: 5}: true,
		{Bound: Bound{-1, 0}}:                   true,
	} {
		if got := rule.Drops(chunk, 100); got != want {
			t.Errorf("%+v: got %v", rule, got)
		}
	}
}

func TestFaultsOfChunksOutlastAnUpload(t *testing.T) {
	earlier := Place{"a", &metadata.Head{End: 20}}
	chunk, manifest := Fault{From: 0, To: 10, IsOfChunk: true}, Fault{From: 0, To: 20}
	for _, c := range []struct {
		now                   Place
		hasChunk, hasManifest bool
	}{
		{Place{"a", &metadata.Head{End: 20}}, true, true},
		{Place{"a", &metadata.Head{End: 21}}, true, false},
		{Place{"a", &metadata.Head{Start: 9, End: 21}}, true, false},
		{Place{"a", &metadata.Head{Start: 10, End: 21}}, false, false},
		{Place{"a", &metadata.Head{End: 20, Generation: 2}}, false, false},
		{Place{"a", &metadata.Head{End: 21, Unsure: true}}, false, false},
		{Place{"a", nil}, false, false},
		{Place{"b", &metadata.Head{End: 20}}, false, false},
		{Place{"b", &metadata.Head{End: 21}}, false, false},
	} {
		if c.now.StillHas(earlier, chunk) != c.hasChunk || c.now.StillHas(earlier, chunk, manifest) != c.hasManifest {
			t.Errorf("%s with %+v: expected %v and %v", c.now.Prefix, c.now.Head, c.hasChunk, c.hasManifest)
		}
	}
}

func TestRepairThatWasOvertakenChangesNothing(t *testing.T) {
	r, place := NewReplica(nil), Place{"a", &metadata.Head{End: 20}}
	r.NoteDamage(0, "first")
	known := r.Repairable(place.Head)
	r.Repaired(known, place, 0, nil)
	r.NoteDamage(10, "second")
	r.Repaired(known, place, 0, nil)
	if d := r.Repairable(place.Head); d == nil || d.From != 10 || !r.MayBeLastCopy(place.Head, StoreUsable) {
		t.Errorf("got the damage %+v, expected the second", d)
	}
}

func TestUnsureHeadIsNotCountedOn(t *testing.T) {
	sure, unsure := &metadata.Head{}, &metadata.Head{Unsure: true}
	if MustWait(sure, false) || !MustWait(sure, true) || !MustWait(unsure, false) {
		t.Error("a replica has to wait if its log is short or its head is unsure, and only then")
	}
	if r := NewReplica(nil); r.MayBeLastCopy(sure, StoreAway) || !r.MayBeLastCopy(unsure, StoreUsable) {
		t.Error("a log may be the last copy if its head is unsure, and not because the store is away")
	}
}

func TestSweepsDoNotSpinWithoutAGracePeriod(t *testing.T) {
	var s sweeps
	now := time.Unix(1e6, 0)
	s.done(true, 0, now)
	if s.isDue(NewNode(Config{}), now.Add(retryFirst-1)) {
		t.Error("the next sweep is due at once")
	}
}

func TestChunkIsDueOnlyBelowWhatIsSettled(t *testing.T) {
	log := &fakeLog{end: 40, closed: []model.Offset{5}, recordBytes: 1}
	for span, want := range map[[2]model.Offset]bool{
		{0, 4}: false, {0, 5}: true, {5, 5}: false, {5, 14}: false, {5, 15}: true, {40, 40}: false,
	} {
		if got := IsChunkDue(log, span[0], span[1], 10); got != want {
			t.Errorf("from %d up to %d: got %v", span[0], span[1], got)
		}
	}
}

func TestLocalStartCountsOnlyWithoutAHead(t *testing.T) {
	const unknown, localStart = -1, 50
	for _, c := range []struct {
		head             *metadata.Head
		mayLackRecords   bool
		earliest, shared model.Offset
	}{
		{nil, false, localStart, localStart},
		{nil, true, localStart, unknown},
		{&metadata.Head{Start: 10, End: 10}, false, 10, localStart},
		{&metadata.Head{Start: 10, End: 50}, false, 10, 0},
		{&metadata.Head{Start: 10, End: 49, Unsure: true}, false, 10, unknown},
	} {
		shared, isKnown := StartToShare(localStart, c.head, c.mayLackRecords)
		if !isKnown {
			shared = unknown
		}
		if earliest := Earliest(localStart, c.head); earliest != c.earliest || shared != c.shared {
			t.Errorf("%+v: clients see %d, and other replicas %d", c, earliest, shared)
		}
	}
}

func TestOnlyLargeUploadsThatKeepUpWaitForATurn(t *testing.T) {
	now := time.Unix(1e6, 0)
	for _, c := range []struct {
		chunk, backlog int64
		waits          bool
	}{
		{8 << 20, 4<<20 - 1, false}, {8 << 20, 4 << 20, true}, {8 << 20, 16<<20 - 1, true}, {8 << 20, 16 << 20, false},
		{1 << 20, 1<<20 - 1, false}, {1 << 20, 1 << 20, true},
	} {
		node := NewNode(Config{ChunkBytes: c.chunk})
		if !node.takeUploadTurn(c.backlog, now) || node.takeUploadTurn(c.backlog, now) == c.waits {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

// A node takes 100 idle partitions over. Each is asked about once and swept once, 30 in a grace period.
func TestIdlePartitionsCostOneSweepEach(t *testing.T) {
	s := newStory()
	s.facts.Head, s.facts.Settings.Retention.Ms = &metadata.Head{End: 10, Generation: 1}, 1<<40
	s.log.end, s.facts.End, s.facts.HighWatermark, s.facts.LastStable = 15, 15, 15, 15
	replicas := make([]*Replica, 100)
	for i := range replicas {
		replicas[i] = NewReplica(s.node)
	}
	var sweptAt []int
	others := 0
	for second := range 600 {
		now := s.now.Add(time.Duration(second) * time.Second)
		for _, r := range replicas {
			for _, a := range r.Next(&s.facts, AllLanes&^RollLane, now) {
				if _, isSweep := a.(Sweep); isSweep {
					sweptAt = append(sweptAt, second)
				} else {
					others++
				}
				r.Done(a, Outcome{IsComplete: true}, now)
			}
		}
	}
	if len(sweptAt) != 100 || others != 100 || sweptAt[29] != 30 || sweptAt[30] != 31 || sweptAt[99] != 100 {
		t.Errorf("got %d other actions, and sweeps in the seconds %v", others, sweptAt)
	}
}

// The controller gives the lead straight back if the holder's disk is full, or the holder is draining.
func TestLeadThatComesBackIsNotYieldedAgainAtOnce(t *testing.T) {
	for seed := range uint64(20) {
		random, s := rand.New(rand.NewPCG(seed, 1)), newStory()
		f, r := &s.facts, s.replica
		f.Head, f.Start, f.End = &metadata.Head{End: 30, Generation: 1}, 30, 40
		f.Followers = []Follower{{Node: 2, HasFetched: true, End: 40, IsInSync: true}}
		repair := func(lostTo model.Offset) { r.Repaired(r.Repairable(f.Head), f.Place, f.Start, []Fault{{To: lostTo}}) }
		yields := func() bool {
			a, isYield := r.nextUpload(f, s.now).(Yield)
			if isYield {
				r.Done(a, Outcome{}, s.now)
			}
			return isYield
		}
		r.NoteDamage(0, "lost")
		repair(10)
		due, pause := s.now, s.node.cfg.RetentionInterval
		yieldedIn := f.Writer.LeaderEpoch
		for step := range 500 {
			isDue := !s.now.Before(due)
			if got := yields(); got != isDue {
				t.Fatalf("seed %d, step %d: yields: got %v, expected %v", seed, step, got, isDue)
			}
			if isDue {
				if f.Writer.LeaderEpoch != yieldedIn {
					pause = min(2*pause, 320*time.Second)
				}
				due, yieldedIn = s.now.Add(pause), f.Writer.LeaderEpoch
			}
			switch random.IntN(3) {
			case 0:
				f.Writer.LeaderEpoch += 2
			case 1:
				repair(10)
			default:
				s.now = s.now.Add(time.Duration(random.IntN(20)) * time.Second)
			}
		}
		yields()
		repair(20)
		if !yields() {
			t.Errorf("seed %d: new damage has to wait for the pause", seed)
		}
	}
}
