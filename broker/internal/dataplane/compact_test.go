package dataplane

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// table reads a partition on the node that leads it, as a client does that keeps the last value of each key.
func (m *testNode) table(t *testing.T, id model.Partition) (table map[string]string, records, tombstones int) {
	t.Helper()
	table = map[string]string{}
	for from := model.Offset(0); ; {
		response := m.plane.Fetch(context.Background(), &dataapi.FetchRequest{MaxBytes: 1 << 20, Partitions: []dataapi.FetchPartition{{
			ID: id, Offset: from, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1 << 20,
		}}})
		part := response.Partitions[0]
		if part.Err != nil {
			t.Fatalf("fetch at %d: %v", from, part.Err)
		}
		if len(part.Records) == 0 {
			if from != part.HighWatermark {
				t.Fatalf("a reader comes to offset %d of %d", from, part.HighWatermark)
			}
			return table, records, tombstones
		}
		for rest := part.Records; len(rest) > 0; {
			one, more, h, err := record.Next(rest)
			if err != nil {
				t.Fatal(err)
			}
			recs, err := record.Decode(one, 1<<20)
			if err != nil || len(recs) == 0 {
				t.Fatalf("%d records at %d: %v", len(recs), h.BaseOffset, err)
			}
			for _, r := range recs {
				records++
				if table[string(r.Key)] = string(r.Value); r.Value == nil {
					tombstones++
					delete(table, string(r.Key))
				}
			}
			rest, from = more, h.NextOffset()
		}
	}
}

// Every node compacts its own copy at its own moment. Whoever leads has the last value of each key, also
// a follower that was away while tombstones went.
func TestCompactedTopicKeepsTheLastValuesOnEveryReplica(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.CompactionInterval = 20 * time.Millisecond })
	id := c.topic("table", map[string]string{
		metadata.KeyCleanup: metadata.CleanupCompact, metadata.KeySegmentBytes: "16384", metadata.KeyDeleteRetention: "1", metadata.KeyDirtyRatio: "0.1",
	}, 1, 2, 3)
	random := rand.New(rand.NewPCG(1, 1))
	want, sent := map[string]string{}, 0
	write := func(n int) {
		for range n {
			recs := make([]record.Rec, 1+random.IntN(10))
			for i := range recs {
				key, value := fmt.Sprint("k", random.IntN(100)), fmt.Sprintf("%0100d", sent)
				recs[i] = record.Rec{Key: []byte(key), Value: []byte(value)}
				if want[key] = value; random.IntN(3) == 0 {
					recs[i].Value = nil
					delete(want, key)
				}
				sent++
			}
			if result := c.leader(id).produce(id, dataapi.AcksAll, checked(record.Build(record.BuildOptions{}, recs...))); result.Err != nil {
				t.Fatalf("produce: %v", result.Err)
			}
		}
	}
	write(200)
	c.crash(c.nodes[2], 1)
	write(200)
	eventually(t, "old records go", func() bool {
		return c.nodes[0].plane.local(id).log.Bytes() < 60_000 && c.nodes[1].plane.local(id).log.Bytes() < 60_000
	})
	if _, _, tombstones := c.nodes[0].table(t, id); tombstones == 0 {
		t.Error("tombstones went although a replica has not seen them")
	}
	c.start(c.nodes[2], false)
	c.isr(id, 1, 2, 3)
	for _, m := range c.nodes {
		c.elect(id, m.id)
		write(20)
		got, records, _ := m.table(t, id)
		if !maps.Equal(got, want) {
			t.Fatalf("node %d has %d keys, want %d:\n%v\n%v", m.id, len(got), len(want), got, want)
		}
		if records == sent {
			t.Errorf("node %d has compacted nothing", m.id)
		}
	}
	eventually(t, "tombstones go once all replicas are clean", func() bool {
		write(20) // closes segments
		log := c.leader(id).plane.local(id).log
		return log.CleanEverywhere() > log.LogEnd()/2
	})
	eventually(t, "tombstones go", func() bool {
		write(5)
		_, records, tombstones := c.leader(id).table(t, id)
		return tombstones < records/4
	})
	for _, m := range c.nodes {
		c.elect(id, m.id)
		write(1) // a new leader's high watermark is behind at first
		if got, _, _ := m.table(t, id); !maps.Equal(got, want) {
			t.Fatalf("node %d has %d keys, want %d:\n%v\n%v", m.id, len(got), len(want), got, want)
		}
	}
}
