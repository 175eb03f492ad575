package leader

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// target is the partition of a dead letter topic that some letters go to.
type target struct {
	name          string
	partition     model.Partition
	batchBytesMax int
	isCompacted   bool
}

// findTarget finds where the letters of a source partition go, and creates the topic when there is none.
func (s *Sharing) findTarget(name string, source *metadata.Topic, index int32) (target, *obstacle) {
	t, err := s.deadLetterTopic(name, source)
	if err != nil {
		return target{}, &obstacle{name, causeNotCreated, err}
	}
	if cause, err := checkTarget(t); err != nil {
		return target{}, &obstacle{name, cause, err}
	}
	return targetIn(t, index), nil
}

func targetIn(t *metadata.Topic, index int32) target {
	p := t.Partitions[int(index)%len(t.Partitions)]
	return target{
		name: t.Name.Kafka(), partition: p.ID, batchBytesMax: t.RulesOn(p.Leader).BatchBytesMax,
		isCompacted: t.Compacts(),
	}
}

func (s *Sharing) deadLetterTopic(name string, source *metadata.Topic) (*metadata.Topic, error) {
	im := s.cfg.Control.Image()
	if t := im.TopicByKafkaName(name); t != nil {
		return t, nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, letterTimeout)
	defer cancel()
	self, _ := s.cfg.Control.Self()
	_, err := s.cfg.Control.Propose(ctx, &metadata.CreateTopic{
		Name: kafka.FullName(im, name), Partitions: len(source.Partitions),
		Config: metadata.DeadLetterConfig(source.RulesOn(self).BatchBytesMax),
	})
	if err != nil && !refusal.Is(err, refusal.TopicExists) {
		return nil, err
	}
	if t := s.cfg.Control.Image().TopicByKafkaName(name); t != nil {
		return t, nil
	}
	return nil, errors.New("this node has yet to hear of the new topic")
}

// checkTarget refuses a standby or a topic under restore, whose next offsets are reserved for the records of its source
// or backup.
func checkTarget(t *metadata.Topic) (cause string, _ error) {
	switch {
	case t == nil:
		return causeUnavailable, errNotLeader
	case t.Follows != nil:
		return causeStandby, refusal.New(refusal.TopicProtected, t.Name, "a standby topic takes no dead letters",
			"promote it, or give the group another dead letter topic")
	case t.Restoring():
		return causeRestoring, refusal.New(refusal.NotLeader, t.Name, "the dead letter topic is being restored",
			"wait until the restore has ended")
	}
	return "", nil
}

func errTooSmall(to target) error {
	return fmt.Errorf("%s is %d, too little even for a letter without its record", metadata.KeyMaxMessage,
		to.batchBytesMax)
}

// The calls to the leader of a dead letter topic's partition: append a batch, or take one part of a large batch.
const (
	buryQuestion     = "shares.bury"
	buryPartQuestion = "shares.bury-part"
)

// partBytesMax bounds the bytes of a batch in one call, since nodes do not accept much longer messages.
const partBytesMax = 8 << 20

type burial struct {
	Partition model.Partition `json:"partition"`
	Batch     []byte          `json:"batch"`
}

// burialPart has the bytes of a larger batch from At on. The batch is appended with its last part.
type burialPart struct {
	burial
	At   int `json:"at"`
	Size int `json:"size"` // of the whole batch
}

// transfers holds the batches that are sent between nodes in parts. A node sends one batch at a time, so the receiver
// holds at most one batch from each node. The batch's checksum reveals if parts of two batches were mixed.
type transfers struct {
	turn chan struct{} // a semaphore of one, for sending

	mu       sync.Mutex // guards incoming
	incoming map[model.NodeID]*transfer
}

type transfer struct {
	bytes  []byte
	expiry *time.Timer
}

// send gives a batch to the leader of its partition, which may be this node, and waits until it is committed.
func (s *Sharing) send(b burial) error {
	im := s.cfg.Control.Image()
	state := im.Partition(b.Partition)
	if state == nil || im.Nodes[state.Leader] == nil {
		return fmt.Errorf("partition %d has no leader", b.Partition.Index)
	}
	if self, _ := s.cfg.Control.Self(); state.Leader == self {
		return s.append(s.ctx, b)
	}
	n := im.Nodes[state.Leader]
	call := func(question string, request any) error {
		ctx, cancel := context.WithTimeout(s.ctx, letterTimeout)
		defer cancel()
		return s.cfg.Peers.Call(ctx, targetOf(n), question, request, nil)
	}
	if len(b.Batch) <= partBytesMax {
		return call(buryQuestion, b)
	}
	s.transfers.turn <- struct{}{}
	defer func() { <-s.transfers.turn }()
	for at := 0; at < len(b.Batch); at += partBytesMax {
		part := burial{b.Partition, b.Batch[at:min(at+partBytesMax, len(b.Batch))]}
		if err := call(buryPartQuestion, burialPart{part, at, len(b.Batch)}); err != nil {
			return err
		}
	}
	return nil
}

// add takes a part from a node, and returns the batch once it is whole.
func (t *transfers) add(from model.NodeID, part burialPart) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var bytes []byte
	if earlier := t.incoming[from]; earlier != nil {
		earlier.expiry.Stop()
		delete(t.incoming, from)
		if part.At > 0 {
			bytes = earlier.bytes
		}
	}
	if part.At != len(bytes) || part.Size > record.MaxBatchBytes {
		return nil, fmt.Errorf("got the part at %d of a batch of %d bytes, expected that at %d",
			part.At, part.Size, len(bytes))
	}
	if bytes = append(bytes, part.Batch...); len(bytes) >= part.Size {
		return bytes, nil
	}
	next := &transfer{bytes: bytes}
	next.expiry = time.AfterFunc(2*letterTimeout, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.incoming[from] == next {
			delete(t.incoming, from)
		}
	})
	if t.incoming == nil {
		t.incoming = map[model.NodeID]*transfer{}
	}
	t.incoming[from] = next
	return nil, nil
}

// append writes a batch of dead letters, and waits until it is committed.
func (s *Sharing) append(ctx context.Context, b burial) error {
	if _, err := checkTarget(s.cfg.Control.Image().Topics.Get(b.Partition.Topic)); err != nil {
		return err
	}
	checked, err := record.CheckProduce(b.Batch)
	if err != nil {
		return err
	}
	done := make(chan struct{})
	req := &dataapi.ProduceRequest{
		Acks: dataapi.AcksAll, Timeout: keepTimeout, Results: make([]dataapi.ProduceResult, 1),
		Partitions: []dataapi.ProducePartition{{ID: b.Partition, Batch: checked}},
	}
	s.cfg.Log.Produce(req, func() { close(done) })
	select {
	case <-done:
		return req.Results[0].Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// answerPeers takes dead letters of other nodes.
func (s *Sharing) answerPeers() {
	s.cfg.Peers.Handle(buryQuestion, peer.MembersOnly,
		func(ctx context.Context, _ peer.Identity, raw json.RawMessage) (any, error) {
			var b burial
			if err := json.Unmarshal(raw, &b); err != nil {
				return nil, fmt.Errorf("decode request of %s: %w", buryQuestion, err)
			}
			return struct{}{}, s.append(ctx, b)
		})
	s.cfg.Peers.Handle(buryPartQuestion, peer.MembersOnly,
		func(ctx context.Context, from peer.Identity, raw json.RawMessage) (any, error) {
			var part burialPart
			if err := json.Unmarshal(raw, &part); err != nil {
				return nil, fmt.Errorf("decode request of %s: %w", buryPartQuestion, err)
			}
			batch, err := s.transfers.add(from.Node, part)
			if batch != nil {
				err = s.append(ctx, burial{part.Partition, batch})
			}
			return struct{}{}, err
		})
}
