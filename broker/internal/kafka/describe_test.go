package kafka

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDescribeLogDirs(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{})
	f.topic(t, "orders", 2, 1)
	f.topic(t, "elsewhere", 1, 2)
	c := dial(t, addrs[0])
	c.request(produceRequest("orders", batch("a", "b", "c")), 9)
	for version := int16(1); version <= 5; version++ {
		dirs := c.request(kmsg.NewPtrDescribeLogDirsRequest(), version).(*kmsg.DescribeLogDirsResponse).Dirs
		if len(dirs) != 1 || dirs[0].Dir != "/data" || len(dirs[0].Topics) != 1 || dirs[0].Topics[0].Partitions[0].Size != 3 || dirs[0].Topics[0].Partitions[0].IsFuture {
			t.Fatalf("version %d: %+v", version, dirs)
		}
		if version >= 4 && (dirs[0].TotalBytes != 100 || dirs[0].UsableBytes != 40) {
			t.Errorf("version %d: %+v", version, dirs[0])
		}
	}
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: "orders", Partitions: []int32{1}}, {Topic: "nowhere", Partitions: []int32{0}}}
	if dirs := c.request(req, 4).(*kmsg.DescribeLogDirsResponse).Dirs; len(dirs) != 1 || len(dirs[0].Topics) > 1 {
		t.Errorf("one partition: %+v", dirs)
	}
}

func TestDescribeProducers(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{})
	f.topic(t, "orders", 1, 1)
	f.topic(t, "elsewhere", 1, 2)
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "orders", Partitions: []int32{0, 0, 5}}, {Topic: "elsewhere", Partitions: []int32{0}}}
	var got []int16
	topics := dial(t, addrs[0]).request(req, 0).(*kmsg.DescribeProducersResponse).Topics
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			got = append(got, p.ErrorCode)
		}
	}
	if want := []int16{0, 0, kerr.UnknownTopicOrPartition.Code, kerr.NotLeaderForPartition.Code}; !slices.Equal(got, want) {
		t.Errorf("errors %v, want %v", got, want)
	}
	if p := topics[0].Partitions[0].ActiveProducers; len(p) != 1 || p[0].ProducerID != 7 || p[0].LastSequence != 9 || p[0].CurrentTxnStartOffset != -1 {
		t.Errorf("%+v", p)
	}
}

func TestDescribeQuorum(t *testing.T) {
	_, addrs := startCluster(t, 2, Config{})
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}, {Partition: 1}}}}
	for version := int16(0); version <= 2; version++ {
		resp := dial(t, addrs[1]).request(req, version).(*kmsg.DescribeQuorumResponse)
		p := resp.Topics[0].Partitions
		if p[0].ErrorCode != 0 || p[0].LeaderID != 1 || p[0].LeaderEpoch != 3 || len(p[0].CurrentVoters) != 1 || len(p[0].Observers) != 1 || p[0].Observers[0].LogEndOffset != -1 {
			t.Errorf("version %d: %+v", version, p[0])
		}
		if p[1].ErrorCode != kerr.UnknownTopicOrPartition.Code {
			t.Errorf("version %d: %+v", version, p[1])
		}
		if version == 2 && (len(resp.Nodes) != 2 || resp.Nodes[0].Listeners[0].Host != "r0") {
			t.Errorf("nodes %+v", resp.Nodes)
		}
	}
}

// Pages cover every partition once, whatever their size.
func TestDescribeTopicPartitionsInPages(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.topic(t, "b", 5)
	f.topic(t, "a", 2)
	f.topic(t, "c", 1)
	c := dial(t, addrs[0])
	for limit := int32(1); limit <= 9; limit++ {
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.ResponsePartitionLimit = limit
		seen := map[string]int{}
		for {
			resp := c.request(req, 0).(*kmsg.DescribeTopicPartitionsResponse)
			page := 0
			for _, topic := range resp.Topics {
				for _, p := range topic.Partitions {
					if int(p.Partition) != seen[*topic.Topic] {
						t.Fatalf("limit %d: partition %d of %s after %d", limit, p.Partition, *topic.Topic, seen[*topic.Topic])
					}
					seen[*topic.Topic]++
					page++
				}
			}
			if page > int(limit) {
				t.Errorf("limit %d: a page of %d", limit, page)
			}
			if resp.NextCursor == nil {
				break
			}
			req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition}
		}
		if seen["a"] != 2 || seen["b"] != 5 || seen["c"] != 1 {
			t.Errorf("limit %d: %v", limit, seen)
		}
	}
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "nowhere"}}
	if got := c.request(req, 0).(*kmsg.DescribeTopicPartitionsResponse).Topics; len(got) != 1 || got[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("unknown: %+v", got)
	}
}

func TestListConfigResources(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{})
	f.topic(t, "orders", 1)
	c := dial(t, addrs[0])
	req := kmsg.NewPtrListConfigResourcesRequest()
	for _, step := range []struct {
		version int16
		types   []int8
		want    int
		err     int16
	}{{0, nil, 0, 0}, {1, nil, 5, 0}, {1, []int8{2}, 1, 0}, {1, []int8{16}, 0, 0}, {1, []int8{99}, 0, kerr.UnsupportedVersion.Code}} {
		req.ResourceTypes = step.types
		resp := c.request(req, step.version).(*kmsg.ListConfigResourcesResponse)
		if len(resp.ConfigResources) != step.want || resp.ErrorCode != step.err {
			t.Errorf("version %d, types %v: %+v", step.version, step.types, resp)
		}
	}
}

// A log level changes while the node runs, and goes back to its default when it is deleted.
func TestLogLevelIsChanged(t *testing.T) {
	var level slog.LevelVar
	_, addrs := startCluster(t, 2, Config{LogLevel: &level})
	c := dial(t, addrs[0])
	const logger = kmsg.ConfigResourceTypeBrokerLogger
	for _, step := range []struct {
		broker, name, value string
		op                  kmsg.IncrementalAlterConfigOp
		dry                 bool
		want                *kerr.Error
		level               slog.Level
	}{
		{"1", "root", "DEBUG", kmsg.IncrementalAlterConfigOpSet, true, nil, slog.LevelInfo},
		{"1", "root", "DEBUG", kmsg.IncrementalAlterConfigOpSet, false, nil, slog.LevelDebug},
		{"2", "root", "WARN", kmsg.IncrementalAlterConfigOpSet, false, kerr.InvalidRequest, slog.LevelDebug},
		{"1", "kafka.server", "WARN", kmsg.IncrementalAlterConfigOpSet, false, kerr.InvalidConfig, slog.LevelDebug},
		{"1", "root", "LOUD", kmsg.IncrementalAlterConfigOpSet, false, kerr.InvalidConfig, slog.LevelDebug},
		{"1", "root", "", kmsg.IncrementalAlterConfigOpDelete, false, nil, slog.LevelInfo},
	} {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.ValidateOnly = step.dry
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: step.name, Value: &step.value, Op: step.op}
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: logger, ResourceName: step.broker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}},
		}
		got := c.request(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
		if err := kerr.ErrorForCode(got); err != orNil(step.want) || level.Level() != step.level {
			t.Errorf("%+v: error %v, level %v", step, err, level.Level())
		}
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: logger, ResourceName: "1"}}
	if got := c.request(req, 4).(*kmsg.DescribeConfigsResponse).Resources[0].Configs; len(got) != 1 || *got[0].Value != "INFO" {
		t.Errorf("%+v", got)
	}
}
