package records

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestATimestampInAnotherUnitIsMarked(t *testing.T) {
	fetched := func(stamp int64) *kgo.Record { return &kgo.Record{Timestamp: time.UnixMilli(stamp)} }
	random := rand.New(rand.NewPCG(1, 0))
	for range 1000 {
		at := time.UnixMicro(1.74e15 + random.Int64N(0.26e15)).UTC()
		if got, note := TimeOf(fetched(at.UnixMilli())); !got.Equal(at.Truncate(time.Millisecond)) || note != "" {
			t.Fatalf("%v in milliseconds: %v, %q", at, got, note)
		}
		if got, note := TimeOf(fetched(at.UnixMicro())); !got.Equal(at) || !strings.Contains(note, "in microseconds") {
			t.Fatalf("%v in microseconds: %v, %q", at, got, note)
		}
		for _, stamp := range []int64{at.Unix(), at.UnixNano(), -at.UnixNano(), -1} {
			got, note := TimeOf(fetched(stamp))
			if _, err := got.MarshalJSON(); note == "" || err != nil {
				t.Fatalf("%d is %v, with the note %q: %v", stamp, got, note, err)
			}
		}
	}
}

func TestASearchFindsWhatIsShown(t *testing.T) {
	t.Parallel()
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	defer cluster.Close()
	options := []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...)}
	producer, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	headers := []kgo.RecordHeader{{Key: "source", Value: []byte("web")}, {Key: "id", Value: []byte{0xca, 0xfe}}}
	record := &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte{0, 0xff, 0x10}, Headers: headers}
	if err := producer.ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		contains, in string
		showsHex     bool
		want         int
	}{
		{"source=web", "", false, 1}, {"source=web", "value", false, 0}, {"id=web", "", true, 0},
		{"00ff10", "", true, 1}, {"00ff10", "key", true, 0}, {"00ff10", "", false, 0}, {"id=cafe", "headers", true, 1},
		{"6b", "", true, 0}, // The key is shown as text.
	} {
		q := Query{Topic: "t", From: Earliest, Limit: 1, Contains: c.contains, In: c.in, ShowsHex: c.showsHex}
		if page, err := Read(t.Context(), options, q); err != nil || len(page.Records) != c.want {
			t.Errorf("%+v: %d records, %v", c, len(page.Records), err)
		}
	}
}

func TestAnInvalidRecordHasACause(t *testing.T) {
	compacted := map[string]string{"cleanup.policy": "compact,delete"}
	for want, topic := range map[string]*adminv1.Topic{
		"a compacted topic":      {MinInsyncReplicas: 1, Inherited: &adminv1.InheritedConfig{Config: compacted}},
		"a topic that validates": {MinInsyncReplicas: 1, Config: map[string]string{"value.schema.validation": "id"}},
		"a topic takes no":       {MinInsyncReplicas: 1},
		"the topic's settings could not be read, but a compacted topic": nil,
	} {
		if got := WhyInvalid(topic, true); !strings.HasPrefix(got, want) {
			t.Errorf("%v: got %q, expected %q", topic, got, want)
		}
	}
}
