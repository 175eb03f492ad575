package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/txn"
)

func init() {
	register(api{
		key: kmsg.WriteTxnMarkers, name: "WriteTxnMarkers", min: 1, max: 2, flexible: 1, bytesMax: 64 << 10,
		rights:   rights{check: mayWriteMarkers, note: "alter cluster, or cluster-action cluster"},
		isChange: true,
		start:    withCall(writeTxnMarkers),
	})
}

// mayWriteMarkers asks for either of Kafka's two ACLs. It fills the answer to a refused request itself, since no other
// API has its topics inside of markers.
func mayWriteMarkers(q *question) *access.Permission {
	if q.has(mayCluster(access.ClusterAction, access.ClusterResource)) {
		return nil
	}
	missing := q.missing(mayCluster(access.Alter, access.ClusterResource))
	if missing != nil {
		req := q.asked.(*kmsg.WriteTxnMarkersRequest)
		resp := q.resp.Addr().Interface().(*kmsg.WriteTxnMarkersResponse)
		answerMarkers(req, resp, func(*kmsg.WriteTxnMarkersRequestMarker, model.TopicPartition) error {
			return kerr.ClusterAuthorizationFailed
		})
		req.Markers = nil
	}
	return missing
}

// writeTxnMarkers serves the admin client, which aborts a hanging transaction with it (KIP-664). Coordinators send
// their markers over the port between nodes.
func writeTxnMarkers(ctx context.Context, k *call, req *kmsg.WriteTxnMarkersRequest,
	resp *kmsg.WriteTxnMarkersResponse) {
	ctx, cancel := context.WithTimeout(ctx, k.connection.cfg.WaitMax)
	defer cancel()
	answerMarkers(req, resp, func(m *kmsg.WriteTxnMarkersRequestMarker, at model.TopicPartition) error {
		if m.Committed {
			return kerr.InvalidRequest
		}
		producer := txn.Producer{ID: model.ProducerID(m.ProducerID), Epoch: model.ProducerEpoch(m.ProducerEpoch)}
		return abortOpen(ctx, k.connection.backend, at, producer)
	})
}

// abortOpen aborts what a producer has open in a partition. With nothing open it succeeds, so that it can be repeated.
func abortOpen(ctx context.Context, backend Backend, at model.TopicPartition, producer txn.Producer) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	view := backend.View()
	topic := view.Image.TopicByKafkaName(at.Topic)
	if topic == nil || at.Partition < 0 || int(at.Partition) >= len(topic.Partitions) {
		return kerr.UnknownTopicOrPartition
	}
	if topic.Partitions[at.Partition].Leader != view.Self { // A follower may not have the open transaction yet.
		return kerr.NotLeaderForPartition
	}
	known, err := backend.Producers(model.Partition{Topic: topic.ID, Index: at.Partition})
	if err != nil {
		return err
	}
	switch i := slices.IndexFunc(known, func(p dataapi.Producer) bool { return p.ID == producer.ID }); {
	case i < 0 || known[i].Open < 0:
		return nil
	case known[i].Epoch != producer.Epoch:
		return kerr.InvalidProducerEpoch
	}
	at.Topic = topic.Name.Kafka()
	return backend.AbortInPartition(ctx, at, producer)
}

// answerMarkers fills a response with the outcome for each partition of each marker.
func answerMarkers(req *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse,
	outcome func(*kmsg.WriteTxnMarkersRequestMarker, model.TopicPartition) error) {
	for _, m := range req.Markers {
		marker := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, index := range t.Partitions {
				err := outcome(&m, model.TopicPartition{Topic: t.Topic, Partition: index})
				topic.Partitions = append(topic.Partitions,
					kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: index, ErrorCode: codeOf(err)})
			}
			marker.Topics = append(marker.Topics, topic)
		}
		resp.Markers = append(resp.Markers, marker)
	}
}
