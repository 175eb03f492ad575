package dataplane

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/segment"
)

// join writes a batch that may begin the transaction with this number.
func (m *testNode) join(id model.Partition, batch record.Checked, number int64) dataapi.ProduceResult {
	request := &dataapi.ProduceRequest{
		Acks: dataapi.AcksAll, Timeout: 10 * time.Second,
		Partitions: []dataapi.ProducePartition{{ID: id, Batch: batch, Transaction: number}}, Results: make([]dataapi.ProduceResult, 1),
	}
	done := make(chan struct{})
	m.plane.Produce(request, func() { close(done) })
	<-done
	return request.Results[0]
}

func (m *testNode) end(id model.Partition, marker record.Marker) dataapi.ProduceResult {
	request := &dataapi.ProduceRequest{
		Acks: dataapi.AcksAll, Timeout: 10 * time.Second,
		Partitions: []dataapi.ProducePartition{{ID: id, Marker: &marker}}, Results: make([]dataapi.ProduceResult, 1),
	}
	done := make(chan struct{})
	m.plane.Produce(request, func() { close(done) })
	<-done
	return request.Results[0]
}

// committedView is what a reader of committed records is told: where it ends, and which transactions do not count.
func (m *testNode) committedView(id model.Partition) string {
	response := m.plane.Fetch(context.Background(), &dataapi.FetchRequest{Committed: true, MaxBytes: 1 << 20,
		Partitions: []dataapi.FetchPartition{{ID: id, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1 << 20}}})
	r := response.Partitions[0]
	if r.Err != nil {
		return r.Err.Error()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "stable %d", r.LastStable)
	for rest := r.Records; len(rest) > 0; {
		_, after, h, err := record.Next(rest)
		if err != nil {
			return err.Error()
		}
		fmt.Fprintf(&b, " %d", h.BaseOffset)
		rest = after
	}
	for _, a := range r.Aborted {
		fmt.Fprintf(&b, " | %d aborted from %d", a.Producer, a.First)
	}
	return b.String()
}

func TestReadersOfCommittedRecordsAcrossAFailover(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	write := func(producer model.ProducerID, sequence int32) {
		t.Helper()
		b := record.Build(record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: producer, Sequence: sequence}},
			record.Rec{Timestamp: 1, Value: []byte("v")})
		if r := c.leader(id).join(id, checked(b), 40); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	expect := func(want string) {
		t.Helper()
		if got := c.leader(id).committedView(id); got != want {
			t.Errorf("readers are told %q, want %q", got, want)
		}
	}
	c.send(id, "plain")
	write(7, 0)
	write(8, 0)
	expect("stable 1 0")
	if r := c.leader(id).end(id, record.Marker{Producer: 7, Decision: 40}); r.Err != nil || r.Base != 3 {
		t.Fatalf("the marker: %+v", r)
	}
	expect("stable 2 0 1 | 7 aborted from 1")

	c.elect(id, 2)
	if r := c.leader(id).end(id, record.Marker{Producer: 7, Decision: 40}); r.Err != nil || r.Base != 3 {
		t.Errorf("the same marker again, at another leader: %+v", r)
	}
	if r := c.leader(id).end(id, record.Marker{Producer: 8, Decision: 41, Commit: true, Epoch: 1}); r.Err != nil {
		t.Fatal(r.Err)
	}
	expect("stable 5 0 1 2 3 4 | 7 aborted from 1")
	if r := c.leader(id).end(id, record.Marker{Producer: 8, Decision: 42}); !refusal.Is(r.Err, refusal.InvalidProducerEpoch) {
		t.Errorf("a marker of a fenced producer: %+v", r)
	}
	late := record.Build(record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 7, Sequence: 1}}, record.Rec{Timestamp: 1})
	if r := c.leader(id).join(id, checked(late), 40); !refusal.Is(r.Err, refusal.NodeNotReady) {
		t.Errorf("a batch that came after the marker of its transaction: %+v", r)
	}
	latest := c.leader(id).plane.ListOffsets(t.Context(), []dataapi.OffsetQuery{{ID: id, Timestamp: dataapi.TimestampLatest, LeaderEpoch: model.NoEpoch, Committed: true}})
	if latest[0].Offset != 5 {
		t.Errorf("the latest stable offset is %+v", latest[0])
	}
}

// A fetch reads its records first, and then looks up which of them were aborted. The marker may go in between.
func TestAbortedRecordsAreNotServedWhenTheirMarkerGoesMeanwhile(t *testing.T) {
	for name, remove := range map[string]func(*segment.Log) error{
		"deleted": func(log *segment.Log) error {
			_, err := log.Roll(0)
			return errors.Join(err, log.DeleteTo(2))
		},
		"cut": func(log *segment.Log) error { return log.TruncateTo(1) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1, nil)
			id := c.topic("orders", nil, 1)
			batch := record.Build(record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 7}},
				record.Rec{Timestamp: 1})
			leader := c.leader(id)
			joined := leader.join(id, checked(batch), 1)
			ended := leader.end(id, record.Marker{Producer: 7, Decision: 1})
			l := leader.plane.local(id)
			log, _ := l.committed()
			removed := l.changeLog(log, func() error { return remove(log) })
			if err := errors.Join(joined.Err, ended.Err, removed); err != nil {
				t.Fatal(err)
			}
			if aborted, err := abortedIn(id, log, 0, batch); refusal.As(err) == nil {
				t.Errorf("the records are served with the aborted transactions %v, error %v", aborted, err)
			}
		})
	}
}

func TestLogOfGroupsIsNotCompacted(t *testing.T) {
	config := map[string]string{metadata.KeyCleanup: metadata.CleanupCompact}
	if settingsOf(&metadata.Topic{Name: model.OffsetsTopic, Config: config}).compaction != nil {
		t.Error("compaction would keep a snapshot's older offset instead of the one that a transaction committed")
	}
}

// Transactions name their topics, so a marker may reach a later topic of that name. If that one gets its records from
// elsewhere, the marker would take the offset of a record.
func TestMarkerTakesNoOffsetOfACopiedRecord(t *testing.T) {
	for name, create := range map[string]metadata.CreateTopic{
		"restored": {Config: map[string]string{metadata.KeyRestoring: "true"}},
		"standby":  {Follows: &metadata.Source{Topic: "t", Cluster: "source.invalid:1"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2, nil)
			create.Name = model.TopicName{Namespace: model.DefaultNamespace, Topic: name}
			create.Assignment = [][]model.NodeID{{1, 2}}
			c.must(&create)
			id, leader := c.image().Topic(create.Name).Partitions[0].ID, c.nodes[0]
			eventually(t, "it leads", func() bool { return leader.plane.Leads(id) })
			for producer, commit := range []bool{true, false} {
				got := leader.end(id, record.Marker{Producer: model.ProducerID(producer), Commit: commit, Decision: 1})
				if end := leader.logEnd(id); got.Err != nil || end != 0 {
					t.Errorf("after a marker the log ends at %d, error %v", end, got.Err)
				}
			}
			leader.lease.Store(false)
			eventually(t, "its follower confirms it", func() bool {
				return leader.end(id, record.Marker{Producer: 7, Decision: 1}).Err == nil
			})
			// The topic may have been opened under another leader, which needs the marker.
			c.stop(c.nodes[1])
			wantRefusal(t, leader.end(id, record.Marker{Producer: 7, Decision: 1}).Err, refusal.LeaseExpired)
		})
	}
}

// The listener checks a batch before it waits for admission. A restore may close the topic meanwhile, and keeps only
// the records that it has then. It may also open the topic again.
func TestTopicThatARestoreReplacesTakesNoLateBatch(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, leader := c.topic("orders", nil, 1), c.nodes[0]
	c.must(&metadata.AlterTopic{ID: id.Topic, Set: map[string]string{
		metadata.KeyRestoring: "true", metadata.KeyRestoreBackup: "20260101T000000.000Z replaces this topic",
	}})
	if got := leader.produce(id, dataapi.AcksAll, batch("late")); !refusal.Is(got.Err, refusal.NotLeader) {
		t.Errorf("a batch for the closed topic got %+v", got)
	}
	if got := leader.end(id, record.Marker{Producer: 7, Decision: 40}); got.Err != nil {
		t.Fatal(got.Err)
	}
	c.must(&metadata.AlterTopic{ID: id.Topic, Delete: []string{metadata.KeyRestoring, metadata.KeyRestoreBackup}})
	overtaken := record.Build(record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 7}}, record.Rec{})
	wantRefusal(t, leader.join(id, checked(overtaken), 40).Err, refusal.NodeNotReady)
}
