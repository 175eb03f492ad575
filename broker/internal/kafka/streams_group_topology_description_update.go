package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
)

func init() {
	register(api{
		key: kmsg.StreamsGroupTopologyDescriptionUpdate, name: "StreamsGroupTopologyDescriptionUpdate",
		min: 0, max: 0, flexible: 0, bytesMax: 2 << 20,
		rights: rights{whole: all(may(access.Read, access.Group))},
		start:  small(streamsGroupTopologyDescriptionUpdate),
	})
}

// streamsGroupTopologyDescriptionUpdate answers as Kafka does unless it is given a Java plugin that stores the
// descriptions (KIP-1331). Clients send one only when a heartbeat response asks for it, which none does.
func streamsGroupTopologyDescriptionUpdate(_ context.Context, _ *listener,
	_ *kmsg.StreamsGroupTopologyDescriptionUpdateRequest, resp *kmsg.StreamsGroupTopologyDescriptionUpdateResponse) {
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ErrorMessage = errorMessage("the cluster stores no descriptions of topologies")
}
