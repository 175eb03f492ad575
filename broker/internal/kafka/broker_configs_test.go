package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

const (
	ofBroker = kmsg.ConfigResourceTypeBroker
	ofTopic  = kmsg.ConfigResourceTypeTopic
)

// change sets NAME=VALUE, or deletes NAME.
func (c *rawClient) change(kind kmsg.ConfigResourceType, resource string, settings ...string) error {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: resource}
	for _, setting := range settings {
		name, value, isSet := strings.Cut(setting, "=")
		one := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
		if !isSet {
			one.Op, one.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		}
		r.Configs = append(r.Configs, one)
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
	return kerr.ErrorForCode(c.request(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// told prints a setting as VALUE/SOURCE, followed by its synonyms.
func (c *rawClient) told(kind kmsg.ConfigResourceType, resource, name string) string {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kind, ResourceName: resource, ConfigNames: []string{name}},
	}}
	var words []string
	for _, e := range c.request(req, 4).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		value := "null"
		if e.Value != nil {
			value = *e.Value
		}
		words = append(words, fmt.Sprintf("%s/%d", value, e.Source))
		for _, s := range e.ConfigSynonyms {
			words = append(words, fmt.Sprintf("%s=%s/%d", s.Name, *s.Value, s.Source))
		}
	}
	return strings.Join(words, " ")
}

// Sources are 1 topic, 2 broker, 3 cluster, 4 static and 5 default. The lines about retention and throttles are what
// Kafka 4.4 answers.
func TestSettingsOfBrokersAreToldWithSourcesAndSynonyms(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{DefaultPartitions: 4})
	f.topic(t, "t", 1)
	first, second := dial(t, addrs[0]), dial(t, addrs[1])
	check := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	check(first.told(ofTopic, "t", "retention.ms"), "604800000/5")
	check(first.told(ofTopic, "t", "min.insync.replicas"), "1/5 min.insync.replicas=1/5")
	check(first.told(ofBroker, "1", "log.retention.ms"), "null/5 log.retention.hours=168/5")
	check(first.told(ofBroker, "1", metadata.BrokerLeaderRate), "")
	for _, err := range []error{
		first.change(ofBroker, "", "log.retention.ms=0900", "num.partitions=6", "group.share.delivery.count.limit=3"),
		first.change(ofBroker, "1", "log.retention.ms=800", metadata.BrokerLeaderRate+"=1000"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	const chain = "log.retention.ms=0900/3 log.retention.hours=168/5"
	check(first.told(ofBroker, "1", "log.retention.ms"), "800/2 log.retention.ms=800/2 "+chain)
	check(first.told(ofTopic, "t", "retention.ms"), "800/2 log.retention.ms=800/2 "+chain)
	check(second.told(ofTopic, "t", "retention.ms"), "900/3 "+chain)
	check(first.told(ofBroker, "", "log.retention.ms"), "900/3 log.retention.ms=0900/3")
	check(first.told(ofBroker, "", "message.max.bytes"), "")
	check(first.told(ofBroker, "1", metadata.BrokerLeaderRate), "1000/2 leader.replication.throttled.rate=1000/2")
	check(first.told(ofBroker, "1", "num.partitions"), "6/3 num.partitions=6/3 num.partitions=4/4 num.partitions=1/5")
	check(first.told(kmsg.ConfigResourceTypeGroupConfig, "g", metadata.KeyShareDeliveries),
		"3/3 group.share.delivery.count.limit=3/3 group.share.delivery.count.limit=5/5")
	for _, wrong := range [][2]string{
		{"1", "log.retention.ms=x"}, {"1", "log.dirs=x"}, {"9", "num.partitions=1"}, {"0", "x"},
	} {
		if err := first.change(ofBroker, wrong[0], wrong[1]); err != kerr.InvalidRequest {
			t.Errorf("%v: %v", wrong, err)
		}
	}
}

func TestSettingsOfBrokersGovernTopics(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{})
	c := dial(t, addrs[0])
	ask := func(name string) {
		topics := []kmsg.MetadataRequestTopic{{Topic: &name}}
		c.request(&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: topics}, 12)
	}
	ask("early")
	err := c.change(ofBroker, "1", "auto.create.topics.enable=true", "num.partitions=3", "default.replication.factor=1",
		"delete.topic.enable=false")
	if err != nil {
		t.Fatal(err)
	}
	ask("late")
	late := f.image().TopicByKafkaName("late")
	if f.image().TopicByKafkaName("early") != nil || late == nil || len(late.Partitions) != 3 ||
		late.DesiredReplicas != 1 {
		t.Fatalf("topics: %v", f.image().SortedTopics())
	}
	deleted := c.request(&kmsg.DeleteTopicsRequest{TopicNames: []string{"late"}}, 5).(*kmsg.DeleteTopicsResponse)
	if deleted.Topics[0].ErrorCode != kerr.TopicDeletionDisabled.Code || f.image().Topics.Get(late.ID) == nil {
		t.Errorf("deleted: %+v", deleted.Topics)
	}
}

func TestClientThatMeantAnotherNodeStartsAnew(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{})
	own := string(f.image().Cluster)
	for _, c := range []struct {
		cluster *string
		node    int32
		want    error
	}{
		{nil, -1, nil}, {&own, 1, nil}, {&own, 2, kerr.RebootstrapRequired},
		{new("other"), 1, kerr.RebootstrapRequired},
		{&own, -1, kerr.InvalidRequest}, {nil, 1, kerr.InvalidRequest},
	} {
		req := &kmsg.ApiVersionsRequest{
			ClientSoftwareName: "t", ClientSoftwareVersion: "1", ClusterID: c.cluster, NodeID: c.node,
		}
		resp := dial(t, addrs[0]).request(req, 5).(*kmsg.ApiVersionsResponse)
		if got := kerr.ErrorForCode(resp.ErrorCode); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestReplicasStayInTheOneLogDirectory(t *testing.T) {
	f, addrs := startCluster(t, 2, Config{})
	f.topic(t, "here", 1, 1)
	f.topic(t, "there", 1, model.NodeID(2))
	c := dial(t, addrs[0])
	own := c.request(kmsg.NewPtrDescribeLogDirsRequest(), 4).(*kmsg.DescribeLogDirsResponse).Dirs[0].Dir
	topics := []kmsg.AlterReplicaLogDirsRequestDirTopic{
		{Topic: "here", Partitions: []int32{0, 1}}, {Topic: "there", Partitions: []int32{0}},
	}
	req := &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
		{Dir: own, Topics: topics}, {Dir: "/other", Topics: topics[1:]},
	}}
	var got []error
	for _, topic := range c.request(req, 2).(*kmsg.AlterReplicaLogDirsResponse).Topics {
		for _, p := range topic.Partitions {
			got = append(got, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	want := []error{nil, kerr.UnknownTopicOrPartition, kerr.ReplicaNotAvailable, kerr.LogDirNotFound}
	if !slices.Equal(got, want) {
		t.Errorf("errors %v, want %v", got, want)
	}
}

func TestFeaturesAreConfirmedAndNeverChanged(t *testing.T) {
	_, addrs := startCluster(t, 1, Config{})
	c := dial(t, addrs[0])
	for level, want := range map[int16]error{2: nil, 1: kerr.InvalidUpdateVersion, 3: kerr.InvalidUpdateVersion} {
		req := &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: "transaction.version", MaxVersionLevel: level, UpgradeType: 2},
		}}
		if got := kerr.ErrorForCode(c.request(req, 2).(*kmsg.UpdateFeaturesResponse).ErrorCode); got != want {
			t.Errorf("level %d: %v, want %v", level, got, want)
		}
	}
}

func TestNoBrokerIsUnregistered(t *testing.T) {
	_, addrs := startCluster(t, 2, Config{})
	for id, want := range map[int32]error{2: kerr.PolicyViolation, 9: kerr.BrokerIDNotRegistered} {
		req := &kmsg.UnregisterBrokerRequest{BrokerID: id}
		resp := dial(t, addrs[0]).request(req, 0).(*kmsg.UnregisterBrokerResponse)
		if got := kerr.ErrorForCode(resp.ErrorCode); got != want {
			t.Errorf("broker %d: %v, want %v", id, got, want)
		}
	}
}
