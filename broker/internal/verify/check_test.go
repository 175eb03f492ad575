package verify

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// copies are replicas that are one number for each offset.
type copies map[model.NodeID][]uint64

func (c copies) extents() map[model.NodeID]Extent {
	out := map[model.NodeID]Extent{}
	for id, records := range c {
		out[id] = Extent{End: model.Offset(len(records)), HighWatermark: model.Offset(len(records)), Bytes: int64(100 * len(records))}
	}
	return out
}

// answer sums what the range of a question holds.
func (c copies) answer(q Question, ids []model.NodeID) map[model.NodeID]Answer {
	out := map[model.NodeID]Answer{}
	for _, id := range ids {
		a := Answer{Sums: make([]uint64, q.Sums())}
		for off := q.From; off < q.To; off++ {
			a.Sums[int64(off-q.From)/q.Step] = a.Sums[int64(off-q.From)/q.Step]*31 + c[id][off] + 1
		}
		out[id] = a
	}
	return out
}

func (c copies) compare(t *testing.T, p *metadata.Partition, bytesMax int64) Result {
	t.Helper()
	check := Begin(p, false, c.extents(), 0, bytesMax)
	for range 100 {
		q := check.Question()
		if q == nil {
			return check.Result()
		}
		if q.Sums() > SumsMax {
			t.Fatalf("a question for %d sums", q.Sums())
		}
		check.Take(c.answer(*q, check.Asked()))
	}
	t.Fatal("the comparison does not end")
	return Result{}
}

func partition() *metadata.Partition {
	return &metadata.Partition{Leader: 1, Replicas: []model.NodeID{1, 2, 3}, ISR: []model.NodeID{1, 2, 3}}
}

func written(n int) copies {
	c := copies{}
	for id := model.NodeID(1); id <= 3; id++ {
		for i := range n {
			c[id] = append(c[id], uint64(i))
		}
	}
	return c
}

func TestEqualReplicasAgree(t *testing.T) {
	r := written(100_000).compare(t, partition(), 1<<40)
	if len(r.Agree) != 3 || len(r.Problems) != 0 || r.To != 100_000 || r.More {
		t.Fatalf("%+v", r)
	}
}

func TestEqualReplicasTakeOneChecksumEach(t *testing.T) {
	c := written(100_000)
	check := Begin(partition(), false, c.extents(), 0, 1<<40)
	first := *check.Question()
	check.Take(c.answer(first, check.Asked()))
	if first.Sums() != 1 || first.To != 100_000 || check.Question() != nil {
		t.Fatalf("got the questions %+v and %+v, expected one for one checksum of everything", first, check.Question())
	}
}

// Each replica that differs is named, with the first offset at which it does, also
// when that is the leader.
func TestDifferencesAreFoundToTheOffset(t *testing.T) {
	for _, wrong := range []map[model.NodeID]int{{2: 0}, {3: 99_999}, {1: 54_321}, {2: 77, 3: 40_000}} {
		c := written(100_000)
		for id, at := range wrong {
			c[id][at] += 7
		}
		r := c.compare(t, partition(), 1<<40)
		found := map[model.NodeID]int{}
		for _, p := range r.Problems {
			found[p.Node] = int(p.From)
			if p.Code != ReplicasDiffer || p.To <= p.From || p.Remedy == "" || !strings.Contains(p.Message, fmt.Sprint("offset ", p.From)) {
				t.Errorf("%+v", p)
			}
		}
		if !reflect.DeepEqual(found, wrong) {
			t.Errorf("found %v, expected %v", found, wrong)
		}
	}
}

// What is unknown is neither equal nor different.
func TestUnknownReplicasAreNamed(t *testing.T) {
	p := partition()
	c := written(1000)
	extents := c.extents()
	delete(extents, 3)
	check := Begin(p, false, extents, 0, 1<<40)
	answers := c.answer(*check.Question(), check.Asked())
	delete(answers, 2)
	check.Take(answers)
	r := check.Result()
	var unknown []model.NodeID
	for _, problem := range r.Problems {
		if !problem.Known() {
			unknown = append(unknown, problem.Node)
		}
	}
	if !slices.Equal(unknown, []model.NodeID{3, 2}) || check.Question() != nil {
		t.Fatalf("%+v", r)
	}
	p.Leader = model.NoNode
	if r = Begin(p, false, c.extents(), 0, 1<<40).Result(); len(r.Problems) != 3 || len(r.Agree) != 0 {
		t.Fatalf("without a leader: %+v", r)
	}
}

// A long log is compared in parts that leave nothing out.
func TestLongLogsAreComparedInParts(t *testing.T) {
	c := written(10_000)
	c[2][7_777]++
	from, parts, found := model.Offset(0), 0, model.Offset(-1)
	for more := true; more; parts++ {
		check := Begin(partition(), false, c.extents(), from, 100_000)
		for check.Question() != nil {
			check.Take(c.answer(*check.Question(), check.Asked()))
		}
		r := check.Result()
		if r.From != from {
			t.Fatalf("a part begins at %d, expected %d", r.From, from)
		}
		for _, p := range r.Problems {
			found = p.From
		}
		from, more = r.To, r.More
	}
	if from != 10_000 || parts != 10 || found != 7_777 {
		t.Fatalf("%d parts up to %d, difference at %d", parts, from, found)
	}
}

// Records that are deleted or compacted meanwhile are no difference.
func TestChangedLogsAreComparedAnew(t *testing.T) {
	c := written(1000)
	check := Begin(partition(), false, c.extents(), 0, 1<<40)
	answers := c.answer(*check.Question(), check.Asked())
	shortened := answers[2]
	shortened.Start, shortened.Sums[0] = 300, 0
	answers[2] = shortened
	check.Take(answers)
	if q := check.Question(); q == nil || q.From != 300 {
		t.Fatalf("after a deletion the question is %+v", q)
	}
	answers = c.answer(*check.Question(), check.Asked())
	compacted := answers[3]
	compacted.CleanTo = 500
	answers[3] = compacted
	if check.Take(answers); !check.Stale() || check.Question() != nil {
		t.Fatal("a compaction went unnoticed")
	}
}

// A replica that is new, or was just moved away, is not open. That says nothing of its disk.
func TestReplicaThatIsNotOpenIsUnknown(t *testing.T) {
	c := written(1000)
	for id := range c {
		extents := c.extents()
		late := Begin(partition(), false, extents, 0, 1<<40)
		answers := c.answer(*late.Question(), late.Asked())
		answers[id] = Answer{Fault: NotOpen}
		late.Take(answers)
		extents[id] = Extent{Fault: NotOpen}
		for _, r := range []Result{late.Result(), Begin(partition(), false, extents, 0, 1<<40).Result()} {
			if len(r.Problems) == 0 || slices.ContainsFunc(r.Problems, Problem.Known) || slices.Contains(r.Agree, id) {
				t.Errorf("node %d: %+v", id, r)
			}
		}
	}
}

// compareWithout compares all replicas, of which some say how far they reach but give no sums. Node 1 leads.
func (c copies) compareWithout(silent ...model.NodeID) Result {
	all := slices.Sorted(maps.Keys(c))
	check := Begin(&metadata.Partition{Leader: 1, Replicas: all, ISR: all}, false, c.extents(), 0, 1<<40)
	for check.Question() != nil {
		answers := c.answer(*check.Question(), check.Asked())
		for _, id := range silent {
			delete(answers, id)
		}
		check.Take(answers)
	}
	return check.Result()
}

// Over the whole range each follower has another sum, but in each part most of them have the same.
func TestDifferencesAreFoundWithoutTheLeader(t *testing.T) {
	c := written(100_000)
	c[4] = slices.Clone(c[1])
	c[2][10]++
	c[3][90_000]++
	r := c.compareWithout(1)
	found := map[model.NodeID]model.Offset{}
	for _, p := range r.Problems {
		if p.Code == ReplicasDiffer {
			found[p.Node] = p.From
		}
	}
	if !maps.Equal(found, map[model.NodeID]model.Offset{2: 10, 3: 90_000}) || !slices.Equal(r.Agree, []model.NodeID{4}) {
		t.Fatalf("%+v", r)
	}
}

// Neither of two followers is called right or wrong while the leader is silent.
func TestATieWithoutTheLeaderIsUnknown(t *testing.T) {
	c := written(1000)
	c[2][10]++
	r := c.compareWithout(1)
	if len(r.Agree) != 0 || len(r.Problems) != 3 || slices.ContainsFunc(r.Problems, Problem.Known) {
		t.Fatalf("%+v", r)
	}
}

// A log with a note of a fork is set aside when it is known to differ.
func TestAnotherReplicasDifferenceSaysNothingOfASilentOne(t *testing.T) {
	c := written(1000)
	c[3][10]++
	if isSame, isKnown := c.compareWithout(2).Matches(2); isSame || isKnown {
		t.Fatalf("same: %v, known: %v", isSame, isKnown)
	}
}

// Whoever differs and whoever is silent: replicas that are said to agree are equal, equal replicas are said to agree,
// and nothing is known of a silent one.
func TestOnlyEqualReplicasAgree(t *testing.T) {
	const records = 300
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 1))
		places := []int{random.IntN(records), random.IntN(records), random.IntN(records)}
		c := copies{}
		var silent, heard []model.NodeID
		for id := range model.NodeID(2 + random.IntN(5)) {
			c[id+1] = make([]uint64, records)
			for range random.IntN(3) {
				c[id+1][places[random.IntN(len(places))]]++
			}
			if random.IntN(4) == 0 {
				silent = append(silent, id+1)
			} else {
				heard = append(heard, id+1)
			}
		}
		areEqual := func(ids []model.NodeID) bool {
			return !slices.ContainsFunc(ids, func(id model.NodeID) bool { return !slices.Equal(c[id], c[ids[0]]) })
		}

		r := c.compareWithout(silent...)
		if !areEqual(r.Agree) || areEqual(heard) && !slices.Equal(r.Agree, heard) {
			t.Fatalf("seed %d: %+v", seed, r)
		}
		for _, id := range silent {
			if isSame, isKnown := r.Matches(id); isSame || isKnown {
				t.Fatalf("seed %d: node %d gave no sums, but same: %v, known: %v", seed, id, isSame, isKnown)
			}
		}
	}
}
