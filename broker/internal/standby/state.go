package standby

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// report is what the leader of a partition tells other nodes.
type report struct {
	Partition int32 `json:"partition"`
	// End is the high watermark here, and Known that of the source at Seen. Nil is unknown.
	End     *model.Offset `json:"end,omitempty"`
	Known   *model.Offset `json:"known,omitempty"`
	Seen    time.Time     `json:"seen,omitzero"`
	Behind  time.Duration `json:"behind"`
	Missed  int64         `json:"missed,omitempty"`
	Problem string        `json:"problem,omitempty"`

	Start *model.Offset `json:"start,omitempty"`
	// Now is the leader's clock, by which Seen is to be read.
	Now      time.Time     `json:"now,omitzero"`
	SourceID model.TopicID `json:"source_id,omitzero"`
	// IsUnchecked: the last records here have not been compared with the source since the last failure. IsStopped: they
	// have, and differ.
	IsUnchecked bool `json:"is_unchecked,omitempty"`
	IsStopped   bool `json:"is_stopped,omitempty"`
	// GroupsProblem is set at the first partition only.
	GroupsProblem string `json:"groups_problem,omitempty"`
	// SourceStart is the log start offset of the source at Seen.
	SourceStart model.Offset `json:"source_start,omitempty"`
	// SchemasProblem and HasSchemaClash are set at the first partition of each leader.
	SchemasProblem string `json:"schemas_problem,omitempty"`
	HasSchemaClash bool   `json:"has_schema_clash,omitempty"`
}

// states has how far the partitions led here are.
type states struct {
	mu  sync.Mutex // guards all
	all map[model.Partition]*state
}

// state is one of them, since this node leads it.
type state struct {
	report
	since time.Time // when this node began to follow
	// complete is the last moment of which the standby has everything that was due.
	complete time.Time
	// growth is why the topic lacks partitions of its source; nil: it has all.
	growth error
	// heldUpTo is the source's end while records wait for the delay.
	heldUpTo model.Offset
	// These are kept for the next follower of the topic.
	marks     []mark
	schemaIDs *schemaIDs
}

// note changes the state of a partition.
func (s *states) note(id model.Partition, change func(*state)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.all[id]
	if one == nil {
		one = &state{since: time.Now(), report: report{Partition: id.Index}}
		s.all[id] = one
	}
	change(one)
}

// keep forgets the partitions that are not led here any more.
func (s *states) keep(isLed func(model.Partition) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.all {
		if !isLed(id) {
			delete(s.all, id)
		}
	}
}

func (s *states) of(topic model.TopicID, now time.Time) (out []report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, one := range s.all {
		if id.Topic == topic {
			out = append(out, one.at(now))
		}
	}
	return out
}

// at is the state as it is told.
func (s *state) at(now time.Time) report {
	out := s.report
	out.Now, out.Behind = now, now.Sub(cmp.Or(s.complete, s.since))
	if s.growth != nil {
		out.Problem = cmp.Or(out.Problem, s.growth.Error())
	}
	return out
}

// freshFor is how long the high watermark of the last fetch stands for that of the source in the metrics.
const freshFor = 5 * time.Second

// measure gives the lags of each topic to the metrics.
func (s *states) measure(im *metadata.Image, m *telemetry.Metrics, now time.Time) {
	lags := map[string]telemetry.StandbyLag{}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, one := range s.all {
		t := im.Topics.Get(id.Topic)
		if t == nil {
			continue
		}
		told, lag := one.at(now), lags[t.Name.Kafka()]
		lag.Seconds = max(lag.Seconds, told.Behind.Seconds())
		isFresh := now.Sub(told.Seen) <= freshFor && !told.IsUnchecked && one.growth == nil
		if told.Known == nil || told.End == nil || !isFresh {
			lag.IsUnknown = true
		} else {
			lag.Records += max(0, float64(*told.Known-*told.End))
		}
		lags[t.Name.Kafka()] = lag
	}
	m.SetStandbyLag(lags)
}

var stateHere = statemachine.Question[*Standbys, model.TopicID, []report]{
	Name: "standby.state", Answer: (*Standbys).tell,
}

// tell takes the offsets from the logs, which refuse when this node may not lead any more.
func (s *Standbys) tell(ctx context.Context, id model.TopicID) ([]report, error) {
	out := s.states.of(id, time.Now())
	for i := range out {
		r := &out[i]
		own := s.ownOffsets(ctx, model.Partition{Topic: id, Index: r.Partition})
		if r.Start, r.End = &own.start, &own.end; own.err != nil {
			r.Start, r.End, r.Problem = nil, nil, own.err.Error()
		}
	}
	return out, nil
}

// offsets are the log start and the high watermark of a partition.
type offsets struct {
	start, end model.Offset
	err        error
}

func (s *Standbys) ownOffsets(ctx context.Context, id model.Partition) offsets {
	answers := s.cfg.Log.ListOffsets(ctx, []dataapi.OffsetQuery{
		{ID: id, Timestamp: dataapi.TimestampEarliest, LeaderEpoch: model.NoEpoch},
		{ID: id, Timestamp: dataapi.TimestampLatest, LeaderEpoch: model.NoEpoch},
	})
	return offsets{answers[0].Offset, answers[1].Offset, cmp.Or(answers[0].Err, answers[1].Err)}
}

// gatherTimeout bounds the wait for the leaders of a standby.
const gatherTimeout = 2 * time.Second

// gather asks the leader of each partition; what one does not tell stays unknown.
func (s *Standbys) gather(ctx context.Context, t *metadata.Topic) []report {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	out := make([]report, len(t.Partitions))
	var leaders []model.NodeID
	for i, p := range t.Partitions {
		out[i] = report{Partition: int32(i), Problem: "the partition's leader has not told how far it is"}
		if p.Leader == model.NoNode {
			out[i].Problem = "the partition has no leader"
		} else if !model.HasNode(leaders, p.Leader) {
			leaders = append(leaders, p.Leader)
		}
	}
	var asked sync.WaitGroup
	for _, leader := range leaders {
		asked.Go(func() {
			told, err := statemachine.Ask(ctx, s.cfg.Control, s.cfg.Peers, s, leader, stateHere, t.ID)
			if err != nil {
				return
			}
			for _, one := range told {
				if !one.Seen.IsZero() && !one.Now.IsZero() {
					one.Seen = time.Now().Add(one.Seen.Sub(one.Now))
				}
				if i := one.Partition; i >= 0 && int(i) < len(out) && t.Partitions[i].Leader == leader {
					out[i] = one
				}
			}
		})
	}
	asked.Wait()
	return out
}

// knownID is the id of the source: from the metadata, or else as a leader has seen it. Zero is unknown.
func knownID(t *metadata.Topic, reports []report) model.TopicID {
	id := t.Follows.ID
	for _, r := range reports {
		id = cmp.Or(id, r.SourceID)
	}
	return id
}
