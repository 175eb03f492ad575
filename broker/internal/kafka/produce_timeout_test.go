package kafka

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
)

// timedBackend notes the timeout of the latest Produce request.
type timedBackend struct {
	instantBackend
	timeout time.Duration
}

func (b *timedBackend) Produce(req *dataapi.ProduceRequest, done func()) {
	b.timeout = req.Timeout
	b.instantBackend.Produce(req, done)
}

func TestProduceWithoutTimeGetsTimeForItsSync(t *testing.T) {
	f, _ := startCluster(t, 1, Config{})
	f.topic(t, "orders", 1)
	n := &fakeNode{fakeCluster: f, id: 1}
	for millis, want := range map[int32]time.Duration{-1: time.Second, 0: time.Second, 200: 200 * time.Millisecond} {
		backend := &timedBackend{instantBackend: instantBackend{fakeNode: n, view: n.View()}}
		conn := newConnection(&listener{backend: backend, cfg: Config{}.withDefaults()}, nil)
		request := produceRequest("orders", batch("x"))
		request.TimeoutMillis = millis
		wire := frame(request, 9, 1)[4:]
		buf, err := conn.buffer(t.Context(), len(wire))
		if err != nil {
			t.Fatal(err)
		}
		copy(buf.b, wire)
		if err := conn.dispatch(t.Context(), buf); err != nil {
			t.Fatal(err)
		}
		if backend.timeout != want {
			t.Errorf("a timeout of %d ms gives the write %v, want %v", millis, backend.timeout, want)
		}
	}
}
