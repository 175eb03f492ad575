package fakecluster

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/setups"
)

// Scaling lets a test steer a cluster that changes its size. A decommission lasts until the test calls Remove, and a
// removed broker runs until it is stopped.
type Scaling struct {
	// Balance adds the wanted number and the loads to an answer, or fails it.
	Balance func(*adminv1.GetBalanceResponse) error
	// BeforeJoin, when set, may hold the start of a broker up, or fail it.
	BeforeJoin func(context.Context) error
	// Refusal, when set, is the reason with which every decommission is refused.
	Refusal string

	cluster       *cluster
	decommissions [][]int32 // guarded by the cluster's mu
}

// Decommissions lists the nodes of each decommission that was accepted.
func (s *Scaling) Decommissions() [][]int32 {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	return slices.Clone(s.decommissions)
}

// Racks has the rack of each broker that was ever started.
func (s *Scaling) Racks() (racks []string) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	for _, n := range s.cluster.nodes {
		racks = append(racks, n.rack)
	}
	return racks
}

// Remove ends the decommissions that are under way.
func (s *Scaling) Remove() {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	for _, n := range s.cluster.nodes {
		if n.goal == "leave" {
			s.cluster.tombstones[n.id] = true
		}
	}
}

// joining is a cluster with Scaling.
type joining struct {
	*cluster
	nextRack *string
}

// Configure implements setups.Configurable, for the rack of the next broker.
func (c joining) Configure(_ string, settings map[string]string) error {
	*c.nextRack = settings[setups.RackSetting]
	return nil
}

// SetRacks implements setups.Configurable.
func (joining) SetRacks([]string) {}

// Join implements setups.Joiner. The broker is active at once.
func (c joining) Join(ctx context.Context, _ setups.Joining) (setups.Broker, error) {
	if before := c.setup.Scaling.BeforeJoin; before != nil {
		if err := before(ctx); err != nil {
			return setups.Broker{}, err
		}
	}
	n, err := c.add()
	if err != nil {
		return setups.Broker{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextID++
	n.id = c.nextID
	n.state = adminv1.Node_ACTIVE
	n.rack, *c.nextRack = *c.nextRack, ""
	if err := c.openKafka(n); err != nil {
		return setups.Broker{}, err
	}
	return n.Broker, c.settle()
}

// CreateJoinToken gives a token that nobody checks.
func (a *api) CreateJoinToken(
	context.Context, *adminv1.CreateJoinTokenRequest,
) (*adminv1.CreateJoinTokenResponse, error) {
	return &adminv1.CreateJoinTokenResponse{Token: "fake"}, nil
}

// ListMembers lists none without Scaling, since no member has a goal then.
func (a *api) ListMembers(context.Context, *adminv1.ListMembersRequest) (*adminv1.ListMembersResponse, error) {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	out := &adminv1.ListMembersResponse{}
	for _, n := range a.c.nodes {
		if a.c.setup.Scaling != nil && n.id != 0 && !a.c.tombstones[n.id] {
			out.Members = append(out.Members, &adminv1.Member{NodeId: n.id, State: n.state, Goal: n.goal})
		}
	}
	return out, nil
}

// Decommission gives nodes the goal to leave, or takes it back.
func (a *api) Decommission(
	ctx context.Context, in *adminv1.DecommissionRequest,
) (*adminv1.DecommissionResponse, error) {
	scaling := a.c.setup.Scaling
	if scaling == nil {
		return a.UnimplementedClusterServiceHandler.Decommission(ctx, in)
	}
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	if scaling.Refusal != "" {
		return nil, refuse(scaling.Refusal, "the fake was told so")
	}
	for _, id := range in.GetNodeIds() {
		n, err := a.member(id)
		if err != nil {
			return nil, refuse("NODE_REMOVED", err.Error())
		}
		n.goal = "leave"
		if in.GetCancel() {
			n.goal = ""
		}
	}
	if !in.GetCancel() {
		scaling.decommissions = append(scaling.decommissions, in.GetNodeIds())
	}
	return &adminv1.DecommissionResponse{}, nil
}
