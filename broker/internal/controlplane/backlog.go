package controlplane

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// backlogMax is far more than a burst of changes adds between two of raft's looks for a snapshot.
const backlogMax = 16 * quorum.BacklogUsual

// backlogFindings reports a metadata log that snapshots no longer keep short.
func (p *Plane) backlogFindings() refusal.Findings {
	q := p.quorum.Load()
	if q == nil {
		return nil
	}
	entries, isKnown := q.Backlog()
	if !isKnown {
		return nil
	}
	self, _ := p.Self()
	return judgeBacklog(self, entries)
}

func judgeBacklog(self model.NodeID, entries uint64) (found refusal.Findings) {
	if entries > backlogMax {
		found.Advise(refusal.SeverityWarning, "METADATA_LOG_GROWS", refusal.OfNode(self),
			fmt.Sprintf("the metadata log of broker %d has %d entries since its last snapshot, where %d are usual",
				self, entries, quorum.BacklogUsual),
			advice.Say("its log says why snapshots fail"),
			advice.Do(advice.FreeDisk, "if its disk is full, free space on it").If("its disk is full"))
	}
	return found
}
