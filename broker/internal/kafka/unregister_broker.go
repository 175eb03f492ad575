package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.UnregisterBroker, name: "UnregisterBroker", min: 0, max: 0, flexible: 0, bytesMax: 4 << 10,
		rights: rights{whole: all(mayCluster(access.Alter, access.NodePart))},
		start:  small(unregisterBroker),
	})
}

// unregisterBroker always refuses, and says what to do instead: a broker is also a member of the quorum. It is served
// because kafka-cluster exits with 0 where the API is missing, as if the broker were gone.
func unregisterBroker(
	_ context.Context, l *listener, req *kmsg.UnregisterBrokerRequest, resp *kmsg.UnregisterBrokerResponse,
) {
	id := model.NodeID(req.BrokerID)
	err := refusal.New(refusal.NodeNotFound, id.String(), fmt.Sprintf("there is no broker %d", id), "")
	if l.backend.View().Image.Nodes[id] != nil {
		err = refusal.New(refusal.NodeStateConflict, id.String(),
			fmt.Sprintf("broker %d is a member of the metadata quorum, and may hold replicas", id),
			fmt.Sprintf("remove it with `ister admin cluster decommission %d`", id))
	}
	resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
}
