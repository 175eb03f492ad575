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
	// The numbers are those of the last transaction that ended here, the open one, and the one that commits.
	for _, n := range [][3]int64{{0, 1, 1}, {0, 1, 2}, {0, 2, 3}, {4, 5, 5}, {4, 5, 6}, {4, 6, 9}} {
		ended, open, committed := n[0], n[1], n[2]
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

			must(short.end(id, record.Marker{Producer: 7, Commit: true, Decision: committed}))
			view := short.committedView(id)
			if isAborted := strings.Contains(view, "aborted"); isAborted != (committed > open) {
				t.Errorf("readers of committed records get: %s", view)
			}
		})
	}
}
