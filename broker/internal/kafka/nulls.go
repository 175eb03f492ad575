package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// replaceNulls makes the nil lists of a response empty where kmsg would encode them as null. Kafka's schema forbids
// null for the records of ShareFetch. It allows null for the other lists, but Kafka sends none in a successful
// response, and the Java client dereferences them unchecked.
//
// It runs last before a response is encoded, so it also covers what authorization adds. Produce and Fetch have
// encoders of their own.
func replaceNulls(response kmsg.Response) {
	switch r := response.(type) {
	case *kmsg.CreateTopicsResponse:
		for i := range r.Topics {
			emptyIfNil(&r.Topics[i].Configs)
		}
	case *kmsg.DescribeClientQuotasResponse:
		emptyIfNil(&r.Entries)
	case *kmsg.DescribeTopicPartitionsResponse:
		for _, t := range r.Topics {
			for i := range t.Partitions {
				emptyIfNil(&t.Partitions[i].EligibleLeaderReplicas)
				emptyIfNil(&t.Partitions[i].LastKnownELR)
			}
		}
	case *kmsg.StreamsGroupHeartbeatResponse:
		emptyIfNil(&r.Status)
	case *kmsg.ShareFetchResponse:
		for _, t := range r.Topics {
			for i := range t.Partitions {
				emptyIfNil(&t.Partitions[i].Records)
			}
		}
	}
}

func emptyIfNil[T any](list *[]T) {
	if *list == nil {
		*list = []T{}
	}
}
