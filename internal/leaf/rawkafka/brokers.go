package rawkafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// RefreshBrokers renews a client's list of brokers. Call it before you repeat a failed read of a group's offsets:
// franz-go sends those to a dead coordinator until that broker has left its list, which can take five minutes.
func RefreshBrokers(ctx context.Context, client kmsg.Requestor) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all topics
	_, _ = request.RequestWith(ctx, client)        // The repeated read reports what is wrong.
}
