package dataplane

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/recordage"
)

// Fetched batches come with their age. Those that a follower has already may look younger than they are: its clock
// misses most of a long stop, a crash loses the time of the latest appends, and a leader of an earlier release tells no
// ages. So a follower asks each new leader once. Ages go from leaders to followers only, so that a follower with a
// wrong clock cannot make a leader delete anything.

// methodAges is the peer call for it.
const methodAges = "data.ages"

const (
	agesCallMax = 100 // partitions in one call
	// agesRetry is the pause after a call that failed, as it does with a leader of an earlier release.
	agesRetry = 15 * time.Second
)

// leaderQuestion is about one partition that the asked node leads.
type leaderQuestion struct {
	Partition   model.Partition   `json:"partition"`
	LeaderEpoch model.LeaderEpoch `json:"leader_epoch"`
}

// agesAnswer answers one question.
type agesAnswer struct {
	Leads bool           `json:"leads"`
	Ages  recordage.Ages `json:"ages,omitempty"`
}

// agesAsked says which leader has told the ages of which log. Only agesLoop uses it.
type agesAsked struct {
	log   *segment.Log
	epoch model.LeaderEpoch
}

func (p *Plane) answerAges(_ context.Context, _ peer.Identity, request json.RawMessage) (any, error) {
	var questions []leaderQuestion
	if err := json.Unmarshal(request, &questions); err != nil {
		return nil, err
	}
	answers := make([]agesAnswer, min(len(questions), agesCallMax))
	for i := range answers {
		if l := p.local(questions[i].Partition); l != nil {
			l.mu.Lock()
			if l.serving(questions[i].LeaderEpoch) == nil {
				answers[i] = agesAnswer{Leads: true, Ages: l.log.Ages()}
			}
			l.mu.Unlock()
		}
	}
	return answers, nil
}

// ageing is a follower that has to ask.
type ageing struct {
	local *local
	agesAsked
	// upTo is the end of what the log held before the question. All of it is in the answer, unless it is not the
	// leader's, and then it will be truncated.
	upTo model.Offset
}

// agesLoop saves the ages that copies have brought, and asks leaders for the others.
func (p *Plane) agesLoop() {
	failed := map[model.NodeID]time.Time{}
	tick := time.NewTicker(p.cfg.AgesInterval)
	defer tick.Stop()
	for {
		var locals []*local
		select {
		case <-p.ctx.Done():
			return
		case <-p.agesWanted.kick: // A node that is back may lead again within a moment.
			locals = p.agesWanted.take()
		case <-tick.C:
			locals = p.changed(&p.feeds.ages)
			p.saveCopiedAges(locals)
		}
		maps.DeleteFunc(failed, func(_ model.NodeID, at time.Time) bool { return time.Since(at) >= agesRetry })
		byLeader := p.ageingFollowers(locals)
		for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
			for some := range slices.Chunk(byLeader[leader], agesCallMax) {
				if _, hasFailed := failed[leader]; !hasFailed && p.askAges(leader, some) != nil {
					failed[leader] = time.Now()
				}
			}
		}
	}
}

func (p *Plane) saveCopiedAges(locals []*local) {
	for _, l := range locals {
		log, _ := l.committed()
		if log == nil || p.ctx.Err() != nil {
			continue
		}
		// A follower that merely lags saves nothing here. Three syncs for each of its logs would keep it behind.
		least := l.allowedAgeLoss()
		l.noteAgeError(log.SaveCopiedAge(least))
		if log.HasUnsavedCopiedAge(least) {
			p.feeds.ages.keep(l)
		}
	}
}

// ageingFollowers picks the replicas that have to ask. They stay in the feed until they have an answer.
func (p *Plane) ageingFollowers(locals []*local) map[model.NodeID][]ageing {
	byLeader := map[model.NodeID][]ageing{}
	for _, l := range locals {
		if l.leads.Load() {
			continue
		}
		if !l.mu.TryLock() {
			p.feeds.ages.keep(l)
			continue
		}
		if !l.dropped && l.offline == nil && l.replica.Role() == replica.RoleFollower {
			switch asked := (agesAsked{l.log, l.replica.LeaderEpoch()}); {
			case asked == l.agesAsked:
			case l.log.LogStart() == l.log.LogEnd():
				l.agesAsked = asked
			default:
				p.feeds.ages.keep(l)
				byLeader[l.replica.Leader()] = append(byLeader[l.replica.Leader()], ageing{l, asked, l.log.LogEnd()})
			}
		}
		l.mu.Unlock()
	}
	return byLeader
}

func (p *Plane) askAges(leader model.NodeID, list []ageing) error {
	questions := xslices.Map(list, func(a ageing) leaderQuestion { return leaderQuestion{a.local.id, a.epoch} })
	var answers []agesAnswer
	if err := p.call(p.ctx, leader, methodAges, questions, &answers); err != nil {
		return err
	}
	for i, a := range list[:min(len(list), len(answers))] {
		if !answers[i].Leads {
			continue
		}
		l := a.local
		l.agesAsked = a.agesAsked
		l.own()
		var err error
		// Under another leader, other records may have taken these offsets since the question.
		if !l.dropped && l.offline == nil && l.log == a.log && l.replica.LeaderEpoch() == a.epoch {
			err = l.change(func() error { return a.log.Backdate(answers[i].Ages, a.upTo) })
		}
		l.mu.Unlock()
		l.noteAgeError(err)
	}
	return nil
}
