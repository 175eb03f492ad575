package controlplane

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The controller's own links say nothing about those between a leader and its followers. So it asks the followers to
// connect to the nodes that lead, or could lead, a blocked partition. Package operation decides by their answers.

const (
	// linkProbeEvery is the least time between two probes of a link.
	linkProbeEvery = time.Second
	// linkProbeTimeout bounds the question to a node. The node needs several round trips of the link that it probes,
	// which may be much slower than its link to the controller.
	linkProbeTimeout = 20 * time.Second
	// linkFailuresMax is the number of failed probes in a row after which a link counts as cut.
	linkFailuresMax = 3
)

// unblock replaces the leaders that keep their partitions from committing, and starts the probes that are due.
func (term *controllerTerm) unblock(ctx context.Context, u *upkeep) {
	im, disks := term.plane.Image(), term.disks()
	u.followLinks(u.probes.links())
	blocked := u.blockedPartitions(im, disks)
	wanted := u.index.LinksToProbe(blocked, u.preferredElections(im, disks))
	for _, question := range u.probes.due(im, wanted, time.Now()) {
		term.wait.Go(func() {
			nodes := reachableNodes{Nodes: question.to, OrCopying: true}
			reached, err := term.askReachable(ctx, question.from, nodes, linkProbeTimeout)
			u.probes.note(question, reached, err == nil)
		})
	}

	elections := u.index.Successions(u.standstills.Lasting(im, blocked, time.Now()), disks)
	if len(elections) == 0 {
		return
	}
	elections = elections[:min(len(elections), metadata.PropagateMax)] // The next round takes the next.
	term.plane.log.Warn("leadership is handed away from stalled logs and from nodes that their followers do not reach",
		"partitions", len(elections))
	term.proposeAll(ctx, []metadata.Command{&metadata.ElectLeaders{Elections: elections}})
}

// followerLogEnd is operation.Standstills.LogEnd.
func (term *controllerTerm) followerLogEnd(p *metadata.Partition, follower model.NodeID) model.Offset {
	term.mu.Lock()
	defer term.mu.Unlock()
	return term.followerProgress(p, follower).LogEnd
}

// linkProbes has the results of the latest probes. The zero value has none.
type linkProbes struct {
	mu sync.Mutex // guards the fields below
	// failures counts, for each link with a result, the probes that have failed since the latest that worked.
	failures map[operation.Link]int
	// isAsked has the nodes whose answer is awaited. Each has one question at a time.
	isAsked map[model.NodeID]bool
	askedAt time.Time
}

// linkQuestion asks one node which of some nodes it can connect to.
type linkQuestion struct {
	from model.NodeID
	to   []model.NodeID
}

// due returns the questions to ask now. The caller passes each to note. A link that fails is probed until it works,
// also if it is no longer wanted, so that the node behind it does not get its partitions back.
func (p *linkProbes) due(im *metadata.Image, wanted map[operation.Link]bool, now time.Time) []linkQuestion {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.askedAt) < linkProbeEvery {
		return nil
	}
	p.askedAt = now
	if p.failures == nil {
		p.failures = map[operation.Link]int{}
		p.isAsked = map[model.NodeID]bool{}
	}
	maps.DeleteFunc(p.failures, func(link operation.Link, failures int) bool {
		isLive := im.Unfenced(link.From) && im.Unfenced(link.To)
		return !isLive || failures == 0 && !wanted[link]
	})

	links := slices.AppendSeq(slices.Collect(maps.Keys(wanted)), maps.Keys(p.failures))
	slices.SortFunc(links, func(a, b operation.Link) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	var questions []linkQuestion
	for _, run := range xslices.Runs(slices.Compact(links), func(l operation.Link) model.NodeID { return l.From }) {
		if from := run[0].From; !p.isAsked[from] {
			p.isAsked[from] = true
			to := xslices.Map(run, func(l operation.Link) model.NodeID { return l.To })
			questions = append(questions, linkQuestion{from: from, to: to})
		}
	}
	return questions
}

// note takes the outcome of a question. Without an answer no link has failed, and none is known to work any more.
func (p *linkProbes) note(q linkQuestion, reached []model.NodeID, isAnswered bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.isAsked, q.from)
	for _, to := range q.to {
		link := operation.Link{From: q.from, To: to}
		switch {
		case isAnswered && slices.Contains(reached, to):
			p.failures[link] = 0
		case isAnswered:
			p.failures[link]++
		case p.failures[link] == 0:
			delete(p.failures, link)
		}
	}
}

// links returns the links whose state is known.
func (p *linkProbes) links() operation.Links {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := operation.Links{}
	for link, failures := range p.failures {
		switch {
		case failures == 0:
			known[link] = operation.LinkWorks
		case failures >= linkFailuresMax:
			known[link] = operation.LinkIsCut
		}
	}
	return known
}
