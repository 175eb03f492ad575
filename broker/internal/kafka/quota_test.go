package kafka

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// The requests of a login are those of nobody. The limits that were found for them must not stay afterwards.
func TestTheQuotasOfAUserCountAfterTheLogin(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	topic := f.topic(t, "orders", 1)
	dial(t, addrs[0]).request(produceRequest("orders", batch(strings.Repeat("x", 1200))), 9)
	secure(t, f)

	fetch, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	fetch.MaxBytes, partition.PartitionMaxBytes = 1<<20, 1<<20
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	share := kmsg.NewPtrShareFetchRequest()
	share.GroupID, share.MemberID, share.MaxBytes = kmsg.StringPtr("g"), kmsg.StringPtr("m"), 1<<20
	share.MaxRecords = 1
	share.Topics = []kmsg.ShareFetchRequestTopic{
		{TopicID: topic.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}},
	}
	for name, c := range map[string]struct {
		key     string
		rate    float64
		request kmsg.Request
		version int16
	}{
		"producer": {access.ProducerByteRate, 1, produceRequest("orders", batch("x")), 9},
		"consumer": {access.ConsumerByteRate, 1, fetch, 12},
		"sharer":   {access.ConsumerByteRate, 1, share, 1},
		"asker":    {access.RequestPercentage, 1e-9, kmsg.NewPtrDescribeClusterRequest(), 0},
	} {
		user(t, f, name, password)
		f.must(t, &metadata.ChangeUser{Name: name, Grant: []string{access.AdminRole}})
		f.must(t, &metadata.ChangeQuotas{Changes: []access.QuotaChange{
			{Entity: access.Entity{User: access.Named(name)}, Set: map[string]float64{c.key: c.rate}},
		}})
		a := authenticator{rawClient: dial(t, addrs[0])}
		a.login(name, password)
		if pause, _ := a.request(c.request, c.version).(kmsg.ThrottleResponse).Throttle(); pause == 0 {
			t.Errorf("the %s is far above its %s, and was not told to pause", name, c.key)
		}
	}
}

func TestADebtIsPaidAtARaisedRate(t *testing.T) {
	m, now := &meter{rate: 1000, burst: quotaBurst}, time.Unix(1000, 0)
	m.use(1001_000, now)
	if m.setRate(1_000_000, now); m.debt(now) != time.Second {
		t.Errorf("a megabyte at a megabyte a second takes %s", m.debt(now))
	}
	if m.setRate(1, now); m.debt(now) != time.Second {
		t.Errorf("a lower rate has made the debt %s", m.debt(now))
	}
}

func TestTopicChangesAboveTheMutationRateAreRefused(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.topic(t, "old", 1)
	f.must(t, &metadata.ChangeQuotas{Changes: []access.QuotaChange{{
		Entity: access.Entity{Client: access.DefaultName},
		Set:    map[string]float64{access.ControllerMutationRate: 0.001},
	}}})
	create := func(version int16, names ...string) *kmsg.CreateTopicsResponse {
		req := kmsg.NewPtrCreateTopicsRequest()
		for _, name := range names {
			req.Topics = append(req.Topics,
				kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
		}
		return dial(t, addrs[0]).request(req, version).(*kmsg.CreateTopicsResponse)
	}
	exceeded := kerr.ThrottlingQuotaExceeded.Code
	if got := create(7, "first", "second"); got.Topics[0].ErrorCode != 0 || got.Topics[1].ErrorCode != exceeded ||
		got.ThrottleMillis == 0 || f.image().TopicByKafkaName("second") != nil {
		t.Errorf("create: %+v", got)
	}
	if got := create(5, "third"); got.Topics[0].ErrorCode != 0 || got.ThrottleMillis == 0 {
		t.Errorf("a client that does not know the error: %+v", got)
	}
	grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "old", Count: 2}}}
	if got := dial(t, addrs[0]).request(grow, 3).(*kmsg.CreatePartitionsResponse); got.Topics[0].ErrorCode != exceeded {
		t.Errorf("grow: %+v", got)
	}
	remove := &kmsg.DeleteTopicsRequest{
		TopicNames: []string{"old"}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: kmsg.StringPtr("old")}},
	}
	for _, version := range []int16{5, 6} {
		got := dial(t, addrs[0]).request(remove, version).(*kmsg.DeleteTopicsResponse)
		if len(got.Topics) != 1 || got.Topics[0].ErrorCode != exceeded || *got.Topics[0].Topic != "old" {
			t.Errorf("delete in version %d: %+v", version, got)
		}
	}
}

func TestConnectionsAboveTheirRateAreClosed(t *testing.T) {
	quotas := NewQuotas()
	f, addrs := startCluster(t, 1, Config{Quotas: quotas})
	f.must(t, &metadata.ChangeQuotas{Changes: []access.QuotaChange{{
		Entity: access.Entity{IP: access.Named("::ffff:127.0.0.1")},
		Set:    map[string]float64{access.ConnectionCreationRate: 1},
	}}})
	dial(t, addrs[0]).request(kmsg.NewPtrApiVersionsRequest(), 0)
	// As if the address had made so many connections just now.
	at := meterOf{access.Entity{IP: access.Named("127.0.0.1")}, access.ConnectionCreationRate}
	quotas.meter(at, 1).use(600, time.Now())
	dial(t, addrs[0]).closed()
}
