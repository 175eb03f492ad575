package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/leaf/parallel"
)

// A node whose location is not the cluster's may see the cluster's store by another path, or a copy of it: both have
// the marker. So it writes a new marker, and asks the others whether they see that. If no running node uses the old
// store any more, the store was moved. The new marker then becomes the cluster's, which the old store lacks for ever,
// and the new location that of the nodes which are given none (decision 33).

// methodSees is the peer call that asks whether a node's store has a marker.
const methodSees = "data.store_sees"

// sight is the answer. It is empty for a node whose store is refused, or is not sure of it itself.
type sight struct {
	UsesStore bool `json:"uses_store"`
	HasMarker bool `json:"has_marker"`
	// IsUndecided counts as no answer. The node has not opened its store yet, or that is away.
	IsUndecided bool `json:"is_undecided"`
}

var errUnproven = errors.New("the broker has yet to find out whether the others see the same store")

// prove returns nil if this node may use the store at its own location, which differs from the cluster's.
func (nt *Manager) prove(ctx context.Context, im *metadata.Image, r *reaching, s *tier.Store) (err error) {
	if r.claim == "" {
		if r.claim, err = nt.claim(ctx, im, s); err != nil {
			return err
		}
	}
	self, _ := nt.control.Self()
	var other, unanswered error
	for _, n := range im.SortedNodes() {
		var seen sight
		switch {
		case n.ID == self:
		// A fenced node is asked too, since it may be starting. It need not answer.
		case nt.host.Call(ctx, n.ID, methodSees, r.claim, &seen) != nil && !n.Fenced, seen.IsUndecided:
			unanswered = fmt.Errorf("%w: broker %d, or its store, does not answer", errUnproven, n.ID)
		case seen.HasMarker:
			r.proven = im.Tier.Token
			nt.proven.Store(&im.Tier.Token)
			return nil
		case seen.UsesStore:
			other = fmt.Errorf("%w: it is a copy, and broker %d uses the original at %s",
				tier.ErrOtherStore, n.ID, im.Tier.Location)
		}
	}
	switch {
	case other != nil:
		return other
	case unanswered != nil:
		return unanswered
	}
	if err := nt.checkCopy(ctx, im, s); err != nil {
		return err
	}
	// A node that was fenced and silent above may have returned to the original since, and uploaded there. The digest
	// lets the controller see that. The next probe then asks that node again.
	return nt.enter(ctx, im, &metadata.ReachStore{
		Node: self, Location: r.location, Token: r.claim, Replaces: im.Tier.Token, KeepsTopics: true,
		Manifests: im.ManifestsDigest(),
	})
}

// checkCopy fails unless a store has the manifest of every head. A copy that was made while brokers ran lacks the
// newest, and must not replace the original. Single chunks are left to audits, since the original may lack them too.
func (nt *Manager) checkCopy(ctx context.Context, im *metadata.Image, s *tier.Store) error {
	var places []tier.Place
	for _, state := range im.SortedPartitions() {
		if place := tiering.PlaceOf(im, state.ID); place.Head != nil && !place.Head.IsEmpty() && !place.Head.Unsure {
			places = append(places, place)
		}
	}
	var failure atomic.Pointer[error]
	parallel.Each(ReadsMax, len(places), func(i int) {
		// Manifests stay in the cache, so the next attempt gets further if this one runs out of time.
		_, err := s.Epochs(ctx, places[i])
		if errors.Is(err, tier.ErrDamaged) {
			err = fmt.Errorf("%w: %v", tier.ErrIncomplete, err)
		}
		if err != nil {
			failure.CompareAndSwap(nil, &err)
		}
	})
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (nt *Manager) answerSees(ctx context.Context, _ peer.Identity, body json.RawMessage) (any, error) {
	var token string
	if err := json.Unmarshal(body, &token); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, firstProbeWait)
	defer cancel()
	s, im := nt.store.Load(), nt.control.Image()
	if s == nil || im.Tier == nil {
		return sight{IsUndecided: !nt.host.Ready() || !nt.isJudged.Load()}, nil
	}
	if proven := nt.proven.Load(); s.Status().Location != im.Tier.Location &&
		(proven == nil || *proven != im.Tier.Token) {
		return sight{}, nil
	}
	uses, err := s.HasMarker(ctx, im.Cluster, im.Tier.Token)
	if err != nil || !uses {
		return sight{IsUndecided: err != nil && !tier.IsPermanent(err)}, nil
	}
	has, err := s.HasMarker(ctx, im.Cluster, token)
	return sight{UsesStore: true, HasMarker: has, IsUndecided: err != nil}, nil
}
