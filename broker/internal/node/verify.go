package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/verify"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

var _ adminapi.MetadataComparer = (*backend)(nil)

const (
	extentsCall = verify.ExtentsCall
	sumsCall    = "replicas.sums"
	// extentsTimeout bounds the wait for what a node says of its replicas, and
	// sumsTimeout the wait for it to read them.
	extentsTimeout = 2 * time.Second
	sumsTimeout    = 20 * time.Second
	// comparedBytesMax is how much of one log is compared at a time.
	comparedBytesMax = 64 << 20
	// looksMax is how often a partition is compared before it is said to differ: its
	// ISR may have changed between two questions.
	looksMax = 3
)

// handleVerify tells other nodes what the replicas here hold.
func (n *Node) handleVerify() {
	n.handleVerifyStored()
	n.endpoint.Handle(extentsCall, peer.MembersOnly, peer.Decoded(func(_ context.Context, _ peer.Identity, ids []model.Partition) (any, error) {
		return n.data.Verifier().Extents(ids), nil
	}))
	n.endpoint.Handle(sumsCall, peer.MembersOnly, peer.Decoded(func(ctx context.Context, _ peer.Identity, questions []verify.Question) (any, error) {
		for _, q := range questions {
			if q.From < 0 || q.Step < 1 || q.Sums() > verify.SumsMax {
				return nil, fmt.Errorf("a question asks for %d checksums of %d offsets each, expected at most %d", q.Sums(), q.Step, verify.SumsMax)
			}
		}
		ctx, cancel := context.WithTimeout(ctx, sumsTimeout)
		defer cancel()
		return n.data.Verifier().Sums(ctx, questions), nil
	}))
}

// Verify implements adminapi.Backend. A difference counts once it was seen in every look.
func (b *backend) Verify(ctx context.Context, comparisons []adminapi.Comparison) {
	left := make([]*adminapi.Comparison, len(comparisons))
	for i := range comparisons {
		left[i] = &comparisons[i]
	}
	for look := 1; len(left) > 0 && look <= looksMax && ctx.Err() == nil; look++ {
		left = b.compare(ctx, left)
	}
	b.verifyStored(ctx, comparisons)
}

// compareReplica is dataplane.Config.CompareReplica.
func (n *Node) compareReplica(ctx context.Context, id model.Partition) (isSame, isKnown bool) {
	b := &backend{Plane: n.control, n: n}
	self, _ := n.control.Self()
	for c := (&adminapi.Comparison{Partition: id}); ctx.Err() == nil; c.From = c.Result.To {
		left := []*adminapi.Comparison{c}
		for look := 1; len(left) > 0 && look <= looksMax; look++ {
			left = b.compare(ctx, left)
		}
		if c.Gone || c.Stale {
			return false, false
		}
		if isSame, isKnown = c.Result.Matches(self); !isSame || !c.Result.More {
			return isSame, isKnown
		}
	}
	return false, false
}

// compare compares once, and returns what has to be looked at again.
func (b *backend) compare(ctx context.Context, comparisons []*adminapi.Comparison) (again []*adminapi.Comparison) {
	im := b.Image()
	ids := xslices.Map(comparisons, func(c *adminapi.Comparison) model.Partition { return c.Partition })
	extents := b.extents(ctx, im, ids)
	checks := map[model.Partition]*verify.Check{}
	for _, c := range comparisons {
		if p, t := im.Partition(c.Partition), im.Topics.Get(c.Partition.Topic); p != nil {
			checks[c.Partition] = verify.Begin(p, t.Compacts(), extents[c.Partition], c.From, comparedBytesMax)
		}
	}
	for {
		questions := map[model.NodeID][]verify.Question{}
		for _, id := range ids { // in order, so that all nodes read the same at the same time
			if check := checks[id]; check != nil && check.Question() != nil {
				for _, node := range check.Asked() {
					questions[node] = append(questions[node], *check.Question())
				}
			}
		}
		if len(questions) == 0 {
			break
		}
		answers := b.sums(ctx, im, questions)
		for id, check := range checks {
			if check.Question() != nil {
				check.Take(answers[id])
			}
		}
	}
	for _, c := range comparisons {
		check := checks[c.Partition]
		if check == nil {
			c.Gone = true
			continue
		}
		c.Result = check.Result()
		c.Stale = check.Stale()
		if c.Stale || c.Result.Differs() {
			again = append(again, c)
		}
	}
	return again
}

// extents asks every node for what it has of some partitions. Fenced nodes are not asked.
func (b *backend) extents(ctx context.Context, im *metadata.Image, ids []model.Partition) map[model.Partition]map[model.NodeID]verify.Extent {
	held := map[model.NodeID][]model.Partition{}
	for _, id := range ids {
		if p := im.Partition(id); p != nil {
			for _, node := range p.Replicas {
				held[node] = append(held[node], id)
			}
		}
	}
	return gather(ctx, b, im, extentsTimeout, extentsCall, held,
		func(_ context.Context, ids []model.Partition) []verify.Extent {
			return b.n.data.Verifier().Extents(ids)
		},
		func(e verify.Extent) model.Partition { return e.Partition })
}

func (b *backend) sums(ctx context.Context, im *metadata.Image, questions map[model.NodeID][]verify.Question) map[model.Partition]map[model.NodeID]verify.Answer {
	return gather(ctx, b, im, sumsTimeout, sumsCall, questions, b.n.data.Verifier().Sums,
		func(a verify.Answer) model.Partition { return a.Partition })
}

// gather asks each node its own list, this one directly, and returns the answers by partition
// and node. Who does not answer in time is missing.
func gather[Q, A any](ctx context.Context, b *backend, im *metadata.Image, timeout time.Duration, call string, lists map[model.NodeID][]Q,
	here func(context.Context, []Q) []A, about func(A) model.Partition,
) map[model.Partition]map[model.NodeID]A {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	out := map[model.Partition]map[model.NodeID]A{}
	var mu sync.Mutex // guards out
	var asked sync.WaitGroup
	self, _ := b.Self()
	for id, list := range lists {
		if !im.Unfenced(id) {
			continue
		}
		asked.Go(func() {
			var answers []A
			if node := im.Nodes[id]; id == self {
				answers = here(ctx, list)
			} else if b.n.endpoint.Query(ctx, peer.Target{Address: node.Endpoints.Raft, Node: node.ID, Incarnation: node.Incarnation}, call, list, &answers) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, a := range answers {
				if out[about(a)] == nil {
					out[about(a)] = map[model.NodeID]A{}
				}
				out[about(a)][id] = a
			}
		})
	}
	asked.Wait()
	return out
}
