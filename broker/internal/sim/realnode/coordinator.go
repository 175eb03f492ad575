package realnode

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// coordinatorClient sends a member's heartbeats of the consumer and share protocols, and finds the group's coordinator
// again after one has failed. franz-go does that for all other requests, but leaves these two to its own members.
type coordinatorClient struct {
	client *kgo.Client
	group  string
	broker *kgo.Broker // nil if the coordinator has to be found
}

// Request implements kmsg.Requestor.
func (c *coordinatorClient) Request(ctx context.Context, heartbeat kmsg.Request) (kmsg.Response, error) {
	if c.broker == nil {
		if err := c.find(ctx); err != nil {
			return nil, err
		}
	}
	response, err := c.broker.Request(ctx, heartbeat)
	if err != nil || isRefused(response) {
		c.broker = nil
	}
	return response, err
}

func (c *coordinatorClient) find(ctx context.Context) error {
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorKeys = []string{c.group}
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	if len(response.Coordinators) != 1 {
		return fmt.Errorf("got %d coordinators of group %s, expected one", len(response.Coordinators), c.group)
	}
	found := response.Coordinators[0]
	if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
		return err
	}
	c.broker = c.client.Broker(int(found.NodeID))
	return nil
}

func isRefused(heartbeat kmsg.Response) bool {
	switch r := heartbeat.(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return r.ErrorCode != 0
	case *kmsg.ShareGroupHeartbeatResponse:
		return r.ErrorCode != 0
	}
	return false
}
