package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
)

// reportedActions are the operations that Kafka knows for each type of resource.
var reportedActions = map[access.ResourceType][]access.Action{
	access.Topic: {
		access.Read, access.Write, access.Create, access.Delete, access.Alter, access.Describe,
		access.DescribeConfigs, access.AlterConfigs,
	},
	access.Group: {access.Read, access.Delete, access.Describe, access.DescribeConfigs, access.AlterConfigs},
	access.Cluster: {
		access.Create, access.Alter, access.Describe, access.ClusterAction, access.DescribeConfigs,
		access.AlterConfigs, access.IdempotentWrite,
	},
}

// operations has a bit for each action that the client may take on a resource (KIP-430). Of a resource that it may
// not describe it learns nothing.
func (g *guard) operations(t access.ResourceType, name string) (bits int32) {
	resource := access.Resource{Type: t, Name: name}
	if !g.allows(access.Describe, resource) {
		return 0
	}
	for _, a := range reportedActions[t] {
		if g.allows(a, resource) {
			bits |= 1 << a
		}
	}
	return bits
}

// asksForOperations reports whether the response to a request has authorized operations.
func asksForOperations(request kmsg.Request) bool {
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		return r.IncludeTopicAuthorizedOperations || r.IncludeClusterAuthorizedOperations
	case *kmsg.DescribeClusterRequest:
		return r.IncludeClusterAuthorizedOperations
	case *kmsg.DescribeGroupsRequest:
		return r.IncludeAuthorizedOperations
	case *kmsg.ConsumerGroupDescribeRequest:
		return r.IncludeAuthorizedOperations
	case *kmsg.ShareGroupDescribeRequest:
		return r.IncludeAuthorizedOperations
	case *kmsg.StreamsGroupDescribeRequest:
		return r.IncludeAuthorizedOperations
	case *kmsg.DescribeTopicPartitionsRequest:
		return true
	}
	return false
}

// tellOperations fills them into the finished response to such a request.
func (g *guard) tellOperations(request kmsg.Request, response kmsg.Response) {
	ofTopic := func(to *int32, code int16, name *string) {
		if name != nil && code != kerr.TopicAuthorizationFailed.Code {
			*to = g.operations(access.Topic, *name)
		}
	}
	ofGroup := func(to *int32, code int16, id string) {
		if code == 0 {
			*to = g.operations(access.Group, id)
		}
	}
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		asked := request.(*kmsg.MetadataRequest)
		if asked.IncludeClusterAuthorizedOperations {
			r.AuthorizedOperations = g.operations(access.Cluster, access.ClusterResource.Name)
		}
		for i := 0; asked.IncludeTopicAuthorizedOperations && i < len(r.Topics); i++ {
			ofTopic(&r.Topics[i].AuthorizedOperations, r.Topics[i].ErrorCode, r.Topics[i].Topic)
		}
	case *kmsg.DescribeClusterResponse:
		r.ClusterAuthorizedOperations = g.operations(access.Cluster, access.ClusterResource.Name)
	case *kmsg.DescribeTopicPartitionsResponse:
		for i, t := range r.Topics {
			ofTopic(&r.Topics[i].AuthorizedOperations, t.ErrorCode, t.Topic)
		}
	case *kmsg.DescribeGroupsResponse:
		for i, one := range r.Groups {
			ofGroup(&r.Groups[i].AuthorizedOperations, one.ErrorCode, one.Group)
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for i, one := range r.Groups {
			ofGroup(&r.Groups[i].AuthorizedOperations, one.ErrorCode, one.Group)
		}
	case *kmsg.ShareGroupDescribeResponse:
		for i, one := range r.Groups {
			ofGroup(&r.Groups[i].AuthorizedOperations, one.ErrorCode, one.GroupID)
		}
	case *kmsg.StreamsGroupDescribeResponse:
		for i, one := range r.Groups {
			ofGroup(&r.Groups[i].AuthorizedOperations, one.ErrorCode, one.Group)
		}
	}
}
