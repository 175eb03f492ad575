package dataplane

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	memory "github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/internal/objectstore"
)

// watchedStore counts how often each prefix is listed.
type watchedStore struct {
	objectstore.Store
	mu       sync.Mutex // guards listings
	listings map[string]int

	failsListings atomic.Bool
}

func (s *watchedStore) List(ctx context.Context, prefix string) ([]objectstore.Object, error) {
	s.mu.Lock()
	s.listings[prefix]++
	s.mu.Unlock()
	if s.failsListings.Load() {
		return nil, errors.New("the store lists nothing")
	}
	return s.Store.List(ctx, prefix)
}

func (s *watchedStore) timesListed(prefix string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listings[prefix]
}

// names lists the objects without counting that.
func (s *watchedStore) names(t *testing.T, prefix string) (names []string) {
	t.Helper()
	objects, err := s.Store.List(t.Context(), prefix)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range objects {
		names = append(names, o.Name)
	}
	return names
}

// newTieredCluster has a tiered topic on all its nodes, whose leader is node 1.
func newTieredCluster(t *testing.T, nodes ...model.NodeID) (*cluster, *watchedStore, model.Partition) {
	t.Helper()
	location := t.TempDir()
	directory, err := objectstore.OpenRemote(location)
	if err != nil {
		t.Fatal(err)
	}
	store := &watchedStore{Store: directory, listings: map[string]int{}}
	c := newCluster(t, len(nodes), func(cfg *Config) {
		quickRounds(cfg)
		cfg.RetiredGrace = 20 * time.Millisecond
		cfg.Remote = remote.Config{
			Location: location, ChunkBytes: 4096, Memory: memory.New(16 << 20),
			Open: func(string) (objectstore.Store, error) { return store, nil },
		}
	})
	eventually(t, "all nodes reach the store", func() bool {
		tier := c.image().Tier
		return tier != nil && len(tier.Nodes) == len(nodes)
	})
	config := map[string]string{metadata.KeyRemoteStorage: "true", metadata.KeyMinISR: "1"}
	return c, store, c.topic("orders", config, nodes...)
}

// chunkOf is a batch of one idempotent producer that fills a chunk.
func chunkOf(sequence int32) record.Checked {
	options := record.BuildOptions{Producer: &record.Producer{ID: 7, Sequence: sequence}}
	return checked(record.Build(options, record.Rec{Timestamp: time.Now().UnixMilli(), Value: make([]byte, 6000)}))
}

// storeChunks writes records from offset 0 on, and waits until the store has them.
func (c *cluster) storeChunks(id model.Partition, count int32) {
	c.t.Helper()
	for sequence := range count {
		if err := c.leader(id).produce(id, dataapi.AcksAll, chunkOf(sequence)).Err; err != nil {
			c.t.Fatal(err)
		}
	}
	eventually(c.t, "the store has the records", func() bool {
		head := c.image().Head(id)
		return head != nil && head.End == model.Offset(count)
	})
}

// A controller whose lease is out may have been replaced, and the topic may have been restored from the store since.
func TestObjectsOfADeletedTopicGoOnlyUnderALease(t *testing.T) {
	t.Parallel()
	c, store, id := newTieredCluster(t, 1)
	c.storeChunks(id, 2)
	prefix := c.image().TopicPrefix(id.Topic)
	chunks := func() []string {
		isOther := func(name string) bool { return !strings.Contains(name, "/c/") }
		return slices.DeleteFunc(store.names(t, prefix), isOther)
	}
	before, listed := chunks(), store.timesListed(prefix)
	c.nodes[0].lease.Store(false)
	c.must(&metadata.DeleteTopic{ID: id.Topic})
	eventually(t, "a purge has ended", func() bool { return store.timesListed(prefix) >= listed+2 })
	if got := chunks(); len(before) != 2 || !slices.Equal(got, before) {
		t.Errorf("of the chunks %v, %v are left", before, got)
	}
	c.nodes[0].lease.Store(true)
	eventually(t, "the purge is over", func() bool { return !c.image().Tier.IsPurged(prefix) })
	if left := store.names(t, prefix); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// A round of cleanups has picked its store. Then the cluster leaves that store, and orders a purge in the next one.
func TestPurgeUnderWaySparesAStoreThatWasLeft(t *testing.T) {
	t.Parallel()
	c, store, id := newTieredCluster(t, 1)
	c.storeChunks(id, 2)
	im, nt := c.image(), &c.nodes[0].plane.tier
	left := nt.remote.Opened()
	c.must(&metadata.ReachStore{Node: 1, Location: "/next", Token: "next", Replaces: im.Tier.Token, KeepsTopics: true})
	c.must(&metadata.DeleteTopic{ID: id.Topic})
	if _, err := nt.purge(left, im.TopicPrefix(id.Topic)); err != nil {
		t.Fatal(err)
	}
	if chunks := store.names(t, im.StorePrefix(id)+"c/"); len(chunks) != 2 {
		t.Errorf("of two chunks, %v are left", chunks)
	}
}

func TestShortReplicaLeadsFromTheEndOfTheStoreAndKnowsItsProducers(t *testing.T) {
	t.Parallel()
	c, _, id := newTieredCluster(t, 1, 2)
	short := c.nodes[1]
	c.stopAndFence(short)
	c.isr(id, 1)
	c.storeChunks(id, 3)
	c.stopAndFence(c.nodes[0])
	c.start(short, true)
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: short.id}}, AcceptLoss: true})
	eventually(t, "it leads", func() bool { return short.plane.Leads(id) })
	for _, sequence := range []int32{2, 3} { // A retry, and a new batch.
		got := short.produce(id, dataapi.AcksAll, chunkOf(sequence))
		if got.Err != nil || got.Base != model.Offset(sequence) {
			t.Errorf("the batch with sequence %d got %+v", sequence, got)
		}
	}
}

func TestDeletedRecordsOfATieredTopicLeaveTheDiskAndTheStore(t *testing.T) {
	t.Parallel()
	c, store, id := newTieredCluster(t, 1, 2)
	c.storeChunks(id, 3)
	if got := c.nodes[0].deleteRecords(t.Context(), id, 2); got.Err != nil || got.Start != 2 {
		t.Fatalf("got %+v", got)
	}
	eventually(t, "one chunk is left, and one record on each disk", func() bool {
		return len(store.names(t, c.image().StorePrefix(id)+"c/")) == 1 &&
			c.nodes[0].plane.LogOf(id).LogStart() == 2 && c.nodes[1].plane.LogOf(id).LogStart() == 2
	})
	if got := c.nodes[0].values(t, id, 2); len(got) != 1 {
		t.Errorf("%d records are left, expected 1", len(got))
	}
}
