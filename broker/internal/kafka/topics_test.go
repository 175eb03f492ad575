package kafka

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Topics and offsets on the raw wire.

func TestDeleteTopicsByID(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	topic := f.topic(t, "gone", 1)
	c := dial(t, addrs[0])
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Topics = []kmsg.DeleteTopicsRequestTopic{
		{TopicID: topic.ID}, {TopicID: [16]byte{1}}, {Topic: kmsg.StringPtr("gone"), TopicID: topic.ID},
	}
	resp := c.request(req, 6).(*kmsg.DeleteTopicsResponse)
	if r := resp.Topics[0]; r.ErrorCode != 0 || *r.Topic != "gone" || r.TopicID != topic.ID {
		t.Errorf("by id: %+v", r)
	}
	if r := resp.Topics[1]; r.ErrorCode != kerr.UnknownTopicID.Code {
		t.Errorf("unknown id: %+v", r)
	}
	if r := resp.Topics[2]; r.ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("both: %+v", r)
	}
}

func TestMetadataByIDAndAll(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	a := f.topic(t, "a", 2)
	f.topic(t, "b", 1)
	c := dial(t, addrs[0])
	for version := int16(0); version <= 13; version++ {
		req := kmsg.NewPtrMetadataRequest() // null, or empty in version 0: all
		if resp := c.request(req, version).(*kmsg.MetadataResponse); len(resp.Topics) != 2 {
			t.Errorf("version %d, all: %+v", version, resp.Topics)
		}
		if version == 0 {
			continue
		}
		req.Topics = []kmsg.MetadataRequestTopic{}
		if resp := c.request(req, version).(*kmsg.MetadataResponse); len(resp.Topics) != 0 || len(resp.Brokers) != 1 {
			t.Errorf("version %d, none: %+v", version, resp.Topics)
		}
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{TopicID: a.ID}, {TopicID: [16]byte{7}}, {TopicID: a.ID}, {Topic: kmsg.StringPtr("no/slash")}}
	resp := c.request(req, 13).(*kmsg.MetadataResponse)
	if len(resp.Topics) != 2 || *resp.Topics[0].Topic != "a" || resp.Topics[1].ErrorCode != kerr.UnknownTopicID.Code {
		t.Errorf("by id: %+v", resp.Topics)
	}
}

func TestOffsetForLeaderEpoch(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.topic(t, "epochs", 2)
	c := dial(t, addrs[0])
	c.request(produceRequest("epochs", batch("x", "y")), 9)
	for version := int16(2); version <= 4; version++ {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		p, missing := kmsg.NewOffsetForLeaderEpochRequestTopicPartition(), kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		missing.Partition = 5
		none := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		none.Partition, none.LeaderEpoch = 1, -1 // a client that knows no epoch
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "epochs", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p, missing, none}}}
		got := c.request(req, version).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions
		if got[0].ErrorCode != 0 || got[0].EndOffset != 2 || got[2].ErrorCode != 0 || got[2].EndOffset != -1 || got[2].LeaderEpoch != -1 || got[1].ErrorCode != kerr.UnknownTopicOrPartition.Code {
			t.Errorf("version %d: %+v", version, got)
		}
	}
}

func TestCreateTopicsWithAnAssignment(t *testing.T) {
	f, addrs := startCluster(t, 3, Config{})
	c := dial(t, addrs[0])
	topic := func(name string, partitions int32, assigned ...[]int32) kmsg.CreateTopicsRequestTopic {
		out := kmsg.NewCreateTopicsRequestTopic()
		out.Topic, out.NumPartitions, out.ReplicationFactor = name, partitions, -1
		for i, nodes := range assigned {
			out.ReplicaAssignment = append(out.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: nodes})
		}
		return out
	}
	twice := topic("twice", -1, []int32{1}, []int32{1})
	twice.ReplicaAssignment[1].Partition = 0
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{
		topic("placed", -1, []int32{3, 1}, []int32{2, 3}), topic("both", 2, []int32{1}), twice,
		topic("unknown", -1, []int32{9}), topic("repeated", -1, []int32{1, 1}),
		topic("same", 1), topic("same", 1),
	}
	resp := c.request(req, 7).(*kmsg.CreateTopicsResponse)
	want := []int16{0, kerr.InvalidRequest.Code, kerr.InvalidReplicaAssignment.Code, kerr.InvalidReplicaAssignment.Code, kerr.InvalidReplicaAssignment.Code, kerr.InvalidRequest.Code}
	if len(resp.Topics) != len(want) {
		t.Fatalf("got %+v", resp.Topics)
	}
	for i, r := range resp.Topics {
		if r.ErrorCode != want[i] {
			t.Errorf("%s: error %d %v, want %d", r.Topic, r.ErrorCode, r.ErrorMessage, want[i])
		}
	}
	placed := f.image().TopicByKafkaName("placed")
	if placed == nil || placed.Partitions[0].Replicas[0] != 3 || placed.Partitions[1].Leader != 2 {
		t.Errorf("placed: %+v", placed)
	}
}

func TestSettingsOfATopicAreAltered(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.topic(t, "orders", 1)
	c := dial(t, addrs[0])
	text := kmsg.StringPtr
	setting := func(name string, value *string, op kmsg.IncrementalAlterConfigOp) kmsg.IncrementalAlterConfigsRequestResourceConfig {
		return kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value, Op: op}
	}
	const set, remove, add = kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete, kmsg.IncrementalAlterConfigOpAppend
	for _, step := range []struct {
		why      string
		settings []kmsg.IncrementalAlterConfigsRequestResourceConfig
		want     *kerr.Error
		config   string
	}{
		{"two are set", []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting("retention.ms", text("60000"), set), setting("segment.bytes", text("65536"), set)},
			nil, "map[retention.ms:60000 segment.bytes:65536]"},
		{"one goes back", []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting("retention.ms", nil, remove), setting("colour", nil, remove)}, nil, "map[segment.bytes:65536]"},
		{"unknown", []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting("colour", text("red"), set)}, kerr.InvalidConfig, "map[segment.bytes:65536]"},
		{"no number", []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting("retention.ms", text("soon"), set)}, kerr.InvalidConfig, "map[segment.bytes:65536]"},
		{"no value", []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting("retention.ms", nil, set)}, kerr.InvalidRequest, "map[segment.bytes:65536]"},
		{"no list", []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting("retention.ms", text("1"), add)}, kerr.InvalidConfig, "map[segment.bytes:65536]"},
		{"twice", []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting("retention.ms", text("1"), set), setting("retention.ms", nil, remove)}, kerr.InvalidRequest, "map[segment.bytes:65536]"},
		{"unknown operation", []kmsg.IncrementalAlterConfigsRequestResourceConfig{setting("retention.ms", text("1"), 9)}, kerr.InvalidRequest, "map[segment.bytes:65536]"},
	} {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", Configs: step.settings}}
		r := c.request(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
		if err := kerr.ErrorForCode(r.ErrorCode); !errors.Is(err, orNil(step.want)) || (err != nil) != (r.ErrorMessage != nil) {
			t.Errorf("%s: error %v, want %v", step.why, err, step.want)
		}
		if got := fmt.Sprint(f.image().TopicByKafkaName("orders").Config); got != step.config {
			t.Errorf("%s: the settings are %s, want %s", step.why, got, step.config)
		}
	}
}

// orNil is a nil error for a nil pointer.
func orNil(e *kerr.Error) error {
	if e == nil {
		return nil
	}
	return e
}

// AlterConfigs replaces all that was set, as its callers in old tools know.
func TestAlterConfigsReplacesEverySetting(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.must(t, &metadata.AlterTopic{ID: f.topic(t, "orders", 1).ID, Set: map[string]string{"segment.bytes": "65536"}})
	c := dial(t, addrs[0])
	resource := func(kind kmsg.ConfigResourceType, name string, values ...string) kmsg.AlterConfigsRequestResource {
		out := kmsg.AlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
		for i := 0; i < len(values); i += 2 {
			out.Configs = append(out.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: values[i], Value: &values[i+1]})
		}
		return out
	}
	req := kmsg.NewPtrAlterConfigsRequest()
	req.ValidateOnly = true
	req.Resources = []kmsg.AlterConfigsRequestResource{
		resource(kmsg.ConfigResourceTypeTopic, "orders", "retention.ms", "1000"), resource(kmsg.ConfigResourceTypeTopic, "nowhere"),
		resource(kmsg.ConfigResourceTypeBroker, "1", "log.retention.ms", "1000"),
		resource(kmsg.ConfigResourceTypeTopic, "twice"), resource(kmsg.ConfigResourceTypeTopic, "twice"),
	}
	want := []int16{0, kerr.UnknownTopicOrPartition.Code, 0, kerr.InvalidRequest.Code, kerr.InvalidRequest.Code}
	for _, settings := range []string{"map[segment.bytes:65536]", "map[retention.ms:1000]"} {
		resp := c.request(req, 2).(*kmsg.AlterConfigsResponse)
		if len(resp.Resources) != len(want) {
			t.Fatalf("got %+v", resp.Resources)
		}
		for i, r := range resp.Resources {
			if r.ErrorCode != want[i] {
				t.Errorf("%s: error %d, want %d", r.ResourceName, r.ErrorCode, want[i])
			}
		}
		if got := fmt.Sprint(f.image().TopicByKafkaName("orders").Config); got != settings {
			t.Errorf("the settings are %s, want %s", got, settings)
		}
		req.ValidateOnly = false
	}
}

func TestCreatePartitions(t *testing.T) {
	f, addrs := startCluster(t, 3, Config{})
	for _, name := range []string{"grows", "placed", "shrinks", "same", "unplaced", "checked"} {
		f.topic(t, name, 2, 1, 2)
	}
	c := dial(t, addrs[0])
	topic := func(name string, count int32, assigned ...[]int32) kmsg.CreatePartitionsRequestTopic {
		out := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: count}
		for _, replicas := range assigned {
			out.Assignment = append(out.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: replicas})
		}
		return out
	}
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = []kmsg.CreatePartitionsRequestTopic{
		topic("grows", 5), topic("placed", 3, []int32{3, 1}), topic("shrinks", 1), topic("same", 2),
		topic("unplaced", 3, []int32{9, 1}), topic("nowhere", 3), topic("twice", 3), topic("twice", 4),
	}
	want := []int16{0, 0, kerr.InvalidPartitions.Code, kerr.InvalidPartitions.Code, kerr.InvalidReplicaAssignment.Code,
		kerr.UnknownTopicOrPartition.Code, kerr.InvalidRequest.Code}
	resp := c.request(req, 3).(*kmsg.CreatePartitionsResponse)
	if len(resp.Topics) != len(want) {
		t.Fatalf("got %+v", resp.Topics)
	}
	for i, r := range resp.Topics {
		if r.ErrorCode != want[i] || (r.ErrorCode != 0) != (r.ErrorMessage != nil) {
			t.Errorf("%s: error %d %v, want %d", r.Topic, r.ErrorCode, r.ErrorMessage, want[i])
		}
	}
	req.Topics, req.ValidateOnly = []kmsg.CreatePartitionsRequestTopic{topic("checked", 5)}, true
	if r := c.request(req, 3).(*kmsg.CreatePartitionsResponse).Topics[0]; r.ErrorCode != 0 {
		t.Errorf("validate only: %+v", r)
	}
	for name, n := range map[string]int{"grows": 5, "placed": 3, "shrinks": 2, "same": 2, "unplaced": 2, "checked": 2} {
		if got := len(f.image().TopicByKafkaName(name).Partitions); got != n {
			t.Errorf("%s has %d partitions, want %d", name, got, n)
		}
	}
	if p := f.image().TopicByKafkaName("placed").Partitions[2]; p.Leader != 3 {
		t.Errorf("the new partition is %+v", p)
	}
}

func TestElectLeaders(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{})
	moved, stays := f.topic(t, "moved", 2, 1, 2), f.topic(t, "stays", 1, 1, 2)
	handOver := func() {
		t.Helper()
		elections := []metadata.Election{{Partition: moved.Partitions[0].ID, Leader: 2}, {Partition: moved.Partitions[1].ID, Leader: 2}}
		f.must(t, &metadata.ElectLeaders{Elections: elections})
	}
	handOver()
	c := dial(t, addrs[0])
	req := kmsg.NewPtrElectLeadersRequest()
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "moved", Partitions: []int32{0, 0, 2}}, {Topic: "stays", Partitions: []int32{0}}, {Topic: "nowhere", Partitions: []int32{0}}}
	var got []int16
	for _, topic := range c.request(req, 2).(*kmsg.ElectLeadersResponse).Topics {
		for _, p := range topic.Partitions {
			got = append(got, p.ErrorCode)
		}
	}
	want := []int16{0, 0, kerr.UnknownTopicOrPartition.Code, kerr.ElectionNotNeeded.Code, kerr.UnknownTopicOrPartition.Code}
	if !slices.Equal(got, want) {
		t.Errorf("errors %v, want %v", got, want)
	}
	if p := f.image().Partition(moved.Partitions[0].ID); p.Leader != 1 {
		t.Errorf("after the election %+v", p)
	}
	handOver()
	req.Topics = nil // all that need it
	resp := c.request(req, 2).(*kmsg.ElectLeadersResponse)
	if len(resp.Topics) != 2 || len(resp.Topics[0].Partitions) != 2 || resp.Topics[0].Partitions[1].ErrorCode != 0 ||
		len(resp.Topics[1].Partitions) != 0 {
		t.Errorf("all: %+v", resp.Topics)
	}
	req.ElectionType = 1
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "stays", Partitions: []int32{0}}}
	if p := c.request(req, 2).(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0]; p.ErrorCode != kerr.ElectionNotNeeded.Code {
		t.Errorf("unclean: %+v", p)
	}
	// Only node 1 has all records of a partition, and is away: node 2 takes over when it is asked to.
	p := f.image().Partition(stays.Partitions[0].ID)
	f.must(t, &metadata.AlterISR{Leader: 1, Epoch: f.image().Nodes[1].Epoch, Changes: []metadata.ISRChange{{
		Partition: p.ID, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: []metadata.ISRMember{{Node: 1, Epoch: f.image().Nodes[1].Epoch}},
	}}})
	f.must(t, &metadata.AlterTopic{ID: stays.ID, Set: map[string]string{metadata.KeyMinISR: "1"}})
	f.must(t, &metadata.FenceNode{ID: 1, Epoch: f.image().Nodes[1].Epoch})
	if p := f.image().Partition(p.ID); p.Leader != model.NoNode {
		t.Fatalf("the partition has a leader: %+v", p)
	}
	lost := dial(t, addrs[1])
	req.Topics = nil
	if resp := lost.request(req, 2).(*kmsg.ElectLeadersResponse); len(resp.Topics) != 2 || resp.Topics[1].Partitions[0].ErrorCode != 0 {
		t.Errorf("unclean, all: %+v", resp.Topics)
	}
	if p := f.image().Partition(p.ID); p.Leader != 2 || len(p.ISR) != 1 {
		t.Errorf("after the unclean election: %+v", p)
	}
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "stays", Partitions: []int32{0}}}
	req.ElectionType = 0
	if p := dial(t, addrs[1]).request(req, 2).(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0]; p.ErrorCode != kerr.PreferredLeaderNotAvailable.Code {
		t.Errorf("the preferred leader of %s is away: %+v", stays.Name, p)
	}
}

func TestDeleteRecords(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{})
	f.topic(t, "orders", 2, 1)
	f.topic(t, "elsewhere", 1, 2)
	f.topic(t, "__consumer_offsets", 1, 1)
	c := dial(t, addrs[0])
	c.request(produceRequest("orders", batch("a", "b", "c")), 9)
	ask := func(topic string, partition int32, offset int64) kmsg.DeleteRecordsRequestTopic {
		return kmsg.DeleteRecordsRequestTopic{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}}}
	}
	for _, step := range []struct {
		topic kmsg.DeleteRecordsRequestTopic
		want  *kerr.Error
		start int64
	}{
		{ask("orders", 0, 2), nil, 2},
		{ask("orders", 0, 1), nil, 2},
		{ask("orders", 0, 4), kerr.OffsetOutOfRange, -1},
		{ask("orders", 0, -2), kerr.OffsetOutOfRange, -1},
		{ask("orders", 0, -1), nil, 3},
		{ask("orders", 1, 0), nil, 0},
		{ask("orders", 2, 0), kerr.UnknownTopicOrPartition, -1},
		{ask("nowhere", 0, 0), kerr.UnknownTopicOrPartition, -1},
		{ask("elsewhere", 0, 0), kerr.NotLeaderForPartition, -1},
		{ask("__consumer_offsets", 0, 0), kerr.InvalidTopicException, -1},
	} {
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.Topics = []kmsg.DeleteRecordsRequestTopic{step.topic}
		r := c.request(req, 2).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(r.ErrorCode); !errors.Is(err, orNil(step.want)) || r.LowWatermark != step.start {
			t.Errorf("%+v: start %d, error %v; want %d, %v", step.topic, r.LowWatermark, err, step.start, step.want)
		}
	}
}

func TestMovesAreListedAsReassignments(t *testing.T) {
	f, addrs := startCluster(t, 3, Config{})
	topic := f.topic(t, "moving", 2, 1, 2)
	f.topic(t, "stays", 1, 1, 2)
	move := func(index int, to ...model.NodeID) *metadata.Move {
		return &metadata.Move{Partition: topic.Partitions[index].ID, From: []model.NodeID{1, 2}, To: to}
	}
	f.must(t, &metadata.StartOperation{
		Kind: metadata.OpMoveTopic, Key: "move", PlacementRevision: f.image().PlacementRevision,
		Moves: []*metadata.Move{move(0, 3, 2), move(1, 2, 1)}, // the second changes no replicas
	})
	c := dial(t, addrs[0])
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	for _, step := range []struct {
		topics []kmsg.ListPartitionReassignmentsRequestTopic
		want   int
	}{
		{nil, 1},
		{[]kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "moving", Partitions: []int32{0, 1, 7, -1}}, {Topic: "nowhere", Partitions: []int32{0}}}, 1},
		{[]kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "stays", Partitions: []int32{0}}}, 0},
	} {
		req.Topics = step.topics
		resp := c.request(req, 0).(*kmsg.ListPartitionReassignmentsResponse)
		if resp.ErrorCode != 0 || len(resp.Topics) != step.want {
			t.Fatalf("%v: %+v", step.topics, resp)
		}
		if step.want == 0 {
			continue
		}
		got := resp.Topics[0].Partitions
		if len(got) != 1 || !slices.Equal(got[0].Replicas, []int32{3, 2, 1}) || !slices.Equal(got[0].AddingReplicas, []int32{3}) || !slices.Equal(got[0].RemovingReplicas, []int32{1}) {
			t.Errorf("%v: %+v", step.topics, got)
		}
	}
}
