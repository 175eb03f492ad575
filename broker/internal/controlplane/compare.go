package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Members ask each other for their digests directly. The controller has no part in it, since it may be the one that has
// forked, and a forked node may be unable to register.

const (
	methodDigest = "metadata-digest"

	// digestTimeout bounds a question for a digest. A member that has not applied the index waits half as long for it.
	digestTimeout = 2 * time.Second
)

// digestQuestion asks for the digest of the image at a raft index.
type digestQuestion struct {
	Scheme  int           `json:"scheme"`
	Lineage model.Lineage `json:"lineage,omitempty"`
	Index   model.Index   `json:"index"`
}

// digestAnswer has the digest, or why it is unknown.
type digestAnswer struct {
	Digest    *metadata.Digest `json:"digest,omitempty"`
	Unknown   string           `json:"unknown,omitempty"`
	HasHealed bool             `json:"healed,omitempty"`
}

func (p *Plane) handleDigest(ctx context.Context, _ peer.Identity, q digestQuestion) (any, error) {
	return p.answerDigest(ctx, q), nil
}

func (p *Plane) answerDigest(ctx context.Context, q digestQuestion) digestAnswer {
	answer := digestAnswer{HasHealed: p.fork.hasHealed.Load()}
	if q.Scheme != metadata.DigestScheme {
		answer.Unknown = fmt.Sprintf("its release has digests of scheme %d, not %d", metadata.DigestScheme, q.Scheme)
		return answer
	}
	if err := p.awaitIndex(ctx, q.Index, digestTimeout/2); err != nil {
		answer.Unknown = err.Error()
		return answer
	}
	if s, isKnown := p.digests.at(q.Index); isKnown && s.lineage == q.Lineage {
		answer.Digest = &s.digest
	} else {
		answer.Unknown = fmt.Sprintf("it has no digest for index %d", q.Index)
	}
	return answer
}

// appliedIndex is the raft index up to which the image is known to be complete. It is zero while there is no image of
// the lineage that this node follows.
func (p *Plane) appliedIndex() model.Index {
	q := p.quorum.Load()
	if q == nil || p.digests.latest().lineage != p.store.get().Lineage {
		return 0
	}
	return p.digests.reach(q).through
}

// awaitIndex polls, since nothing tells of the entries that raft keeps from the machine.
func (p *Plane) awaitIndex(ctx context.Context, index model.Index, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		applied := p.appliedIndex()
		if applied >= index {
			return nil
		}
		if sleep.For(ctx, askPause/4) != nil {
			return fmt.Errorf("it has applied the metadata log up to index %d, not %d", applied, index)
		}
	}
}

func (p *Plane) askDigest(node model.NodeID, q digestQuestion) (answer digestAnswer) {
	ctx, cancel := context.WithTimeout(p.lifetime, digestTimeout)
	defer cancel()
	if node == p.store.get().Node {
		return p.answerDigest(ctx, q)
	}
	switch err := p.query(ctx, node, methodDigest, q, &answer); {
	case peer.UnknownMethod(err):
		return digestAnswer{Unknown: "it runs an earlier release"}
	case err != nil:
		return digestAnswer{Unknown: err.Error()}
	}
	return answer
}

// query makes a call to another member that may be repeated.
func (p *Plane) query(ctx context.Context, node model.NodeID, method string, request, response any) error {
	to, isKnown := p.target(node)
	if !isKnown {
		return errors.New("its address is not known")
	}
	return p.peer.Query(ctx, to, method, request, response)
}

// compareAt asks some members at once, until all have answered or isEnough says so. Questions that are still under way
// then run to their end: to cancel them would close their connections.
func (p *Plane) compareAt(
	ctx context.Context, index model.Index, nodes []model.NodeID, isEnough func(membership.Agreement) bool,
) membership.Agreement {
	a := membership.Agreement{
		Index: index, Voters: p.Voters(),
		Digests: map[model.NodeID]metadata.Digest{}, Unknown: map[model.NodeID]string{},
	}
	type reply struct {
		from model.NodeID
		digestAnswer
	}
	question := digestQuestion{Scheme: metadata.DigestScheme, Lineage: p.store.get().Lineage, Index: index}
	replies := make(chan reply, len(nodes))
	for _, node := range nodes {
		a.Unknown[node] = "it did not answer in time"
		p.beside(func() { replies <- reply{node, p.askDigest(node, question)} })
	}
	for left := len(nodes); left > 0 && !isEnough(a); left-- {
		var r reply
		select {
		case r = <-replies:
		case <-ctx.Done():
			return a
		case <-p.lifetime.Done():
			return a
		}
		if r.HasHealed {
			a.Healed = append(a.Healed, r.from)
		}
		if r.Digest == nil {
			a.Unknown[r.from] = r.Unknown
			continue
		}
		delete(a.Unknown, r.from)
		a.Digests[r.from] = *r.Digest
	}
	return a
}

// compareWithVoters returns as soon as the digests of this node and of the majority are known.
func (p *Plane) compareWithVoters(ctx context.Context, index model.Index) membership.Agreement {
	self := p.store.get().Node
	asked := append(model.WithoutNode(p.Voters(), self), self)
	return p.compareAt(ctx, index, asked, func(a membership.Agreement) bool {
		_, hasOwn := a.Digests[self]
		_, hasMajority := a.Majority()
		return hasOwn && hasMajority
	})
}

// CompareMetadata asks every member for its digest at the index that this node has applied.
func (p *Plane) CompareMetadata(ctx context.Context) membership.Agreement {
	members := xslices.Map(p.Status(ctx).Members, func(m membership.Member) model.NodeID { return m.Node })
	a := p.compareAt(ctx, p.appliedIndex(), members, func(membership.Agreement) bool { return false })
	slices.Sort(a.Healed)
	return a
}
