package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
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
	// describe looks the topic up by its name. Where brokers disagree it believes those that know it by this id.
	describe(ctx context.Context, id model.TopicID) (layout, error)
	// fetch reads committed records from partitions that one node leads. It waits a moment when there are none.
	fetch(ctx context.Context, id model.TopicID, leader model.NodeID, wanted []want) ([]fetched, error)
	// listOffsets is Kafka's ListOffsets for partitions that one node leads.
	listOffsets(ctx context.Context, id model.TopicID, leader model.NodeID, q query) []listed
	// ages tells how old the records are of partitions that one node leads, as far as it knows.
	ages(ctx context.Context, id model.TopicID, leader model.NodeID, partitions []int32) partitionAges
	// settings gives the values that are in force for carriedSettings.
	settings(ctx context.Context) (map[string]string, error)
	// groups tells how far consumer groups have read the topic. With an error it lacks some. With isFinal, it is an
	// error that a transaction has yet to commit or abort an offset, or that a group may not be read. The known groups
	// are asked for even if the source does not list them.
	groups(ctx context.Context, isFinal bool, known ...group.TopicOffsets) ([]group.TopicOffsets, error)
	// isCurrent reports that connecting anew would change nothing.
	isCurrent() bool
	close()
}

// open connects to the source of a topic.
func (s *Standbys) open(from *metadata.Source) (source, error) {
	if from.Cluster == "" {
		return near{s, from.Topic}, nil
	}
	other, err := s.connect(from)
	if err != nil {
		return nil, err
	}
	return other, nil
}

// layout is the source as the metadata of its cluster has it.
type layout struct {
	id      model.TopicID  // zero: the cluster has no topic ids
	leaders []model.NodeID // by partition; NoNode: nobody leads it
}

func (l layout) equal(other layout) bool {
	return l.id == other.id && slices.Equal(l.leaders, other.leaders)
}

// leaderOf is NoNode also for a partition that the source does not have.
func (l layout) leaderOf(partition int32) model.NodeID {
	if int(partition) >= len(l.leaders) {
		return model.NoNode
	}
	return l.leaders[partition]
}

// lostError marks what a lost source looks like: nothing answers, or the topic or its leader is not there. Any other
// error, such as a refused login, may come from a source that lives and has records.
type lostError struct{ error }

func (e lostError) Unwrap() error { return e.error }

func isLost(err error) bool { return errors.As(err, new(lostError)) }

// deletedError narrows a lostError: the source's cluster answers, and does not have the topic.
type deletedError struct{ error }

func (e deletedError) Unwrap() error { return e.error }

func deleted(err error) lostError { return lostError{deletedError{err}} }

func isDeleted(err error) bool { return errors.As(err, new(deletedError)) }

var (
	errNoLeader = lostError{errors.New("the partition has no leader at the source")}
	errReplaced = deleted(errors.New("the source was deleted, and its name belongs to a topic with other records; " +
		"promote the standby to keep the old topic, or delete it with all its records and follow anew"))
)

// lookUp describes the source, provided that it is still the topic with this id. A zero id fits any.
func lookUp(ctx context.Context, from source, id model.TopicID) (layout, error) {
	found, err := from.describe(ctx, id)
	if err == nil && areOthers(id, found.id) {
		return layout{}, errReplaced
	}
	return found, err
}

// areOthers reports that two ids are known and differ.
func areOthers(a, b model.TopicID) bool { return !a.IsZero() && !b.IsZero() && a != b }

// want is where to read a partition.
type want struct {
	Partition int32        `json:"partition"`
	From      model.Offset `json:"from"`
	MaxBytes  int          `json:"max_bytes"`
}

// fetched is the answer for one partition.
type fetched struct {
	records []byte // whole batches, the last one may be cut short
	aborted []dataapi.Aborted
	start   model.Offset // of the log
	// stable is the offset before which every transaction has ended: records are read up to there.
	stable model.Offset
	// end is the high watermark. Acknowledged records may lie between stable and end.
	end model.Offset
	// isOutside: the source has no such offset. The other fields but the records are set.
	isOutside bool
	err       error
}

// query asks for the same of several partitions.
type query struct {
	partitions []int32
	timestamp  int64 // in milliseconds, dataapi.TimestampEarliest or dataapi.TimestampLatest
	committed  bool
}

// listed is the answer for one partition. The offset is -1 when no record is as young as the timestamp.
type listed struct {
	offset model.Offset
	err    error
}

// unlisted answers a query that failed as a whole.
func unlisted(q query, err error) []listed {
	return slices.Repeat([]listed{{err: err}}, len(q.partitions))
}

// near is a source in this cluster. Nodes ask each other, so that it needs no login.
type near struct {
	*Standbys
	topic string
}

func (n near) close() {}

func (n near) isCurrent() bool { return true }

func (n near) find() (*metadata.Topic, error) {
	t := n.cfg.Control.Image().TopicByKafkaName(n.topic)
	if t == nil {
		return nil, deleted(fmt.Errorf("there is no topic %s", n.topic))
	}
	return t, nil
}

func (n near) describe(context.Context, model.TopicID) (layout, error) {
	t, err := n.find()
	if err != nil {
		return layout{}, err
	}
	out := layout{id: t.ID, leaders: make([]model.NodeID, len(t.Partitions))}
	for i, p := range t.Partitions {
		out.leaders[i] = p.Leader
	}
	return out, nil
}

func (n near) settings(context.Context) (map[string]string, error) {
	t, err := n.find()
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, name := range carriedSettings {
		out[name], _ = t.Setting(name)
	}
	return out, nil
}

// listOffsets never says that the source is lost. That is for the controller to decide, which then takes the leader.
func (n near) listOffsets(ctx context.Context, id model.TopicID, leader model.NodeID, q query) []listed {
	queries := make([]dataapi.OffsetQuery, len(q.partitions))
	for i, index := range q.partitions {
		queries[i] = dataapi.OffsetQuery{
			ID:        model.Partition{Topic: id, Index: index},
			Timestamp: q.timestamp, Committed: q.committed, LeaderEpoch: model.NoEpoch,
		}
	}
	out := unlisted(q, fmt.Errorf("node %d, which leads the source, does not tell its offsets", leader))
	offsets, err := n.cfg.Groups.ListOffsetsAt(ctx, leader, queries)
	if err != nil {
		return out
	}
	for i, offset := range offsets {
		if offset >= 0 || q.timestamp >= 0 {
			out[i] = listed{offset: offset}
		}
	}
	return out
}

// readRequest asks a node for records of partitions that it leads.
type readRequest struct {
	Topic  string        `json:"topic"`
	ID     model.TopicID `json:"id,omitzero"`
	Wanted []want        `json:"wanted"`
}

// readAnswer is a fetched on its way.
type readAnswer struct {
	Records   []byte            `json:"records,omitempty"`
	Aborted   []dataapi.Aborted `json:"aborted,omitempty"`
	Start     model.Offset      `json:"start"`
	Stable    model.Offset      `json:"stable"`
	End       model.Offset      `json:"end"`
	IsOutside bool              `json:"is_outside,omitempty"`
	Error     string            `json:"error,omitempty"`
}

var readHere = statemachine.Question[*Standbys, readRequest, []readAnswer]{Name: "standby.read", Answer: (*Standbys).read}

func (n near) fetch(ctx context.Context, id model.TopicID, leader model.NodeID, wanted []want) ([]fetched, error) {
	request := readRequest{n.topic, id, wanted}
	answers, err := statemachine.Ask(ctx, n.cfg.Control, n.cfg.Peers, n.Standbys, leader, readHere, request)
	if errors.Is(err, statemachine.ErrUnavailable) {
		return nil, fmt.Errorf("node %d, which leads the source, does not answer", leader)
	}
	if err == nil && len(answers) != len(wanted) {
		err = fmt.Errorf("node %d answered for %d partitions, asked for %d", leader, len(answers), len(wanted))
	}
	if err != nil {
		return nil, err
	}
	out := make([]fetched, len(answers))
	for i, a := range answers {
		out[i] = fetched{
			records: a.Records, aborted: a.Aborted, isOutside: a.IsOutside,
			start: a.Start, stable: a.Stable, end: max(a.End, a.Stable),
		}
		if a.Error != "" {
			out[i].err = fmt.Errorf("node %d: %s", leader, a.Error)
		}
	}
	return out, nil
}

// read answers other nodes.
func (s *Standbys) read(ctx context.Context, r readRequest) ([]readAnswer, error) {
	t := s.cfg.Control.Image().TopicByKafkaName(r.Topic)
	if t == nil || areOthers(t.ID, r.ID) {
		return nil, refusal.New(refusal.TopicNotFound, r.Topic, "the topic does not exist",
			"see `topics list`").Then(refusal.ListTopics)
	}
	request := &dataapi.FetchRequest{MaxWait: fetchWait, MinBytes: 1, MaxBytes: answerBytes, Committed: true}
	for _, w := range r.Wanted {
		request.Partitions = append(request.Partitions, dataapi.FetchPartition{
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
		out[i] = readAnswer{
			Records: append([]byte{}, p.Records...), Aborted: p.Aborted,
			Start: p.LogStart, Stable: p.LastStable, End: p.HighWatermark,
		}
		if out[i].IsOutside = refusal.Is(p.Err, refusal.OffsetOutOfRange); p.Err != nil && !out[i].IsOutside {
			out[i].Error = p.Err.Error()
		}
	}
	return out, nil
}

func (n near) groups(ctx context.Context, isFinal bool, _ ...group.TopicOffsets) ([]group.TopicOffsets, error) {
	found, err := n.cfg.Groups.OffsetsIn(ctx, n.topic)
	for _, g := range found {
		if err == nil && isFinal && g.HasPending {
			err = fmt.Errorf("a transaction has yet to commit or abort offsets of group %q", string(g.Group))
		}
	}
	return found, err
}
