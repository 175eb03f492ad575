package dataplane

import (
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// hang keeps the disk's syncs waiting until release is called, or the test ends.
func (d *hungFS) hang(t *testing.T) (release func()) {
	hung := make(chan struct{})
	release = sync.OnceFunc(func() {
		d.hung.Store(nil)
		close(hung)
	})
	t.Cleanup(release)
	d.hung.Store(&hung)
	return release
}

// hangable gives each node a disk that can hang, which is not taken for a fault.
func hangable(disks *[]*hungFS, change func(*Config)) func(*Config) {
	return func(cfg *Config) {
		disk := &hungFS{FS: cfg.FS}
		*disks = append(*disks, disk)
		cfg.FS, cfg.StallAfter = disk, time.Hour
		change(cfg)
	}
}

func latestOf(id model.Partition) []dataapi.OffsetQuery {
	return []dataapi.OffsetQuery{{ID: id, Timestamp: dataapi.TimestampLatest, LeaderEpoch: model.NoEpoch}}
}

func TestFirstRequestsWaitForANewPartitionToOpen(t *testing.T) {
	var disks []*hungFS
	c := newCluster(t, 1, hangable(&disks, func(cfg *Config) { cfg.MetadataLagMax = time.Hour }))
	m, release := c.nodes[0], disks[0].hang(t)
	name := model.TopicName{Namespace: "default", Topic: "new"}
	create := &metadata.CreateTopic{Name: name, Partitions: 1, Replicas: 1}
	id := model.Partition{Topic: c.must(create).(*metadata.TopicResult).Topic.ID}

	produced := m.produceLater(id, dataapi.AcksAll, time.Hour, batch("first"))
	m.plane.expireEarly(time.Now().Add(time.Minute))
	requests := map[string]func() error{
		"Produce":     func() error { return (<-produced).Err },
		"ListOffsets": func() error { return m.plane.ListOffsets(t.Context(), latestOf(id))[0].Err },
		"Fetch":       func() error { return m.fetchFrom(t, id, "", 0, 0, model.NoEpoch).Err },
		"OffsetForLeaderEpoch": func() error {
			queries := []dataapi.EpochQuery{{ID: id, CurrentEpoch: model.NoEpoch}}
			return m.plane.OffsetForLeaderEpoch(t.Context(), queries)[0].Err
		},
		"DeleteRecords": func() error {
			deletions := []dataapi.Deletion{{ID: id}}
			m.plane.DeleteRecords(t.Context(), deletions)
			return deletions[0].Err
		},
	}
	var begun, answered sync.WaitGroup
	for name, request := range requests {
		begun.Add(1)
		answered.Go(func() {
			begun.Done()
			if err := request(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	begun.Wait()
	if !m.plane.isOpening(id) {
		t.Error("the partition was opened without a sync")
	}
	release()
	answered.Wait()
}

func TestOffsetsIncludeWhatTheirClientHasJustProduced(t *testing.T) {
	var disks []*hungFS
	c := newCluster(t, 1, hangable(&disks, func(*Config) {}))
	id, m := c.topic("orders", map[string]string{"flush.policy": "sync"}, 1), c.nodes[0]
	release := disks[0].hang(t)
	if err := m.produce(id, dataapi.AcksNone, batch("first")).Err; err != nil {
		t.Fatal(err)
	}
	query, answer := latestOf(id), make(chan dataapi.OffsetAnswer, 1)
	if got := m.plane.ListOffsets(t.Context(), query)[0]; got.Offset != 0 {
		t.Fatalf("another client is told %+v before the sync", got)
	}
	query[0].AfterWrites = true
	began := time.Now()
	go func() { answer <- m.plane.ListOffsets(t.Context(), query)[0] }()
	eventually(t, "it waits", func() bool {
		l := m.plane.local(id)
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.polls) > 0 || len(answer) > 0
	})
	release()
	if got := <-answer; got.Offset != 1 && time.Since(began) < writesWait {
		t.Fatalf("its producer is told %+v", got)
	}
}

// A consumer comes with a position in a deleted topic of the same name. A retriable error would hold it for ever.
func TestLeaderEpochThatNeverExistedEndsThePosition(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.MetadataLagMax = time.Millisecond })
	id, m := c.topic("orders", nil, 1), c.nodes[0]
	c.send(id, "first")
	fetch := func() error {
		parts := []dataapi.FetchPartition{{ID: id, Offset: 1, LastFetchedEpoch: 3}}
		return m.plane.Fetch(t.Context(), &dataapi.FetchRequest{Partitions: parts}).Partitions[0].Err
	}
	end := func() dataapi.EpochAnswer {
		return m.plane.OffsetForLeaderEpoch(t.Context(), []dataapi.EpochQuery{{ID: id, Epoch: 3}})[0]
	}
	wantRefusal(t, fetch(), refusal.OffsetOutOfRange)
	if got := end(); got != (dataapi.EpochAnswer{Epoch: model.NoEpoch, End: -1}) {
		t.Errorf("got %+v", got)
	}
	m.lease.Store(false)
	wantRefusal(t, fetch(), refusal.UnknownLeaderEpoch)
	wantRefusal(t, end().Err, refusal.UnknownLeaderEpoch)
}
