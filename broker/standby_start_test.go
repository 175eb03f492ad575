package broker

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAStandbyGoesOnAfterADeletionInsideAnOpenTransaction(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	s := standbyPair{t, c, c}
	s.create(1, nil)
	writer := c.client(kgo.TransactionalID("writer"), kgo.ManualFlushing())
	defer writer.Close()
	c.mustNot(writer.BeginTransaction())
	for _, letter := range "abcde" {
		writer.Produce(c.context(), &kgo.Record{Topic: "orders", Value: []byte(string(letter))}, nil)
	}
	c.mustNot(writer.Flush(c.context())) // They are one batch.
	var before kadm.Offsets
	before.AddOffset("orders", 0, 3, -1)
	s.must(c.kadm().DeleteRecords(c.context(), before))
	s.follow(nil)
	s.shows("3+2")

	c.mustNot(writer.EndTransaction(c.context(), kgo.TryCommit))
	s.shows("6+0")
	reader := c.client(kgo.ConsumeTopics("copy"))
	defer reader.Close()
	got := reader.PollFetches(c.context()).Records()
	isAtItsOffset := func(r *kgo.Record, offset int64) bool {
		return r.Offset == offset && string(r.Value) == "abcde"[offset:offset+1]
	}
	if !slices.EqualFunc(got, []int64{3, 4}, isAtItsOffset) {
		t.Errorf("the standby has %+v, expected d and e at the offsets 3 and 4", got)
	}
}
