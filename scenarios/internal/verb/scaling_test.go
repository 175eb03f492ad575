package verb

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/setups"
)

// hasty is a cluster whose node 1 is drained before a decommission can be taken back, and removed once it is empty.
type hasty struct {
	setups.Cluster
	adminv1connect.UnimplementedClusterServiceHandler
	adminv1connect.UnimplementedBrokersServiceHandler
	address string

	mu        sync.Mutex // guards everything below
	state     adminv1.Node_State
	replicas  int32
	isRemoved bool
}

func startHasty(t *testing.T) *Env {
	c := &hasty{state: adminv1.Node_ACTIVE, replicas: 1}
	mux := http.NewServeMux()
	mux.Handle(adminv1connect.NewClusterServiceHandler(c))
	mux.Handle(adminv1connect.NewBrokersServiceHandler(c))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	c.address = server.Listener.Addr().String()
	env := NewEnv(Config{Cluster: c, Say: func(string) {}})
	t.Cleanup(env.Close)
	env.learn("leaving", 1)
	return env
}

func (c *hasty) Brokers() []setups.Broker {
	return []setups.Broker{{Name: "b2", Admin: c.address, Running: true}}
}

func (c *hasty) departures() []*adminv1.Departure {
	return []*adminv1.Departure{{NodeId: 1, State: c.state, Replicas: c.replicas, Removed: c.isRemoved}}
}

func (c *hasty) GetStatus(context.Context, *adminv1.GetStatusRequest) (*adminv1.GetStatusResponse, error) {
	return &adminv1.GetStatusResponse{UnderReplicatedPartitions: wrapperspb.Int32(0)}, nil
}

func (c *hasty) GetDecommission(
	context.Context, *adminv1.GetDecommissionRequest,
) (*adminv1.GetDecommissionResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &adminv1.GetDecommissionResponse{Departures: c.departures()}, nil
}

func (c *hasty) Decommission(_ context.Context, r *adminv1.DecommissionRequest) (*adminv1.DecommissionResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case r.GetCancel() && c.isRemoved:
		refusal := connect.NewError(connect.CodeFailedPrecondition, nil)
		detail, err := connect.NewErrorDetail(&adminv1.Refusal{Kind: adminv1.Refusal_PRECONDITION, Reason: "NODE_REMOVED"})
		if err != nil {
			return nil, err
		}
		refusal.AddDetail(detail)
		return nil, refusal
	case !r.GetCancel():
		c.isRemoved = c.replicas == 0
		c.state, c.replicas = adminv1.Node_DRAINED, 0
	}
	return &adminv1.DecommissionResponse{Departures: c.departures()}, nil
}

// ListBrokers has the node get active at one look, and get its share at the next.
func (c *hasty) ListBrokers(context.Context, *adminv1.ListBrokersRequest) (*adminv1.ListBrokersResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isRemoved {
		return &adminv1.ListBrokersResponse{}, nil
	}
	if c.state == adminv1.Node_ACTIVE {
		c.replicas = 1
	}
	c.state = adminv1.Node_ACTIVE
	listed := &adminv1.Broker{BrokerId: 1, State: c.state, Replicas: c.replicas}
	return &adminv1.ListBrokersResponse{Brokers: []*adminv1.Broker{listed}}, nil
}

func TestFlipsKeepABrokerThatIsToStay(t *testing.T) {
	in := decommissionInputs{Brokers: []string{"leaving"}, Flips: 2, Cancel: true, Within: time.Minute}
	if out, err := decommission(t.Context(), startHasty(t).ClusterEnv, in); err != nil || out.Active != 1 || out.Removed != 0 {
		t.Errorf("got %+v, %v, want one active broker", out, err)
	}
}

func TestFlipsEndWhenABrokerThatIsToLeaveIsRemoved(t *testing.T) {
	in := decommissionInputs{Brokers: []string{"leaving"}, Flips: 3, Within: time.Minute}
	if out, err := decommission(t.Context(), startHasty(t).ClusterEnv, in); err != nil || out.Removed != 1 {
		t.Errorf("got %+v, %v, want one removed broker", out, err)
	}
}

func TestAClusterIsInSyncWithAtLeastItsWantedVoters(t *testing.T) {
	for voters, want := range map[int64]bool{2: false, 3: true, 4: true} {
		now := statusOutputs{Brokers: []int64{1, 2, 3, 4, 5}, ActiveCount: 5, VoterCount: voters, WantedVoters: 3}
		if got, waitingFor, _ := settled(now); got != want {
			t.Errorf("%d voters: in sync is %v: %s", voters, got, waitingFor)
		}
	}
}
