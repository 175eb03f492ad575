package kafka

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestConnectionIsShedOnlyBetweenRequests(t *testing.T) {
	var isShedding atomic.Bool
	clients := NewClients(isShedding.Load)
	f, addrs := startCluster(t, 1, Config{Clients: clients})
	f.topic(t, "t", 1)
	f.hold()
	producing := dial(t, addrs[0])
	producing.send(produceRequest("t", batch("x")), 9)
	f.waitHeld(t, 1)
	sending := dial(t, addrs[0])
	// One write, so that the beginning of the second request has arrived when the first is answered.
	halves := frame(produceRequest("t", batch("y")), 9, 2)
	sending.write(append(frame(kmsg.NewPtrMetadataRequest(), 9, 1), halves[:10]...))
	sending.receive(kmsg.NewPtrMetadataRequest(), 9)
	idle := dial(t, addrs[0])
	idle.request(kmsg.NewPtrMetadataRequest(), 9)

	isShedding.Store(true)
	clients.Update()
	idle.closed()
	clients.AwaitShed(t.Context()) // It ends although two connections stay.
	if left := clients.List(); len(left) != 2 {
		t.Fatalf("connections with open requests: %+v", left)
	}
	sending.write(halves[10:])
	f.waitHeld(t, 2)
	f.release()
	for _, c := range []*rawClient{producing, sending} {
		resp := c.receive(kmsg.NewPtrProduceRequest(), 9).(*kmsg.ProduceResponse)
		if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Errorf("an open produce was answered with %d", code)
		}
		c.closed()
	}
}
