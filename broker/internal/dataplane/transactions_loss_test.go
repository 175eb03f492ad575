package dataplane

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// The replica that is recovered has the records of an aborted transaction, and lacks its marker. If it took the
// producer's next transaction for the same one, the commit of that would make the aborted records count.
func TestTransactionThatMayHaveLostItsMarkerIsNotContinued(t *testing.T) {
	batchOf := func(epoch model.ProducerEpoch, sequence int32) record.Checked {
		producer := &record.Producer{ID: 7, Epoch: epoch, Sequence: sequence}
		options := record.BuildOptions{Transactional: true, Producer: producer}
		return checked(record.Build(options, record.Rec{Timestamp: 1}))
	}
	c := newCluster(t, 2, longPolls)
	id, short := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2), c.nodes[1]
	if r := c.nodes[0].join(id, batchOf(0, 0), 1); r.Err != nil {
		t.Fatal(r.Err)
	}
	c.stopAndFence(short)
	c.isr(id, 1)
	if r := c.nodes[0].end(id, record.Marker{Producer: 7, Decision: 1}); r.Err != nil {
		t.Fatal(r.Err)
	}
	c.stopAndFence(c.nodes[0])
	c.start(short, true)
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}, AcceptLoss: true})
	eventually(t, "it leads", func() bool { return short.plane.Leads(id) })

	for name, next := range map[string]record.Checked{"the same epoch": batchOf(0, 1), "a new epoch": batchOf(1, 0)} {
		if r := short.join(id, next, 2); r.Err == nil {
			t.Errorf("a batch of %s is appended to the open transaction, at offset %d", name, r.Base)
		}
	}
	if r := short.end(id, record.Marker{Producer: 7, Epoch: 1, Decision: 2}); r.Err != nil {
		t.Fatal(r.Err)
	}
	for sequence := range int32(2) {
		if r := short.join(id, batchOf(1, sequence), 3); r.Err != nil {
			t.Errorf("after the abort, sequence %d is refused: %v", sequence, r.Err)
		}
	}
}

// A later transaction may have written only to the lost part of the log, so no batch of it is refused. Its commit must
// not cover the open transaction, whose abort was lost too.
func TestCommitAfterALossCoversOnlyItsOwnTransaction(t *testing.T) {
	t.Parallel()
	batchOf := func(sequence int32) record.Checked {
		options := record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 7, Sequence: sequence}}
		return checked(record.Build(options, record.Rec{Timestamp: 1}))
	}
	for _, n := range []struct {
		ended, open, committed int64               // numbers of transactions
		bumpsTo                model.ProducerEpoch // of the commit, if each transaction has an epoch of its own
		counts                 bool
	}{
		{ended: 0, open: 1, committed: 1, counts: true},
		{ended: 4, open: 5, committed: 5, counts: true},
		{ended: 4, open: 6, committed: 6, bumpsTo: 1, counts: true},
		{ended: 4, open: 6, committed: 6}, // It cannot be told from the next.
		{ended: 4, open: 5, committed: 6},
		{ended: 4, open: 5, committed: 6, bumpsTo: 2},
		{ended: 0, open: 1, committed: 2},
		{ended: 0, open: 2, committed: 3},
	} {
		ended, open, committed := n.ended, n.open, n.committed
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			c := newCluster(t, 2, longPolls)
			id := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2)
			first, short := c.nodes[0], c.nodes[1]
			must := func(r dataapi.ProduceResult) {
				t.Helper()
				if r.Err != nil {
					t.Fatal(r.Err)
				}
			}
			sequence := int32(0)
			if ended > 0 {
				must(first.join(id, batchOf(sequence), ended))
				must(first.end(id, record.Marker{Producer: 7, Commit: true, Decision: ended}))
				sequence++
			}
			must(first.join(id, batchOf(sequence), open))
			c.stopAndFence(short)
			c.isr(id, 1)
			if committed > open {
				must(first.end(id, record.Marker{Producer: 7, Decision: open}))
				must(first.join(id, batchOf(sequence+1), committed))
			}
			c.stopAndFence(first)
			c.start(short, true)
			c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}, AcceptLoss: true})
			eventually(t, "it leads", func() bool { return short.plane.Leads(id) })

			commit := record.Marker{Producer: 7, Epoch: n.bumpsTo, Commit: true, Decision: committed}
			commit.HasBumped = n.bumpsTo > 0
			must(short.end(id, commit))
			view := short.committedView(id)
			if isAborted := strings.Contains(view, "aborted"); isAborted == n.counts {
				t.Errorf("readers of committed records get: %s", view)
			}
		})
	}
}

// The log has forgotten the leader epoch of a deleted record, which does not make its transaction older than a loss.
func TestCommitLongAfterALossCountsAlthoughItsFirstRecordIsDeleted(t *testing.T) {
	c := newCluster(t, 2, longPolls)
	id, m := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2), c.nodes[1]
	c.stopAndFence(m)
	c.isr(id, 1)
	c.stopAndFence(c.nodes[0])
	c.start(m, true)
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}, AcceptLoss: true})
	eventually(t, "it leads", func() bool { return m.plane.Leads(id) })
	for sequence := range int32(2) {
		options := record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 7, Sequence: sequence}}
		if r := m.join(id, checked(record.Build(options, record.Rec{Timestamp: 1})), 5); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	l := m.plane.local(id)
	l.own()
	err := l.log.DeleteTo(1)
	marker := l.abortIfUnsure(record.Marker{Producer: 7, Commit: true, Decision: 5})
	l.mu.Unlock()
	if err != nil || !marker.Commit {
		t.Errorf("got %+v and %v, want a commit", marker, err)
	}
}
