package metadata

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/trie"
)

// cost is what the commands of one kind take from their decision to the list of changes that readers follow.
type cost struct {
	visited, changed, allocations, allocatedBytes, sentBytes int64
}

// costRun is a cluster that measures its commands. Nodes 1 to 3 hold the topics that make it large.
type costRun struct {
	t      *testing.T
	image  *Image
	digest Digest // of image, kept as a member keeps it
	ids    uint64
	costs  map[string]cost // nil while the cluster is being filled
}

var costTime = time.Unix(1_700_000_000, 0).UTC()

// Every registered command runs in a cluster, and again in a cluster with ten times as many topics. A new command fails
// this test until everyChange has it.
func TestEveryChangeCostsTheSameInALargeCluster(t *testing.T) {
	small, large := measureChanges(t, 500), measureChanges(t, 5000)
	for _, name := range sortedKeys(commands.byName) {
		s, hasRun := small[name]
		if !hasRun {
			t.Errorf("%s is not measured: add it to everyChange", name)
			continue
		}
		// The trie is one level deeper, and its leaves differ in size. A pass over the topics is far beyond the slack.
		isSame := func(small, large, slack int64) bool { return large <= small*3/2+slack }
		l := large[name]
		if l.changed != s.changed || !isSame(s.visited, l.visited, 200) || !isSame(s.sentBytes, l.sentBytes, 0) ||
			!isSame(s.allocations, l.allocations, 200) || !isSame(s.allocatedBytes, l.allocatedBytes, 16<<10) {
			t.Errorf("%s costs %+v, and %+v in the large cluster", name, s, l)
		}
	}
}

func measureChanges(t *testing.T, topics int) map[string]cost {
	costs := map[string]cost{}
	r := &costRun{t: t, image: Empty(), digest: Empty().Digest(), costs: costs}
	form := &FormCluster{Cluster: "c1", Level: Level5}
	for id := 1; id <= 6; id++ {
		form.Nodes = append(form.Nodes, newNode(id))
	}
	r.do(form)
	r.costs = nil
	for id := 1; id <= 6; id++ {
		r.start(id)
		r.do(&ReachStore{Node: model.NodeID(id), Location: "file:///store", Token: "token"})
	}
	for i := range topics {
		r.create(fmt.Sprint("ballast-", i), map[string]string{KeyRemoteStorage: "true"}, 1, 2, 3)
	}
	r.costs = costs
	r.everyChange()
	checkImage(t, r.image)
	checkDigest(t, r.image, r.digest)
	return costs
}

// do carries out a command that has to write something.
func (r *costRun) do(cmd Command) any {
	r.t.Helper()
	before := r.image
	result := r.ask(cmd)
	if r.image == before {
		r.t.Fatalf("%T wrote nothing, and gave %+v", cmd, result)
	}
	return result
}

// ask carries out a command that may write nothing.
func (r *costRun) ask(cmd Command) (result any) {
	r.t.Helper()
	name := commands.name(cmd)
	c := r.costs[name]
	if r.costs == nil {
		return r.commit(cmd, &c)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c.visited += trie.CountVisits(func() { result = r.commit(cmd, &c) })
	runtime.ReadMemStats(&after)
	c.allocations += int64(after.Mallocs - before.Mallocs)
	c.allocatedBytes += int64(after.TotalAlloc - before.TotalAlloc)
	r.costs[name] = c
	return result
}

func (r *costRun) commit(cmd Command, c *cost) any {
	d, err := Decide(r.image, cmd, Env{Now: costTime, NewUUID: func() (id [16]byte) {
		r.ids++
		binary.BigEndian.PutUint64(id[8:], r.ids)
		return id
	}})
	if err != nil {
		r.t.Fatalf("%T: %v", cmd, err)
	}
	if len(d.Records) == 0 {
		return d.Result
	}
	old := r.image
	batch := Batch{Base: old.Revision, Records: d.Records}
	entry, err := EncodeBatches([]Batch{batch})
	if err != nil {
		r.t.Fatal(err)
	}
	r.image, _ = old.Apply(batch)
	r.digest = r.image.DigestSince(old, r.digest)
	c.sentBytes += int64(len(entry))
	c.changed += int64(len(r.image.ChangedSince(old).Partitions))
	return d.Result
}
