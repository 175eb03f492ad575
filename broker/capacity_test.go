package broker

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/capacity"
)

func TestCapacityIsMeasuredOnTheLargestTopic(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	connect := func(options ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(append(options, kgo.SeedBrokers(c.bootstrap()...))...)
	}
	empty, err := capacity.Measure(c.context(), connect, "")
	if err != nil || empty.Records != 0 || empty.Disk <= 0 || empty.Brokers != 1 {
		t.Fatalf("%+v %v", empty, err)
	}
	topics := c.topics(2)
	for topic, codec := range map[string]kgo.CompressionCodec{topics[0]: kgo.NoCompression(), topics[1]: kgo.GzipCompression()} {
		producer := c.client(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codec))
		var all []*kgo.Record
		for range 3000 {
			all = append(all, &kgo.Record{Value: make([]byte, 1000)})
		}
		if err := producer.ProduceSync(c.context(), all...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	plain, err := capacity.Measure(c.context(), connect, "")
	if err != nil || plain.Topic != topics[0] || plain.Bytes != 1000 || math.Abs(plain.StoredPerByte-1.01) > 0.01 {
		t.Errorf("%+v %v", plain, err)
	}
	// Some ten bytes of framing weigh more in a small record.
	if small := plain.StoredPerByteOf(20); small < 1.4 || small > 2 || plain.SegmentBytes != 256<<20 {
		t.Errorf("a byte of a small record takes %.2f bytes, by %+v", small, plain)
	}
	packed, err := capacity.Measure(c.context(), connect, topics[1])
	if err != nil || packed.StoredPerByte > 0.05 {
		t.Errorf("compressed: %+v %v", packed, err)
	}
	if _, err := capacity.Measure(c.context(), connect, "nothing"); err == nil {
		t.Error("a topic that is not there was measured")
	}
}
