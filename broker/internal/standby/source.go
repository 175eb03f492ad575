package standby

import (
	"context"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/statemachine"
)

const (
	fetchWait = 500 * time.Millisecond
	// answerBytes bounds the records of one answer, unless one batch is larger, and partBytes those of one partition.
	answerBytes = 4 << 20
	partBytes   = 1 << 20
)

// source is the topic that a standby follows.
type source interface {
	// leaders gives the node that leads each partition, by index; NoNode: nobody.
	leaders(ctx context.Context) ([]model.NodeID, error)
	// fetch reads committed records from partitions that one node leads. It waits a moment when there are none.
	fetch(ctx context.Context, leader model.NodeID, wanted []want) ([]fetched, error)
	// groups tells how far consumer groups have read the topic, by partition.
	groups(ctx context.Context) (map[group.ID]map[int32]model.Offset, error)
	close()
}

// want is where to read a partition.
type want struct {
	Partition int32        `json:"partition"`
	From      model.Offset `json:"from"`
	MaxBytes  int          `json:"max_bytes"`
}

// fetched is the answer for one partition.
type fetched struct {
	records []byte // whole batches, the last one may be cut short
	aborted []kafka.Aborted
	start   model.Offset // of the log
	// stable is the offset before which every transaction has ended: records are read up to there.
	stable model.Offset
	// isOutside: the source has no such offset. The other fields but the records are set.
	isOutside bool
	err       error
}

// near is a source in this cluster. Nodes ask each other, so that it needs no login.
type near struct {
	*Standbys
	topic string
}

func (n near) close() {}

func (n near) leaders(context.Context) ([]model.NodeID, error) {
	im := n.cfg.Control.Image()
	t := im.TopicByKafkaName(n.topic)
	if t == nil {
		return nil, fmt.Errorf("there is no topic %s", n.topic)
	}
	out := make([]model.NodeID, len(t.Partitions))
	for i, p := range t.Partitions {
		out[i] = p.Leader
	}
	return out, nil
}

// readRequest asks a node for records of partitions that it leads.
type readRequest struct {
	Topic  string `json:"topic"`
	Wanted []want `json:"wanted"`
}

// readAnswer is a fetched on its way.
type readAnswer struct {
	Records   []byte          `json:"records,omitempty"`
	Aborted   []kafka.Aborted `json:"aborted,omitempty"`
	Start     model.Offset    `json:"start"`
	Stable    model.Offset    `json:"stable"`
	IsOutside bool            `json:"is_outside,omitempty"`
	Error     string          `json:"error,omitempty"`
}

var readHere = statemachine.Question[*Standbys, readRequest, []readAnswer]{Name: "standby.read", Answer: (*Standbys).read}

func (n near) fetch(ctx context.Context, leader model.NodeID, wanted []want) ([]fetched, error) {
	answers, err := statemachine.Ask(ctx, n.cfg.Control, n.cfg.Peers, n.Standbys, leader, readHere, readRequest{n.topic, wanted})
	if err == nil && len(answers) != len(wanted) {
		err = fmt.Errorf("node %d answered for %d partitions, asked for %d", leader, len(answers), len(wanted))
	}
	if err != nil {
		return nil, err
	}
	out := make([]fetched, len(answers))
	for i, a := range answers {
		out[i] = fetched{records: a.Records, aborted: a.Aborted, start: a.Start, stable: a.Stable, isOutside: a.IsOutside}
		if a.Error != "" {
			out[i].err = fmt.Errorf("node %d: %s", leader, a.Error)
		}
	}
	return out, nil
}

// read answers other nodes.
func (s *Standbys) read(ctx context.Context, r readRequest) ([]readAnswer, error) {
	t := s.cfg.Control.Image().TopicByKafkaName(r.Topic)
	if t == nil {
		return nil, refusal.New(refusal.TopicNotFound, r.Topic, "the topic does not exist", "see `topics list`")
	}
	request := &kafka.FetchRequest{MaxWait: fetchWait, MinBytes: 1, MaxBytes: answerBytes, Committed: true}
	for _, w := range r.Wanted {
		request.Partitions = append(request.Partitions, kafka.FetchPartition{
			ID: model.Partition{Topic: t.ID, Index: w.Partition}, Offset: w.From, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: w.MaxBytes,
		})
	}
	got := s.cfg.Log.Fetch(ctx, request)
	if got.Release != nil {
		defer got.Release()
	}
	// A fetch that is cancelled answers without records and without an error. A standby on this node would take that
	// for an idle source, and ask again for ever.
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	out := make([]readAnswer, len(got.Partitions))
	for i, p := range got.Partitions {
		out[i] = readAnswer{Records: append([]byte{}, p.Records...), Aborted: p.Aborted, Start: p.LogStart, Stable: p.LastStable}
		if out[i].IsOutside = refusal.Is(p.Err, refusal.OffsetOutOfRange); p.Err != nil && !out[i].IsOutside {
			out[i].Error = p.Err.Error()
		}
	}
	return out, nil
}

func (n near) groups(ctx context.Context) (map[group.ID]map[int32]model.Offset, error) {
	listed, err := n.cfg.Groups.AllGroups(ctx)
	if err != nil {
		return nil, err
	}
	out := map[group.ID]map[int32]model.Offset{}
	for _, g := range listed {
		if g.Kind == group.Share {
			continue
		}
		o, err := n.cfg.Groups.Overview(ctx, g.ID)
		if refusal.Is(err, refusal.GroupNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, p := range o.Positions {
			if p.Topic == n.topic && p.Committed != nil {
				if out[g.ID] == nil {
					out[g.ID] = map[int32]model.Offset{}
				}
				out[g.ID][p.Partition] = p.Committed.Offset
			}
		}
	}
	return out, nil
}
