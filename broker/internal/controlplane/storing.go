package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// A member's heartbeats show neither that the controller reaches it, nor that its disk works. So it counts for the
// quorum only while it stores entries. An idle log shows no hung disk, so a change and its dry run write one first.

// judgeStoring completes the view of a member that sends heartbeats.
func (term *controllerTerm) judgeStoring(m *membership.MemberView, isStoring bool) {
	term.mu.Lock()
	defer term.mu.Unlock()
	c, lease := term.contact(m.Node), term.plane.timing.Lease
	if n := term.plane.Image().Nodes[m.Node]; n != nil {
		lease += term.slack(n)
	}
	switch {
	case time.Since(c.missedEntry) < lease:
		m.IsStalled = true
	case isStoring:
	case time.Since(c.since) < lease: // Its first heartbeat may come before its first answer to raft.
		m.Known = false
	default:
		m.IsStalled = true
	}
}

// probeStoring has the members that a change relies on store a fresh entry. The next view shows those that did not.
func (term *controllerTerm) probeStoring(ctx context.Context, q membership.Question) error {
	term.awaitLiveness(ctx)
	v, err := term.view()
	if err != nil {
		return err
	}
	nodes := v.ReliedOn(q)
	results := make([]error, len(nodes))
	var probes sync.WaitGroup
	for i, node := range nodes {
		probes.Go(func() { results[i] = term.confirmMajority(ctx, []model.NodeID{node}) })
	}
	probes.Wait()
	term.mu.Lock()
	defer term.mu.Unlock()
	for i, err := range results {
		if refusal.Is(err, refusal.QuorumAtRisk) {
			term.contact(nodes[i]).missedEntry = time.Now()
		} else if err != nil {
			return err
		}
	}
	return nil
}

// confirmMajority refuses unless a majority of the given members stores a fresh entry.
func (term *controllerTerm) confirmMajority(ctx context.Context, voters []model.NodeID) error {
	switch err := term.quorum.ConfirmMajority(ctx, voters); {
	case !errors.Is(err, quorum.ErrQuorumAtRisk):
		return term.changeError(err)
	case ctx.Err() != nil:
		return refusal.New(refusal.NodeNotReady, "quorum", "the time was over before the voters had stored an entry",
			"repeat the request with a longer timeout")
	default:
		return refusal.New(refusal.QuorumAtRisk, "quorum", err.Error(),
			"check their disks, and that the controller reaches their --raft-addr; or promote another node first")
	}
}

// votersBeside lists the voters other than a node.
func votersBeside(m quorum.Members, node model.NodeID) (voters []model.NodeID) {
	for _, one := range m.All {
		if one.Voter && one.Node != node {
			voters = append(voters, one.Node)
		}
	}
	return voters
}

// Findings are what health has to know of the metadata log. Only the controller knows of other voters.
func (p *Plane) Findings() refusal.Findings {
	return slices.Concat(p.backlogFindings(), stalledVoters(p.Standing()))
}

// stalledVoters leaves out those that are fenced, which health knows from the metadata.
func stalledVoters(e membership.Evidence) (found refusal.Findings) {
	for _, m := range e.Quorum.Voters {
		if m.IsStalled && e.Image.Unfenced(m.Node) {
			found.Advise(refusal.SeverityWarning, "VOTER_NOT_STORING", refusal.OfNode(m.Node),
				fmt.Sprintf("broker %d runs but stores no metadata entries, so it does not help to commit", m.Node),
				advice.Say("check its disk, and that the controller reaches its --raft-addr"))
		}
	}
	return found
}
