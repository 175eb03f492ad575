package dataplane

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Retention has deleted what the producer wrote before its partition is moved. The client
// never heard of its last batch and sends it again to the new leader.
func TestProducerWhoseRecordsAreDeletedIsKnownAfterAMove(t *testing.T) {
	c := newCluster(t, 4, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	send := func(sequence int32) model.Offset {
		t.Helper()
		b := record.Build(record.BuildOptions{Producer: &record.Producer{ID: 7, Sequence: sequence}}, record.Rec{Timestamp: 1, Value: []byte("v")})
		result := c.leader(id).produce(id, dataapi.AcksAll, checked(b))
		if result.Err != nil {
			t.Fatal(result.Err)
		}
		return result.Base
	}
	for sequence := range int32(7) {
		send(sequence)
	}
	c.send(id, "from another producer")
	leader := c.leader(id)
	if err := leader.plane.DeleteBefore(id, model.NoEpoch, 7); err != nil {
		t.Fatal(err)
	}
	c.must(&metadata.AdvanceMove{Operation: c.startMove(id), Partition: id, To: metadata.MoveSwitched})
	eventually(t, "node 4 leads", func() bool { return c.nodes[3].plane.local(id).leads.Load() })
	if base := send(6); base != 6 {
		t.Fatalf("the batch at offset 6 was written again, at %d", base)
	}

	// What it took over outlives a loss of power.
	c.crash(c.nodes[3], 1)
	c.start(c.nodes[3], false)
	c.isr(id, 2, 3, 4)
	c.elect(id, 4)
	if base := send(6); base != 6 {
		t.Fatalf("the batch at offset 6 was written again, at %d", base)
	}
	if base := send(7); base != 8 {
		t.Fatalf("the next batch is at offset %d", base)
	}
}
