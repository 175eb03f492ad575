package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const (
	// autoCreateWait bounds how long a metadata request waits for the topics that it creates.
	// Clients ask again for those that take longer.
	autoCreateWait = time.Second
	// autoCreateMax bounds the topics that one request creates.
	autoCreateMax = 100
	// metadataFlagged is the first version that says whether topics may be created. A client
	// that asks in an older one expects it.
	metadataFlagged = 4
)

// createsTopics reports whether this node creates topics that clients ask for.
func (l *listener) createsTopics(v dataapi.View) bool {
	return v.Image.BrokerBool(v.Self, metadata.BrokerAutoCreate, l.cfg.AutoCreateTopics)
}

// createAsked creates the topics that a request names and that do not exist, where client and
// settings allow it. It returns the errors for those that are still missing, by their names.
func (l *listener) createAsked(ctx context.Context, v dataapi.View, req *kmsg.MetadataRequest) map[string]int16 {
	if !l.createsTopics(v) || req.Version >= metadataFlagged && !req.AllowAutoTopicCreation {
		return nil
	}
	var missing []string
	named := map[string]bool{}
	for _, t := range req.Topics {
		if t.Topic != nil && *t.Topic != "" && !named[*t.Topic] && v.Image.TopicByKafkaName(*t.Topic) == nil {
			named[*t.Topic] = true
			missing = append(missing, *t.Topic)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, autoCreateWait)
	defer cancel()
	codes := make(map[string]int16, len(missing))
	var batch topicBatch
	for i, name := range missing {
		codes[name] = kerr.LeaderNotAvailable.Code // ask again
		if i < autoCreateMax && ctx.Err() == nil && !v.Replaying && v.Controller != model.NoNode {
			l.autoCreate(&batch, v, name, codes)
		}
	}
	batch.commit(ctx, l.backend)
	return codes
}

// autoCreate adds a topic to the batch, which puts its error into codes.
func (l *listener) autoCreate(batch *topicBatch, v dataapi.View, name string, codes map[string]int16) {
	answer := func(_ *metadata.Topic, err error) { codes[name] = l.autoCreateCode(topicName(v.Image, name), err) }
	asked := kmsg.NewCreateTopicsRequestTopic()
	asked.Topic, asked.NumPartitions, asked.ReplicationFactor = name, -1, -1
	cmd, err := l.createTopicCommand(v, asked)
	if err != nil {
		answer(nil, err)
		return
	}
	batch.add(metadata.TopicChange{Create: cmd}, answer)
}

// autoCreateCode is 0 once the topic exists. Names that could never be used get the error that ends
// the client's questions; what may change gets one that has it ask again.
func (l *listener) autoCreateCode(name model.TopicName, err error) int16 {
	switch {
	case err == errInternal, err == errMetadataLog:
		return kerr.UnknownTopicOrPartition.Code // there with the first group
	case err == nil:
		l.cfg.Logger.Info("topic created on first use", "topic", name.String())
		return 0
	case refusal.Is(err, refusal.TopicExists): // another client was faster
		return 0
	case refusal.Is(err, refusal.InvalidName), refusal.Is(err, refusal.NameCollision), refusal.Is(err, refusal.NamespaceNotFound):
		return kerr.InvalidTopicException.Code
	case refusal.Is(err, refusal.TooManyPartitions):
		l.cfg.Logger.Warn("topic was not created on first use", "topic", name.String(), "reason", err)
		return kerr.UnknownTopicOrPartition.Code
	}
	return kerr.LeaderNotAvailable.Code
}

// mayCreateAsked takes the topics out that the request would create, if the client has no right to.
func mayCreateAsked(q *question) *access.Permission {
	req := q.asked.(*kmsg.MetadataRequest)
	creates := q.im.BrokerBool(q.self, metadata.BrokerAutoCreate, q.creates)
	if creates && (req.Version < metadataFlagged || req.AllowAutoTopicCreation) && !q.has(mayCluster(access.Create, access.ClusterResource)) {
		q.takeOut(q.req, q.resp, "Topics", may(access.Create, access.Topic), func(r access.Resource) bool {
			return q.im.TopicByKafkaName(r.Name) != nil
		})
	}
	return nil
}
