package dataplane

import (
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// produceFrom returns once the batch is appended or refused.
func (m *testNode) produceFrom(
	who string, id model.Partition, acks dataapi.Acks, b record.Checked, ended <-chan struct{},
) chan error {
	request := &dataapi.ProduceRequest{
		Acks: acks, Timeout: time.Hour, Client: &admission.Client{Connection: who}, Ended: ended,
		Partitions: []dataapi.ProducePartition{{ID: id, Batch: b}}, Results: make([]dataapi.ProduceResult, 1),
	}
	out := make(chan error, 1)
	m.plane.Produce(request, func() { out <- request.Results[0].Err })
	return out
}

// While one follower's syncs of a flood hang, its window is full. Nobody else waits for that.
func TestFullWindowHoldsBackOnlyHeavyClientsOfItsISR(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.LagMax, cfg.OverdueAfter = time.Hour, time.Hour })
	flood, next, small := c.topic("flood", nil, 1, 2), c.topic("next", nil, 1, 2), c.topic("small", nil, 1, 2)
	elsewhere := c.topic("elsewhere", nil, 1, 3)
	leader, follower, large := c.nodes[0], c.nodes[1], strings.Repeat("x", 600<<10)
	c.send(flood, large) // which moves it to the bulk lane
	resume := make(chan struct{})
	follower.fs.Delay(func(op vfs.Op, name string) {
		if op == vfs.OpSync && strings.Contains(name, flood.String()) {
			<-resume
		}
	})
	leader.produceFrom("heavy", flood, dataapi.AcksNone, batch(large), nil)
	full := leader.plane.Admitter().InFlight()
	ended, waiting := make(chan struct{}), make(chan error, 1)
	go func() { waiting <- <-leader.produceFrom("heavy", next, dataapi.AcksAll, batch(large), ended) }()
	eventually(t, "the leader is saturated", func() bool { return leader.plane.Admitter().Saturation().By != "" })

	if err := <-leader.produceFrom("light", small, dataapi.AcksAll, batch("quick"), nil); err != nil {
		t.Errorf("a light client: %v", err)
	}
	if err := <-leader.produceFrom("other", elsewhere, dataapi.AcksAll, batch(large), nil); err != nil {
		t.Errorf("a heavy client of another ISR: %v", err)
	}
	c.send(small, "what the cluster writes for itself has no client")

	// The follower hears that a partition is bulk before it gets any of its batches.
	go func() { waiting <- <-leader.produceFrom("heavy", next, dataapi.AcksAll, batch(large), ended) }()
	eventually(t, "the partition is in the bulk lane", func() bool { return follower.isInBulkLane(next, 1) })
	if follower.isInBulkLane(small, 1) {
		t.Error("the light client's partition is in the bulk lane")
	}

	close(ended)
	for range 2 {
		if err := <-waiting; err != errNotAdmitted {
			t.Errorf("the request of a connection that has ended: %v", err)
		}
	}
	if got := leader.plane.Admitter().InFlight(); got != full || full < len(large) {
		t.Errorf("%d bytes are in flight, and %d were before", got, full)
	}
	close(resume)
	eventually(t, "all bytes are back", func() bool { return leader.plane.Admitter().InFlight() == 0 })
	if base := c.send(next, "first"); base != 0 {
		t.Errorf("%d refused batches were appended", base)
	}
}

func TestBatchesThatAreNotAppendedHoldNoBytes(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, leader := c.topic("orders", nil, 1), c.nodes[0]
	for _, sequence := range []int32{0, 0, 7} { // a batch, its duplicate, and one out of order
		b := record.Build(record.BuildOptions{Producer: &record.Producer{ID: 1, Sequence: sequence}}, record.Rec{})
		err := <-leader.produceFrom("app", id, dataapi.AcksAll, checked(b), nil)
		if (err != nil) != (sequence == 7) || leader.plane.Admitter().InFlight() != 0 {
			t.Errorf("sequence %d: %v, and %d bytes are in flight", sequence, err, leader.plane.Admitter().InFlight())
		}
	}
}
