package dataplane

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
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

// sequenced is a batch of one record of an idempotent producer.
func sequenced(sequence int32, timestamp int64) record.Checked {
	options := record.BuildOptions{Producer: &record.Producer{ID: 7, Sequence: sequence}}
	return checked(record.Build(options, record.Rec{Timestamp: timestamp}))
}

// secondTry is an Order that lets a producer resume once it has been refused.
type secondTry struct{ refusals int }

func (o *secondTry) Refused(_ int, err error) error {
	o.refusals++
	return err
}

func (o *secondTry) MayResume(int) error {
	if o.refusals == 0 {
		return refusal.New(refusal.NodeNotReady, "", "not yet", "")
	}
	return nil
}

func TestUnknownProducerResumesWhenItsOrderAllows(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, m, order := c.topic("orders", nil, 1), c.nodes[0], &secondTry{}
	send := func(sequence int32) dataapi.ProduceResult {
		request := &dataapi.ProduceRequest{
			Order: order, Partitions: []dataapi.ProducePartition{{ID: id, Batch: sequenced(sequence, 1)}},
			Results: make([]dataapi.ProduceResult, 1),
		}
		m.plane.Produce(request, func() {})
		return request.Results[0]
	}
	wantRefusal(t, m.produce(id, dataapi.AcksAll, sequenced(5, 1)).Err, refusal.UnknownProducer)
	wantRefusal(t, send(5).Err, refusal.NodeNotReady)
	if first, again := send(5), send(5); first.Err != nil || first.IsDuplicate || !again.IsDuplicate {
		t.Fatalf("got %+v, then %+v", first, again)
	}
	wantRefusal(t, send(4).Err, refusal.OutOfOrderSequence)
	wantRefusal(t, send(7).Err, refusal.OutOfOrderSequence)
}

func TestDuplicateIsToldTheTimeOfItsOriginal(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, rules := c.topic("orders", nil, 1), record.Rules{AppendTime: true, Codec: record.AnyCodec}
	var got dataapi.ProduceResult
	for _, now := range []int64{1000, 2000} {
		stamped, err := rules.Conform(sequenced(0, 1), now, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		got = c.nodes[0].produce(id, dataapi.AcksAll, stamped)
	}
	producers, err := c.nodes[0].plane.Producers(id)
	if err != nil || !got.IsDuplicate || got.Timestamp != 1000 || producers[0].LastTimestamp != 1000 {
		t.Errorf("got %+v and %+v, %v", got, producers, err)
	}
}

func TestFollowerDescribesItsProducers(t *testing.T) {
	c := newCluster(t, 2, nil)
	id := c.topic("orders", nil, 1, 2)
	if got := c.nodes[0].produce(id, dataapi.AcksAll, sequenced(0, 1)); got.Err != nil {
		t.Fatal(got.Err)
	}
	if producers, err := c.nodes[1].plane.Producers(id); err != nil || len(producers) != 1 || producers[0].ID != 7 {
		t.Errorf("got %+v, %v", producers, err)
	}
}
