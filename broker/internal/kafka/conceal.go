package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
)

// conceal takes out of a response what it tells of topics in passing: in the description of something else, for which
// the client has the right. Topics that a response lists as its subject are the job of question.hide.
func (q *question) conceal(response kmsg.Response) {
	switch r := response.(type) {
	case *kmsg.CreateTopicsResponse:
		for i := range r.Topics {
			if t := &r.Topics[i]; t.ErrorCode == 0 && q.denies(access.DescribeConfigs, t.Topic) {
				t.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
				t.Configs, t.NumPartitions, t.ReplicationFactor = nil, -1, -1
			}
		}
	case *kmsg.DescribeTopicPartitionsResponse:
		if r.NextCursor != nil && q.hides(r.NextCursor.Topic) {
			r.NextCursor = q.cursorAfter(r.NextCursor.Topic)
		}
	case *kmsg.DescribeTransactionsResponse:
		for i := range r.TransactionStates {
			topics := &r.TransactionStates[i].Topics
			*topics = slices.DeleteFunc(*topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
				return q.hides(t.Topic)
			})
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for i, g := range r.Groups {
			if q.refusesGroupOf(kmsg.ConsumerGroupDescribe, consumerTopics(g)) {
				r.Groups[i] = kmsg.NewConsumerGroupDescribeResponseGroup()
				r.Groups[i].Group = g.Group
				r.Groups[i].ErrorCode, r.Groups[i].ErrorMessage = deniedGroupTopics()
			}
		}
	case *kmsg.ShareGroupDescribeResponse:
		for i, g := range r.Groups {
			if q.refusesGroupOf(kmsg.ShareGroupDescribe, shareTopics(g)) {
				r.Groups[i] = kmsg.NewShareGroupDescribeResponseGroup()
				r.Groups[i].GroupID = g.GroupID
				r.Groups[i].ErrorCode, r.Groups[i].ErrorMessage = deniedGroupTopics()
			}
		}
	}
}

// hides reports whether the client may not know of a topic.
func (g *guard) hides(topic string) bool { return g.denies(access.Describe, topic) }

// refusesGroupOf decides whether a group has a topic that the client may not know of, and reports that denial.
func (g *guard) refusesGroupOf(api kmsg.Key, topics []string) bool {
	i := slices.IndexFunc(topics, g.hides)
	if i >= 0 {
		g.report(api, access.Describe, access.Resource{Type: access.Topic, Name: topics[i]})
	}
	return i >= 0
}

// cursorAfter points at the first topic after a name that the client may see. It is nil when there is none.
func (q *question) cursorAfter(hidden string) (next *kmsg.DescribeTopicPartitionsResponseNextCursor) {
	for _, t := range q.im.Topics.All() {
		if name := t.Name.Kafka(); name > hidden && (next == nil || name < next.Topic) && !q.hides(name) {
			next = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name}
		}
	}
	return next
}

func deniedGroupTopics() (int16, *string) {
	return kerr.TopicAuthorizationFailed.Code, errorMessage("the group reads topics that the client may not describe")
}

func consumerTopics(g kmsg.ConsumerGroupDescribeResponseGroup) (topics []string) {
	for _, m := range g.Members {
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}

func shareTopics(g kmsg.ShareGroupDescribeResponseGroup) (topics []string) {
	for _, m := range g.Members {
		for _, t := range m.Assignment.TopicPartitions {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}
