package kafka

import (
	"encoding/binary"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/dataapi"
)

// These tests have clients that take what they can get.

// hostile opens a connection and writes to it until it is closed or the test ends,
// without reading a byte.
func hostile(t *testing.T, addr string, bytes []byte, times int) {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	go func() {
		for range times {
			if _, err := nc.Write(bytes); err != nil {
				return
			}
		}
	}()
}

// serveWell fails unless an honest client gets n answers, each soon.
func serveWell(t *testing.T, addr, topic string, n int) {
	t.Helper()
	const patience = 10 * time.Second // of a machine under heavy load; broken bounds take for ever
	c := dial(t, addr)
	for range n {
		started := time.Now()
		produced := c.request(produceRequest(topic, batch(string(make([]byte, 100_000)))), 9).(*kmsg.ProduceResponse)
		if code := produced.Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Fatalf("produce: %v", kerr.ErrorForCode(code))
		}
		fetch := fetchRequest(topic, 0, 0)
		fetch.MinBytes = 1
		fetch.MaxWaitMillis = 5000
		fetched := c.request(fetch, 12).(*kmsg.FetchResponse)
		if p := fetched.Topics[0].Partitions[0]; p.ErrorCode != 0 || len(p.RecordBatches) == 0 {
			t.Fatalf("fetch: code %d, %d bytes", p.ErrorCode, len(p.RecordBatches))
		}
		if took := time.Since(started); took > patience {
			t.Fatalf("an honest client waited %v", took)
		}
	}
}

func TestClientsThatDoNotReadTakeNothingFromOthers(t *testing.T) {
	memory := budget.New(32 << 20)
	f, addrs := startCluster(t, 1, Config{Memory: memory})
	f.topic(t, "honest", 1)
	f.topic(t, "wide", 5000) // an answer of megabytes
	metadata := frame(kmsg.NewPtrMetadataRequest(), 9, 1)
	for range 40 {
		hostile(t, addrs[0], metadata, 2000)
	}
	serveWell(t, addrs[0], "honest", 20)
	if used := memory.Used(); used > 40<<20 {
		t.Errorf("%d bytes are held of %d", used, memory.Limit())
	}
}

func TestHalfSentRequestsTakeNothingFromOthers(t *testing.T) {
	memory := budget.New(32 << 20)
	f, addrs := startCluster(t, 1, Config{Memory: memory})
	f.topic(t, "honest", 1)
	half := make([]byte, 4<<20)
	binary.BigEndian.PutUint32(half, uint32(len(half))) // one byte more than there is
	for range 40 {
		hostile(t, addrs[0], half, 1)
	}
	serveWell(t, addrs[0], "honest", 20)
	if used := memory.Used(); used > 40<<20 {
		t.Errorf("%d bytes are held of %d", used, memory.Limit())
	}
}

// TestPartitionIsReadOnceForEachRequest: a fetch that names one partition 100,000
// times kept a core busy for minutes.
func TestPartitionIsReadOnceForEachRequest(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.topic(t, "repeated", 3)
	c := dial(t, addrs[0])
	c.request(produceRequest("repeated", batch("x")), 9)
	fetch := fetchRequest("repeated", 0, 0)
	again := fetch.Topics[0].Partitions[0]
	for range 9_000 {
		fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, again)
	}
	started := time.Now()
	parts := c.request(fetch, 12).(*kmsg.FetchResponse).Topics[0].Partitions
	if len(parts) != 1 || len(parts[0].RecordBatches) == 0 {
		t.Errorf("%d answers, the first with %d bytes", len(parts), len(parts[0].RecordBatches))
	}
	if took := time.Since(started); took > 10*time.Second {
		t.Errorf("took %v", took)
	}

	offsets := kmsg.NewPtrListOffsetsRequest()
	of := func(p int32) kmsg.ListOffsetsRequestTopicPartition {
		return kmsg.ListOffsetsRequestTopicPartition{Partition: p, Timestamp: dataapi.TimestampLatest, CurrentLeaderEpoch: -1}
	}
	offsets.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "repeated", Partitions: []kmsg.ListOffsetsRequestTopicPartition{of(0), of(1), of(0)}}}
	answers := c.request(offsets, 5).(*kmsg.ListOffsetsResponse).Topics[0].Partitions
	if len(answers) != 2 || answers[0].ErrorCode != kerr.InvalidRequest.Code || answers[1].ErrorCode != 0 {
		t.Errorf("got %+v", answers)
	}
}

// TestBatchLargerThanAnyShareIsRead: its reader would never get past it otherwise.
func TestBatchLargerThanAnyShareIsRead(t *testing.T) {
	memory := budget.New(1 << 20)
	r := dataapi.FetchRequest{Memory: memory.Open(func() {})}
	const size = 1 << 20
	if r.Hold(size) {
		t.Fatal("it was granted although others may need the memory")
	}
	// The backend holds a buffer before it knows the size of the batch, and then the rest.
	if err := r.Await(t.Context(), size); err != nil || !r.Hold(budget.Reserve) || !r.Hold(size-budget.Reserve) {
		t.Fatalf("it is never granted: %v", err)
	}
	if r.Hold(size) {
		t.Fatal("another one was granted beside it")
	}
	r.Drop()
	if memory.Used() != 0 {
		t.Fatalf("%d bytes are left over", memory.Used())
	}
}

func TestLargestRequestFitsTheMemory(t *testing.T) {
	for _, limit := range []int64{1 << 20, 16 << 20, 64 << 20, 96 << 20, 128 << 20, 512 << 20} {
		cfg := Config{Memory: budget.New(limit)}.withDefaults()
		a := cfg.Memory.Open(func() {})
		have := min(cfg.RequestBytesMax, bodyStep)
		held := capacity(have)
		if !a.TryTake(held) {
			t.Fatalf("limit %d: not even the first %d bytes", limit, held)
		}
		for have < cfg.RequestBytesMax {
			have = bodyPart(cfg.RequestBytesMax, have)
			if !a.TryTake(capacity(have)) {
				t.Fatalf("limit %d: a request of %d bytes is taken and never read beyond %d", limit, cfg.RequestBytesMax, have)
			}
			a.Give(held)
			held = capacity(have)
		}
	}
}
