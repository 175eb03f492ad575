package mcp

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

const (
	// probeMax bounds the question who answers at an address.
	probeMax = time.Second
	// learnedMax bounds the admin addresses that are remembered.
	learnedMax = 16
)

// learned is what the server knows of its cluster beyond the endpoints that it was started with. It never changes once
// it is stored.
type learned struct {
	cluster   string
	revision  uint64 // of the placement, which changes when a broker joins or leaves
	brokers   int32
	addresses []string
}

// learn remembers the admin addresses of all brokers, unless the status shows that they are known. A login that may not
// list brokers learns nothing.
func (s *Server) learn(ctx context.Context, status *adminv1.GetStatusResponse) {
	now := learned{cluster: status.GetClusterId(), revision: status.GetPlacementRevision(), brokers: status.GetBrokers()}
	old := s.learned.Load()
	if now.cluster == "" || status.GetControllerId() == 0 ||
		old != nil && old.cluster == now.cluster && old.revision == now.revision && old.brokers == now.brokers {
		return
	}
	listed, err := s.admin.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err != nil {
		return
	}
	for _, b := range listed.GetBrokers() {
		if address := b.GetEndpoints().GetAdmin(); address != "" && len(now.addresses) < learnedMax {
			now.addresses = append(now.addresses, address)
		}
	}
	s.learned.Store(&now)
}

// reachable is this server, or a copy that talks to other brokers of the same cluster while no member answers at the
// endpoints that it was started with. The caller calls done when it is finished with it.
//
// Another cluster may have taken a remembered address over. It gets neither a call nor the login, since each address
// is first asked for its cluster's id without one.
func (s *Server) reachable(ctx context.Context) (_ *Server, done func()) {
	known, nothing := s.learned.Load(), func() {}
	if known == nil || s.isOfRun {
		return s, nothing
	}
	if own := s.members(ctx, s.endpoints, ""); len(own) > 0 {
		if slices.Equal(s.config.Endpoints, s.endpoints) {
			return s, nothing
		}
		return s.at(s.endpoints)
	}
	if others := s.members(ctx, known.addresses, known.cluster); len(others) > 0 {
		return s.at(others)
	}
	return s, nothing
}

func (s *Server) at(endpoints []string) (_ *Server, done func()) {
	on := *s
	on.config.Endpoints = endpoints
	admin, err := newAdmin(on.config)
	if err != nil { // They have answered, so they are well formed.
		return s, func() {}
	}
	on.admin = admin
	return &on, admin.Close
}

// members are the addresses at which a member of a cluster answers; of any cluster, if that is "".
func (s *Server) members(ctx context.Context, addresses []string, cluster string) []string {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	found := make([]string, len(addresses))
	var probes sync.WaitGroup
	for i, address := range addresses {
		probes.Go(func() {
			stranger, err := client.New(client.Options{Endpoints: []string{address}, TLS: s.config.client().TLS})
			if err != nil {
				return
			}
			defer stranger.Close()
			info, err := stranger.NodeInfo(ctx)
			if err == nil && info.State == "member" && (cluster == "" || info.Cluster == cluster) {
				found[i] = address
			}
			if found[i] != "" && cluster == "" {
				cancel() // One is enough.
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(found, func(address string) bool { return address == "" })
}
