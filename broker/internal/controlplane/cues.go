package controlplane

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// cues end the pause between two heartbeats.
type cues struct {
	tick, again <-chan time.Time
	controller  <-chan struct{} // is closed when there is a new one
	// newsFrom is the earliest time at which Config.ReportNews ends the pause.
	newsFrom time.Time
}

// awaitCue pauses after a heartbeat. It ends before the tick if the controller waits for what the next one would say,
// since a join needs several such answers in a row.
func (p *Plane) awaitCue(ctx context.Context, latest heartbeat, c cues) {
	var news <-chan time.Time
	for {
		changed := p.machine.changed.C()
		if hasAwaitedRevision(p.Image(), latest) {
			return
		}
		select {
		case <-changed:
			continue
		case <-p.cfg.ReportNews:
			if !hasPlannedMoves(p.Image()) {
				p.told.isAwaited = true
				news = time.After(time.Until(c.newsFrom))
			}
			continue
		case <-news:
		case <-c.tick:
		case <-c.again:
		case <-c.controller:
		case <-ctx.Done():
		}
		return
	}
}

// hasAwaitedRevision reports that an image has what a heartbeat lacked: the node's registration, which it needs to be
// unfenced, or the latest placement, which it needs to pass its gates.
func hasAwaitedRevision(im *metadata.Image, latest heartbeat) bool {
	awaited := model.Revision(latest.Epoch)
	if n := im.Nodes[latest.Node]; n != nil && n.State == metadata.NodeJoining {
		awaited = max(awaited, im.PlacementRevision)
	}
	return latest.Revision < awaited && awaited <= toldRevision(im, latest.Epoch)
}

// hasPlannedMoves reports an operation that is far from its end. Early reports would then only cost time.
func hasPlannedMoves(im *metadata.Image) bool {
	return slices.ContainsFunc(im.LiveOperations(), func(o *metadata.Operation) bool {
		return o.Moves.Count(metadata.MovePlanned) > 0
	})
}
