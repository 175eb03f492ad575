package node

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
)

var _ adminapi.Checker = (*backend)(nil)

const (
	pingCall = "node.ping"
	// checkTimeout bounds what a check does on the network.
	checkTimeout = 2500 * time.Millisecond
	// pingedMax is how many other brokers a check calls, so that a health check of n brokers takes O(n) calls.
	pingedMax = 4
	// A broker is called until it has answered within pingQuick, and at most pingsMax times.
	pingQuick = 20 * time.Millisecond
	pingsMax  = 5
)

func init() {
	onStart(func(n *Node) func() {
		n.endpoint.Handle(pingCall, peer.MembersOnly, answerPing)
		return nil
	})
}

func answerPing(context.Context, peer.Identity, json.RawMessage) (any, error) { return struct{}{}, nil }

// CheckBroker implements adminapi.Checker.
func (b *backend) CheckBroker(ctx context.Context) adminapi.BrokerCheck {
	n := b.n
	check := adminapi.BrokerCheck{
		Findings: slices.Concat(
			n.fileFindings(), n.data.Checks().Findings(), n.connectionFindings(), n.control.Findings(),
		),
		Listeners:    n.describeListeners(),
		Machine:      n.cfg.Machine,
		ReserveBytes: n.cfg.DiskReserveBytes,
		// Health compares the syncs of brokers by their ages, so they are read before anything that waits.
		SlowestSyncs: n.data.Checks().SlowestSyncs(),
		Links:        n.links(),
		RoundTrips:   n.roundTrips(ctx),
	}
	check.Findings = append(check.Findings, n.control.ForkFindings()...)
	check.IsDiskFull, check.DiskSteps = n.data.Checks().DiskCheck()
	check.SyncTime, check.SchedulingDelay = n.data.Checks().Pace()
	return check
}

// links describes the links to the unfenced brokers that answer pings.
func (n *Node) links() map[model.NodeID]adminapi.LinkCheck {
	out := map[model.NodeID]adminapi.LinkCheck{}
	for _, other := range n.control.Image().SortedNodes() {
		if quality := n.endpoint.Quality(other.Endpoints.Raft); quality.Pings > 0 && !other.Fenced {
			out[other.ID] = adminapi.LinkCheck(quality)
		}
	}
	return out
}

// roundTrips measures the calls to the unfenced brokers whose ids follow this one's.
func (n *Node) roundTrips(ctx context.Context) map[model.NodeID]time.Duration {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	self, _ := n.control.Self()
	all := n.control.Image().SortedNodes()
	at := slices.IndexFunc(all, func(other *metadata.Node) bool { return other.ID == self })
	if at < 0 {
		return nil
	}
	others := slices.DeleteFunc(slices.Concat(all[at+1:], all[:at]), func(o *metadata.Node) bool { return o.Fenced })

	var mu sync.Mutex // guards out
	out := map[model.NodeID]time.Duration{}
	var calls sync.WaitGroup
	for _, other := range others[:min(len(others), pingedMax)] {
		calls.Go(func() {
			if took, isKnown := n.roundTrip(ctx, other); isKnown {
				mu.Lock()
				defer mu.Unlock()
				out[other.ID] = took
			}
		})
	}
	calls.Wait()
	return out
}

// roundTrip is the quickest of several calls. One slow call alone says nothing: it may have opened the connection, or
// met a pause. A broker of an older release does not know the call.
func (n *Node) roundTrip(ctx context.Context, other *metadata.Node) (quickest time.Duration, isKnown bool) {
	to := peer.Target{Address: other.Endpoints.Raft, Node: other.ID, Incarnation: other.Incarnation}
	var times []time.Duration
	for len(times) < pingsMax {
		began := time.Now()
		if n.endpoint.Query(ctx, to, pingCall, struct{}{}, nil) != nil {
			break
		}
		took := time.Since(began)
		if took < pingQuick {
			return took, true
		}
		times = append(times, took)
	}
	if len(times) < 2 {
		return 0, false
	}
	return slices.Min(times), true
}
