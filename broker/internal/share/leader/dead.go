package leader

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
)

const (
	// deadReadBytes is how much of the log is read at a time, and deadBatchBytes about how much of it
	// goes into one batch of the dead letter topic.
	deadReadBytes  = 1 << 20
	deadBatchBytes = 256 << 10
	// unpackedBytesMax bounds what one compressed batch may become.
	unpackedBytesMax = 64 << 20
)

// The headers that tell where a dead letter comes from, as in KIP-1191.
const (
	headerTopic      = "__dlq.errors.topic"
	headerPartition  = "__dlq.errors.partition"
	headerOffset     = "__dlq.errors.offset"
	headerGroup      = "__dlq.errors.group"
	headerDeliveries = "__dlq.errors.delivery.count"
	headerMessage    = "__dlq.errors.message"
)

// headersOfOurs is how many those are.
const headersOfOurs = 6

// buryQuestion is what a leader asks the leader of a dead letter topic's partition.
const buryQuestion = "shares.bury"

type burial struct {
	Partition model.Partition `json:"partition"`
	Batch     []byte          `json:"batch"`
}

// bury gives records that were given up to the dead letter topic of the group, if it has one. They are
// counted as done only afterwards, so that a crash in between repeats some and loses none.
func (p *partition) bury(ctx context.Context, dead []share.Dead) error {
	im := p.owner.cfg.Control.Image()
	name, _ := im.GroupSetting(string(p.group), metadata.KeyDeadLetterTopic)
	if name == "" || len(dead) == 0 {
		return nil
	}
	source := im.Topics[p.id.Topic]
	if source == nil {
		return nil
	}
	t, err := p.owner.deadLetterTopic(ctx, im, name, len(source.Partitions))
	if isRefused(err) {
		p.owner.cfg.Logger.Error("records of a share group dropped", "group", string(p.group), "topic", name, "reason", err.Error())
		return nil // no retry will help
	}
	if err != nil {
		return err
	}
	to := t.Partitions[int(p.id.Index)%len(t.Partitions)].ID
	copied, _ := im.GroupSetting(string(p.group), metadata.KeyDeadLetterCopy)
	for _, d := range dead {
		if err := p.buryRange(ctx, source, to, d, copied == "true"); err != nil {
			return err
		}
	}
	return nil
}

// deadLetterTopic finds the topic, and creates it when there is none.
func (s *Sharing) deadLetterTopic(ctx context.Context, im *metadata.Image, name string, partitions int) (*metadata.Topic, error) {
	if t := im.TopicByKafkaName(name); t != nil {
		return t, nil
	}
	_, err := s.cfg.Control.Propose(ctx, &metadata.CreateTopic{Name: kafka.FullName(im, name), Partitions: partitions})
	if err != nil && !refusal.Is(err, refusal.TopicExists) {
		return nil, err
	}
	if t := s.cfg.Control.Image().TopicByKafkaName(name); t != nil {
		return t, nil
	}
	return nil, errNotLeader // this node will know it in a moment
}

func (p *partition) buryRange(ctx context.Context, source *metadata.Topic, to model.Partition, d share.Dead, isCopied bool) error {
	var letters []record.Rec
	size := 0
	flush := func() error {
		if len(letters) == 0 {
			return nil
		}
		err := p.sendLetters(ctx, to, letters)
		letters, size = nil, 0
		return err
	}
	err := p.eachRecord(ctx, d.Range, func(r record.Rec) error {
		if size += len(r.Key) + len(r.Value); size > deadBatchBytes {
			if err := flush(); err != nil {
				return err
			}
			size = len(r.Key) + len(r.Value)
		}
		letters = append(letters, p.letter(source, d, r, isCopied))
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// lettersMax bounds a batch with a single large record: other nodes take no longer message.
const lettersMax = 8 << 20

// sendLetters sends letters. When the topic does not take them as they are, they only say where the
// records were; when it takes not even that, they are dropped, since no later attempt would help.
func (p *partition) sendLetters(ctx context.Context, to model.Partition, letters []record.Rec) error {
	batch := record.Build(record.BuildOptions{}, letters...)
	var err error
	if len(batch) <= lettersMax {
		if err = p.owner.send(ctx, burial{to, batch}); !isRefused(err) {
			return err
		}
	}
	for i := range letters {
		headers := letters[i].Headers
		letters[i].Key, letters[i].Value, letters[i].Headers = nil, nil, headers[len(headers)-headersOfOurs:]
	}
	if err = p.owner.send(ctx, burial{to, record.Build(record.BuildOptions{}, letters...)}); !isRefused(err) {
		return err
	}
	p.owner.cfg.Logger.Error("records of a share group dropped", "group", string(p.group), "partition", to.String(), "reason", err.Error())
	return nil
}

// isRefused reports a refusal that a later attempt gets too.
func isRefused(err error) bool {
	r := refusal.As(err)
	return r != nil && r.Kind == refusal.Invalid
}

func (p *partition) letter(source *metadata.Topic, d share.Dead, r record.Rec, isCopied bool) record.Rec {
	why := "delivered as often as the group allows"
	if d.IsRejected {
		why = "rejected by a consumer"
	}
	out := record.Rec{Timestamp: time.Now().UnixMilli()}
	if isCopied {
		out.Key, out.Value, out.Headers = r.Key, r.Value, r.Headers
	}
	for _, h := range [][2]string{
		{headerTopic, source.Name.Kafka()}, {headerPartition, strconv.Itoa(int(p.id.Index))},
		{headerOffset, strconv.FormatInt(int64(r.Offset), 10)}, {headerGroup, string(p.group)},
		{headerDeliveries, strconv.Itoa(int(d.Deliveries))}, {headerMessage, why},
	} {
		out.Headers = append(out.Headers, record.KV{Key: h[0], Value: []byte(h[1])})
	}
	return out
}

// eachRecord reads records of the log. What retention has taken meanwhile is left out.
func (p *partition) eachRecord(ctx context.Context, within share.Range, use func(record.Rec) error) error {
	for at := within.First; at <= within.Last; {
		answer := p.owner.cfg.Log.Fetch(ctx, &dataapi.FetchRequest{MaxBytes: deadReadBytes, Partitions: []dataapi.FetchPartition{{
			ID: p.id, Offset: at, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: deadReadBytes,
		}}})
		read := answer.Partitions[0]
		next, err := at, read.Err
		if refusal.Is(err, refusal.OffsetOutOfRange) && read.LogStart > at {
			next, err = read.LogStart, nil
		} else if err == nil {
			next, err = useBatches(read.Records, at, within, use)
		}
		if answer.Release != nil {
			answer.Release()
		}
		if err != nil {
			return err
		}
		if next <= at {
			return errors.New("the log ends before records that were delivered")
		}
		at = next
	}
	return nil
}

// useBatches hands on the records of a range, which may be kept, and returns where to read on.
func useBatches(records []byte, from model.Offset, within share.Range, use func(record.Rec) error) (model.Offset, error) {
	for rest := records; len(rest) > 0 && from <= within.Last; {
		batch, after, h, err := record.Next(rest)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err != nil {
			return from, err
		}
		from, rest = h.NextOffset(), after
		if h.IsControl() {
			continue
		}
		decoded, err := record.Decode(append([]byte(nil), batch...), unpackedBytesMax) // it outlives the read
		if err != nil && !record.IsIntact(batch) {
			return from, err
		}
		// A batch that its producer has broken stays so. Its letters only say where the records were.
		for at := max(h.BaseOffset, within.First); err != nil && at <= min(h.LastOffset(), within.Last); at++ {
			decoded = append(decoded, record.Rec{Offset: at})
		}
		for _, r := range decoded {
			if r.Offset >= within.First && r.Offset <= within.Last {
				if err := use(r); err != nil {
					return from, err
				}
			}
		}
	}
	return from, nil
}

// send gives a batch to the leader of its partition, which may be this node.
func (s *Sharing) send(ctx context.Context, b burial) error {
	im := s.cfg.Control.Image()
	state := im.Partition(b.Partition)
	if state == nil || im.Nodes[state.Leader] == nil {
		return errNotLeader
	}
	if self, _ := s.cfg.Control.Self(); state.Leader == self {
		return s.append(ctx, b)
	}
	n := im.Nodes[state.Leader]
	to := peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}
	return s.cfg.Peers.Call(ctx, to, buryQuestion, b, nil)
}

// checkTarget refuses a topic whose next offsets belong to records of a source or of a backup. A restore ends, so
// its refusal is one after which the letters are sent again. A standby may stay one for ever.
func checkTarget(t *metadata.Topic) error {
	switch {
	case t == nil:
		return errNotLeader
	case t.Follows != nil:
		return refusal.New(refusal.InvalidArgument, t.Name, "a standby topic takes no dead letters",
			"promote it, or give the group another dead letter topic")
	case t.Restoring():
		return refusal.New(refusal.NotLeader, t.Name, "the dead letter topic is being restored",
			"wait until the restore has ended")
	}
	return nil
}

// append writes a batch of dead letters, and waits until it is committed.
func (s *Sharing) append(ctx context.Context, b burial) error {
	if err := checkTarget(s.cfg.Control.Image().Topics[b.Partition.Topic]); err != nil {
		return err
	}
	checked, err := record.CheckProduce(b.Batch)
	if err != nil {
		return err
	}
	done := make(chan struct{})
	req := &dataapi.ProduceRequest{
		Acks: dataapi.AcksAll, Timeout: keepTimeout, Partitions: []dataapi.ProducePartition{{ID: b.Partition, Batch: checked}},
		Results: make([]dataapi.ProduceResult, 1),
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
	s.cfg.Peers.Handle(buryQuestion, peer.MembersOnly, func(ctx context.Context, _ peer.Identity, raw json.RawMessage) (any, error) {
		var b burial
		if err := json.Unmarshal(raw, &b); err != nil {
			return nil, fmt.Errorf("decode request of %s: %w", buryQuestion, err)
		}
		return struct{}{}, s.append(ctx, b)
	})
}
