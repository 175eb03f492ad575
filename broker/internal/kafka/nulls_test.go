package kafka

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// nullableSince has the fields of responses that may be null, by kmsg's names, with the first version in which the
// message schemas of Kafka 4.4 allow it. Error messages, which may be null everywhere, are left out. So are the
// lists, on purpose: see replaceNulls.
var nullableSince = map[string]int16{
	"AlterClientQuotas.Entries.Entity.Name":                                            0,
	"ConsumerGroupDescribe.Groups.Members.InstanceID":                                  0,
	"ConsumerGroupDescribe.Groups.Members.RackID":                                      0,
	"ConsumerGroupDescribe.Groups.Members.SubscribedTopicRegex":                        0,
	"ConsumerGroupHeartbeat.Assignment":                                                0,
	"ConsumerGroupHeartbeat.MemberID":                                                  0,
	"CreateTopics.Topics.Configs.Value":                                                5,
	"DeleteTopics.Topics.Topic":                                                        6,
	"DescribeClientQuotas.Entries.Entity.Name":                                         0,
	"DescribeCluster.Brokers.Rack":                                                     0,
	"DescribeConfigs.Resources.Configs.ConfigSynonyms.Value":                           1,
	"DescribeConfigs.Resources.Configs.Documentation":                                  3,
	"DescribeConfigs.Resources.Configs.Value":                                          0,
	"DescribeGroups.Groups.Members.InstanceID":                                         4,
	"DescribeTopicPartitions.NextCursor":                                               0,
	"DescribeTopicPartitions.Topics.Topic":                                             0,
	"JoinGroup.Members.InstanceID":                                                     5,
	"JoinGroup.Protocol":                                                               7,
	"JoinGroup.ProtocolType":                                                           7,
	"LeaveGroup.Members.InstanceID":                                                    3,
	"Metadata.Brokers.Rack":                                                            1,
	"Metadata.ClusterID":                                                               2,
	"Metadata.Topics.Topic":                                                            12,
	"OffsetFetch.Groups.Topics.Partitions.Metadata":                                    8,
	"OffsetFetch.Topics.Partitions.Metadata":                                           0,
	"ShareAcknowledge.NodeEndpoints.Rack":                                              0,
	"ShareFetch.NodeEndpoints.Rack":                                                    0,
	"ShareGroupDescribe.Groups.Members.RackID":                                         0,
	"ShareGroupHeartbeat.Assignment":                                                   0,
	"ShareGroupHeartbeat.MemberID":                                                     0,
	"StreamsGroupDescribe.Groups.AssignorName":                                         1,
	"StreamsGroupDescribe.Groups.Members.InstanceID":                                   0,
	"StreamsGroupDescribe.Groups.Members.RackID":                                       0,
	"StreamsGroupDescribe.Groups.Members.UserEndpoint":                                 0,
	"StreamsGroupDescribe.Groups.Topology":                                             0,
	"StreamsGroupDescribe.Groups.Topology.Subtopologies":                               0,
	"StreamsGroupDescribe.Groups.TopologyDescription":                                  1,
	"StreamsGroupDescribe.Groups.TopologyDescription.GlobalStores.Processor.SinkTopic": 1,
	"StreamsGroupDescribe.Groups.TopologyDescription.GlobalStores.Source.SinkTopic":    1,
	"StreamsGroupDescribe.Groups.TopologyDescription.Subtopologies.Nodes.SinkTopic":    1,
	"StreamsGroupHeartbeat.ActiveTasks":                                                0,
	"StreamsGroupHeartbeat.PartitionsByUserEndpoint":                                   0,
	"StreamsGroupHeartbeat.StandbyTasks":                                               0,
	"StreamsGroupHeartbeat.WarmupTasks":                                                0,
	"SyncGroup.Protocol":                                                               5,
	"SyncGroup.ProtocolType":                                                           5,
}

// Every field of every served response is encoded once as nil and once as empty. Where the bytes differ, a handler
// that leaves the field unset sends null. So the test holds for whatever the handlers do, and for APIs yet to come.
func TestNoResponseHasAForbiddenNull(t *testing.T) {
	seen := map[string]bool{}
	for _, a := range apis {
		if a.key == kmsg.Produce || a.key == kmsg.Fetch {
			continue // Their own encoders are compared with kmsg byte by byte in encode_test.go.
		}
		for version := a.min; version <= a.max; version++ {
			k := &call{response: kmsg.ResponseForKey(a.key.Int16())}
			k.response.SetVersion(version)
			encode := func() []byte {
				var o output
				k.encode(&o)
				return o.encoded
			}
			for _, field := range nullFields(reflect.ValueOf(k.response).Elem(), a.name, encode) {
				seen[field] = true
				since, isNullable := nullableSince[field]
				if !strings.HasSuffix(field, "ErrorMessage") && (!isNullable || version < since) {
					t.Errorf("%s can be null in version %d", field, version)
				}
			}
		}
	}
	for field := range nullableSince {
		if !seen[field] {
			t.Errorf("%s is listed as nullable and is never null", field)
		}
	}
}

// nullFields lists the fields in and below a part of a response that encode writes as null when they are nil.
func nullFields(part reflect.Value, path string, encode func() []byte) []string {
	if part.Kind() != reflect.Struct {
		return nil
	}
	var found []string
	for i := range part.NumField() {
		field, name := part.Field(i), path+"."+part.Type().Field(i).Name
		if !field.CanSet() {
			continue
		}
		var empty, filled, inner reflect.Value
		switch field.Kind() {
		case reflect.Slice:
			empty, filled = reflect.MakeSlice(field.Type(), 0, 0), reflect.MakeSlice(field.Type(), 1, 1)
			inner = filled.Index(0)
		case reflect.Pointer:
			empty = reflect.New(field.Type().Elem())
			filled, inner = empty, empty.Elem()
		default:
			found = append(found, nullFields(field, name, encode)...)
			continue
		}
		field.SetZero()
		asNil := encode()
		field.Set(empty)
		if !bytes.Equal(asNil, encode()) {
			found = append(found, name)
		}
		field.Set(filled)
		found = append(found, nullFields(inner, name, encode)...)
	}
	return found
}
