package controlplane

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// The controller probes the addresses that a node advertises to clients, once for each start of the node. It goes on
// only while a probe fails. A node that clients cannot reach is marked in the metadata, where every election sees it.

const (
	listenerTimeout = time.Second
	// listenerFailures is how many probes in a row must fail before a node is marked.
	listenerFailures = 3
	// The pause after a failed probe doubles between these bounds. A marked node has the lower maximum, since somebody
	// waits for its leaders.
	listenerPauseMin, listenerPauseMarked, listenerPauseMax = 100 * time.Millisecond, 5 * time.Second, time.Minute
	// listenerWait bounds how long an activation waits for the verdict.
	listenerWait = (listenerFailures + 1) * listenerTimeout
)

// listenerProbe is the latest probe of one process of a node.
type listenerProbe struct {
	epoch    model.NodeEpoch
	reached  map[string]bool // by listener
	failures int             // in a row
	at       time.Time
}

func (p listenerProbe) isDue(n *metadata.Node) bool {
	pause := min(listenerPauseMin<<min(p.failures, 10), listenerPauseMax)
	if n.IsUnreachable {
		pause = min(pause, listenerPauseMarked)
	}
	return p.epoch != n.Epoch || p.failures > 0 && time.Since(p.at) >= pause
}

func (term *controllerTerm) probesListeners() bool { return term.plane.cfg.ProbeListeners != nil }

// watchListeners keeps Node.IsUnreachable up to date during the term.
func (term *controllerTerm) watchListeners(ctx context.Context) {
	latest := map[model.NodeID]listenerProbe{}
	for ctx.Err() == nil {
		changed := term.plane.machine.changed.C()
		var again <-chan time.Time
		im := term.plane.Image()
		if term.probesListeners() && (len(im.Nodes) > 1 || im.IsUnreachable(term.self)) {
			term.probeListeners(ctx, im, latest)
			if pause := term.judgeListeners(ctx, latest); pause > 0 {
				again = time.After(pause)
			}
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
		}
	}
}

// probeListeners makes the probes that are due, side by side.
func (term *controllerTerm) probeListeners(
	ctx context.Context, im *metadata.Image, latest map[model.NodeID]listenerProbe,
) {
	maps.DeleteFunc(latest, func(id model.NodeID, p listenerProbe) bool {
		return im.Nodes[id] == nil || im.Nodes[id].Epoch != p.epoch
	})
	due := slices.DeleteFunc(im.SortedNodes(), func(n *metadata.Node) bool { return n.Fenced || !latest[n.ID].isDue(n) })
	if len(due) == 0 {
		return
	}
	// A verdict compares a node with the others, so their probes must be of the same moment.
	if slices.ContainsFunc(due, func(n *metadata.Node) bool { return latest[n.ID].failures == listenerFailures-1 }) {
		due = slices.DeleteFunc(im.SortedNodes(), func(n *metadata.Node) bool { return n.Fenced })
	}
	ctx, cancel := context.WithTimeout(ctx, listenerTimeout+commitTrips*term.plane.quorumRoundTrip())
	defer cancel()
	reached := make([]map[string]bool, len(due))
	var probes sync.WaitGroup
	for i, n := range due {
		probes.Go(func() { reached[i] = term.plane.cfg.ProbeListeners(ctx, im.Cluster, n) })
	}
	probes.Wait()
	for i, n := range due {
		p := listenerProbe{epoch: n.Epoch, reached: reached[i], at: time.Now()}
		if slices.Contains(slices.Collect(maps.Values(p.reached)), false) {
			p.failures = latest[n.ID].failures + 1
		}
		latest[n.ID] = p
	}
}

// judgeListeners records the verdicts. It returns the time until the next look, or 0 if all nodes were reached.
func (term *controllerTerm) judgeListeners(ctx context.Context, latest map[model.NodeID]listenerProbe) time.Duration {
	probes := membership.Probes{}
	for id, p := range latest {
		probes[id] = p.reached
	}
	var pause time.Duration
	im := term.plane.Image()
	for _, n := range im.SortedNodes() {
		p := latest[n.ID]
		switch {
		case n.Fenced || p.epoch != n.Epoch:
		case !term.recordVerdict(ctx, im, n, probes, p.failures):
			pause = listenerPauseMin
		case p.failures > 0 && pause == 0:
			pause = time.Second
		}
	}
	return pause
}

// recordVerdict reports whether the verdict on a node is final for now, and in the metadata.
func (term *controllerTerm) recordVerdict(
	ctx context.Context, im *metadata.Image, n *metadata.Node, probes membership.Probes, failures int,
) bool {
	term.mu.Lock()
	c := term.contact(n.ID)
	inUse := c.report.ListenersInUse
	term.mu.Unlock()
	verdict := membership.JudgeListeners(im, term.self, n.ID, probes, inUse)
	isUnreachable := verdict == membership.Failed
	if isUnreachable && failures < listenerFailures {
		return false
	}
	if verdict != membership.Unknown && isUnreachable != n.IsUnreachable {
		if term.submit(ctx, &metadata.SetUnreachable{ID: n.ID, Epoch: n.Epoch, IsUnreachable: isUnreachable}).err != nil {
			return false
		}
		if isUnreachable {
			term.plane.log.Warn("node was not reached at its advertised address, and gets no leaders", "node", n.ID)
		} else {
			term.plane.log.Info("node gets leaders again", "node", n.ID)
		}
	}
	term.mu.Lock()
	c.listenersJudged = n.Epoch
	term.mu.Unlock()
	if n.State == metadata.NodeJoining {
		term.joining.Fire()
	}
	return true
}

// awaitListeners waits for the verdict on a node that is about to become active, so that it gets no leader before.
func (term *controllerTerm) awaitListeners(ctx context.Context, n *metadata.Node) {
	isJudged := func() bool {
		term.mu.Lock()
		defer term.mu.Unlock()
		return term.contact(n.ID).listenersJudged >= n.Epoch
	}
	if term.probesListeners() {
		term.pollFor(ctx, listenerWait, isJudged)
	}
}

// pollFor waits until a condition holds, but no longer than the bound or the term.
func (term *controllerTerm) pollFor(ctx context.Context, bound time.Duration, holds func() bool) {
	for began := time.Now(); ; {
		news := term.joining.C()
		if holds() || time.Since(began) >= bound || term.plane.term.Load() != term || !term.awaitLook(ctx, news) {
			return
		}
	}
}

// awaitLook pauses between two looks, but only until there is news. It is false once ctx has ended.
func (term *controllerTerm) awaitLook(ctx context.Context, news <-chan struct{}) bool {
	select {
	case <-news:
	case <-time.After(term.plane.timing.Heartbeat / lookEvery):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
