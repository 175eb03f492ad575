package dataplane

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A replica that has lost its producer snapshots has every record, but as the leader it would write a retry twice
// (decision 70). It is reported as cut, so that any intact member is elected before it. It does not fetch until its
// leader has given it the state, so it cannot count as caught up before that. If it is elected after all, no member has
// the state, and it goes on without.

// methodProducers is the peer call for the state.
const methodProducers = "data.producers"

// producersAnswerMax is the most state that fits a call, whose JSON makes it a third longer.
const producersAnswerMax = peer.ControlSizeMax / 2

// producersQuestion asks a leader what the batches before an offset say of producers.
type producersQuestion struct {
	leaderQuestion
	Before model.Offset `json:"before"`
}

type producersAnswer struct {
	Leads      bool          `json:"leads"`
	IsTooLarge bool          `json:"is_too_large,omitempty"`
	State      []byte        `json:"state,omitempty"`
	Idle       time.Duration `json:"idle,omitempty"`
}

var errProducersTooLarge = errors.New("the producer snapshots are lost, and the leader's state is too large for a call")

func (p *Plane) answerProducers(_ context.Context, _ peer.Identity, request json.RawMessage) (any, error) {
	var q producersQuestion
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	l := p.local(q.Partition)
	if l == nil {
		return producersAnswer{}, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changing != nil || l.serving(q.LeaderEpoch) != nil {
		return producersAnswer{}, nil
	}
	state := l.log.ProducersBefore(q.Before)
	if len(state) > producersAnswerMax {
		return producersAnswer{Leads: true, IsTooLarge: true}, nil
	}
	return producersAnswer{Leads: true, State: state, Idle: l.log.ProducersIdle(q.Before)}, nil
}

// awaitsProducers reports that a replica must take no role yet, since its leader has to give it the producer state. The
// caller holds the lock by own.
func (l *local) awaitsProducers(state *metadata.Partition, self model.NodeID) (bool, error) {
	if !l.log.LacksProducers() {
		return false, nil
	}
	if state.Leader != self {
		sleep.Wake(l.plane.producersWanted)
		return true, nil
	}
	l.plane.log(telemetry.ProducerStateLost{Partition: l.id, LogStart: l.log.LogStart()})
	return false, l.change(l.log.DoWithoutProducers)
}

// restoreStartSnapshot writes the producer state down again if its snapshot was lost while the log is open. The next
// crash would otherwise lose it, perhaps on all replicas at once.
func (l *local) restoreStartSnapshot() {
	log, _ := l.committed()
	if log == nil || l.plane.disk.full.Load() || !log.MissesStartSnapshot() {
		return
	}
	var err error
	l.own()
	if !l.dropped && l.offline == nil && l.log == log {
		err = l.change(log.RestoreStartSnapshot)
	}
	l.mu.Unlock()
	_ = l.appendError(err) // A fault has taken the replica offline, and nobody waits for an answer.
}

// lostProducersLoop asks leaders for the state, for as long as any replica lacks it.
func (p *Plane) lostProducersLoop() {
	var retry <-chan time.Time
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-p.producersWanted:
		case <-retry:
		}
		retry = nil
		silent := map[model.NodeID]bool{} // A leader that is away costs one timeout in a round.
		for _, l := range p.active() {
			log, _ := l.committed()
			state := p.control.Image().Partition(l.id)
			if log == nil || state == nil || !log.LacksProducers() {
				continue
			}
			if !silent[state.Leader] {
				silent[state.Leader] = p.askProducers(l, log, state) != nil
			}
			if retry == nil {
				retry = time.After(repairRetry)
			}
		}
	}
}

// askProducers gives a log the state of its leader, and lets its replica follow. The error is that of the call.
func (p *Plane) askProducers(l *local, log *segment.Log, state *metadata.Partition) error {
	if self, _ := p.control.Self(); state.Leader == self {
		return nil // Reconcile sees to it.
	}
	q := producersQuestion{leaderQuestion{l.id, state.LeaderEpoch}, log.LogStart()}
	var answer producersAnswer
	if err := p.call(p.ctx, state.Leader, methodProducers, q, &answer); err != nil || !answer.Leads {
		return err
	}
	l.own()
	// Meanwhile the replica may have been elected, or its log opened again or shortened.
	isWanted := !l.dropped && l.offline == nil && l.log == log && log.LacksProducers() && log.LogStart() == q.Before
	var err error
	switch {
	case !isWanted:
	case answer.IsTooLarge:
		// As damage it has the log copied anew, and a fetch has room for the state.
		err = &segment.CorruptError{Segment: "*.producers", Offset: q.Before, Err: errProducersTooLarge}
	default:
		err = l.change(func() error { return log.TakeProducers(answer.State, answer.Idle) })
	}
	l.mu.Unlock()
	if isWanted && l.appendError(err) == nil {
		p.log(telemetry.ProducerStateRestored{Partition: l.id, Leader: state.Leader})
		p.reconciler.revisit(l)
	}
	return nil
}
