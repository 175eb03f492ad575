package node

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/verify"
)

const (
	storedCall = "replicas.stored"
	// storedTimeout bounds the reading from the remote store. The caller waits a little longer, to hear the cause.
	storedTimeout = 20 * time.Second
)

// storedQuestion asks a node to read a partition's records in the remote store, from an offset on.
type storedQuestion struct {
	Partition model.Partition `json:"partition"`
	From      model.Offset    `json:"from"`
}

func (n *Node) handleVerifyStored() {
	n.endpoint.Handle(storedCall, peer.MembersOnly, peer.Decoded(
		func(ctx context.Context, _ peer.Identity, questions []storedQuestion) (any, error) {
			return n.readStored(ctx, questions), nil
		}))
}

func (n *Node) readStored(ctx context.Context, questions []storedQuestion) []verify.Stored {
	ctx, cancel := context.WithTimeout(ctx, storedTimeout)
	defer cancel()
	out := make([]verify.Stored, len(questions))
	eachAtOnce(len(questions), func(i int) {
		q := questions[i]
		checked, err := checkStored(ctx, n.tieredStorage(), q.Partition, q.From, true)
		if err != nil {
			out[i] = verify.UnknownStored(q.Partition, err.Error())
			return
		}
		out[i] = verify.Stored{
			Partition: q.Partition, From: checked.From, To: checked.To, More: checked.More, Bytes: checked.Bytes,
		}
		for _, f := range checked.Faults {
			out[i].AddFault(f.From, f.To, f.Object, f.Message)
		}
	})
	return out
}

// verifyStored has each leader read its partitions from the remote store, since it can compare them with its replica.
// This node reads those that have no leader.
func (b *backend) verifyStored(ctx context.Context, comparisons []adminapi.Comparison) {
	im := b.Image()
	self, _ := b.Self()
	questions, readers := map[model.NodeID][]storedQuestion{}, map[int]model.NodeID{}
	for i, c := range comparisons {
		if h := im.Head(c.Partition); h != nil && !h.IsEmpty() && c.StoredFrom < h.End {
			readers[i] = self
			if leader := im.Partition(c.Partition).Leader; im.Unfenced(leader) {
				readers[i] = leader
			}
			questions[readers[i]] = append(questions[readers[i]], storedQuestion{c.Partition, c.StoredFrom})
		}
	}
	answers := gather(ctx, b, im, storedTimeout+extentsTimeout, storedCall, questions, b.n.readStored,
		func(s verify.Stored) model.Partition { return s.Partition })
	for i, reader := range readers {
		c := &comparisons[i]
		stored, isAnswered := answers[c.Partition][reader]
		if !isAnswered {
			stored = verify.UnknownStored(c.Partition, "node "+reader.String()+" did not answer in time")
		}
		c.Stored = &stored
	}
}
