package kafka

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/dataapi"
)

func TestAdminRequestsWaitForATopicThatAnotherNodeHasCreated(t *testing.T) {
	f, _ := startCluster(t, 2, Config{})
	before := dataapi.View{Image: f.image(), Self: 2, Controller: 1}
	f.topic(t, "new", 1, 2)
	after := dataapi.View{Image: f.image(), Self: 2, Controller: 1}
	const topic, broker = kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker
	synctest.Test(t, func(t *testing.T) {
		for req, want := range map[kmsg.Request]time.Duration{
			&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "new"}}}: topicWait / 2,
			&kmsg.DeleteTopicsRequest{TopicNames: []string{"new"}}:                                     topicWait / 2,
			&kmsg.DeleteTopicsRequest{TopicNames: []string{"missing"}}:                                 topicWait,
			&kmsg.AlterConfigsRequest{
				Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: topic, ResourceName: "new"}},
			}: topicWait / 2,
			&kmsg.DescribeConfigsRequest{
				Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: broker, ResourceName: "1"}},
			}: 0,
		} {
			began := time.Now()
			c := &connection{listener: &listener{backend: laggingNode{nil, before, after, began.Add(topicWait / 2)}}}
			c.awaitAdministered(t.Context(), before, req)
			if took := time.Since(began); took < want || took > want+topicPoll {
				t.Errorf("%+v waited %v, want %v", req, took, want)
			}
		}
	})
}
