package kafka

import (
	"strings"
	"testing"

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
