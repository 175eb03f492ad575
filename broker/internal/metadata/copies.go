package metadata

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&ReplicaRetired{}, "replica_retired", Repeatable)
	registerCommand(&ReportCopies{}, "report_copies", Repeatable)
	registerResult(&ReportResult{}, "report")
}

// ReplicaRetired is a node's word that it gave up its copies: of partitions after a
// switch, and of topics that were deleted.
type ReplicaRetired struct {
	Node       model.NodeID      `json:"node"`
	Epoch      model.NodeEpoch   `json:"epoch"`
	Partitions []model.Partition `json:"partitions"`
	Topics     []model.TopicID   `json:"topics,omitempty"`
}

func (c *ReplicaRetired) decide(im *Image, _ Env) (Decision, error) {
	if err := im.checkEpoch(c.Node, c.Epoch); err != nil {
		return Decision{}, err
	}
	var d Decision
	done := map[model.Partition]bool{}
	for _, id := range c.Partitions {
		p := im.Partition(id)
		if p == nil || done[id] || !model.HasNode(p.Retiring, c.Node) || model.HasNode(p.Replicas, c.Node) {
			continue
		}
		np := p.clone()
		np.Retiring = model.WithoutNode(p.Retiring, c.Node)
		d.Records = append(d.Records, &PartitionChanged{Partition: np})
		done[id] = true
	}
	d.Records = append(d.Records, im.cleared(c.Node, c.Topics)...)
	return d, nil
}

// CopyReport is the state of one copy and how far its log reaches.
type CopyReport struct {
	Partition model.Partition   `json:"partition"`
	State     CopyState         `json:"state,omitempty"`
	Epoch     model.LeaderEpoch `json:"epoch"` // of the last record
	End       model.Offset      `json:"end"`   // log end offset
}

// ReportResult has one partition epoch per copy, in order: from it on, the
// metadata takes the report into account.
type ReportResult struct {
	Decided []model.PartitionEpoch `json:"decided"`
}

// ReportCopies is a node's word on copies that may not lead like the others, or may do
// so again. A node sends it for each copy that is not whole, before the copy leads or
// follows. The controller elects others then, and the copy comes back by catching up.
// Result: ReportResult.
type ReportCopies struct {
	Node   model.NodeID    `json:"node"`
	Epoch  model.NodeEpoch `json:"epoch"`
	Copies []CopyReport    `json:"copies"`
	// IsRestored says that the node's data directory is an older copy. Where no other node leads, the metadata may be
	// as old, and so may the heads of tiered partitions.
	IsRestored bool `json:"is_restored,omitempty"`
}

func (c *ReportCopies) decide(im *Image, env Env) (Decision, error) {
	if err := im.checkEpoch(c.Node, c.Epoch); err != nil {
		return Decision{}, err
	}
	var d Decision
	result := &ReportResult{Decided: make([]model.PartitionEpoch, len(c.Copies))}
	done := map[model.Partition]*Partition{}
	mayBeOld := false // whether the metadata may be from a snapshot too
	for i, report := range c.Copies {
		p := done[report.Partition]
		if p == nil {
			p = im.Partition(report.Partition)
		}
		if p == nil {
			continue
		}
		if np := im.afterReport(p, c.Node, report); np != nil && done[p.ID] == nil {
			if c.IsRestored && report.State == CopyCut {
				im.noteRestoredTransactions(np)
			}
			d.Records = append(d.Records, &PartitionChanged{Partition: np})
			isUnled := p.Leader == model.NoNode || p.Leader == c.Node
			mayBeOld = mayBeOld || c.IsRestored && isUnled
			if c.IsRestored && isUnled && report.State.Suspect() && im.storedTopic(p.ID.Topic) != nil {
				d.Records = append(d.Records, &HeadChanged{Partition: p.ID, Head: im.doubted(p.ID)})
			}
			p = np
		}
		done[p.ID] = p
		result.Decided[i] = p.PartitionEpoch
	}
	if mayBeOld {
		d.Records = append(d.Records, &ProducersAllocated{Next: im.unusedProducer(env.Now)})
	}
	d.Result = result
	return d, nil
}

// noteRestoredTransactions records a loss in a changed partition of the transaction log, once a restore has left it
// without a whole member. Other logs may be from a later moment, and know producer epochs that this one has forgotten.
// The new leader epoch makes the coordinator load the log again, and retire its producer ids.
func (im *Image) noteRestoredTransactions(p *Partition) {
	isTransactionLog := im.Topics.Get(p.ID.Topic).Name == model.TransactionsTopic
	if isTransactionLog && !slices.ContainsFunc(p.Replicas, p.Whole) {
		p.LeaderEpoch++
		p.LossEpoch = p.LeaderEpoch
	}
}

// afterReport is the partition once a node told the state of its copy, or nil when
// nothing changes.
func (im *Image) afterReport(p *Partition, id model.NodeID, report CopyReport) *Partition {
	now := Impairment{Node: id, State: report.State, Epoch: report.Epoch, End: report.End}
	known := p.Impairment(id)
	if known == nil && (now.State == CopyWhole || !p.remembers(now)) || known != nil && *known == now {
		return nil
	}
	if p.Disregards(id, now.State) {
		return nil
	}
	c := p.clone()
	c.setImpairment(now)
	leader := c.Impairment(c.Leader)
	if c.Leader == model.NoNode || c.Leader == id && leader != nil || c.HasStalledLeader() {
		im.lead(c)
	}
	// The leader still knows how far this follower had fetched, and by that would take an emptied log back into the ISR.
	// A new epoch makes it forget, and fences the fetches that are on their way.
	isNews := known == nil || known.State != now.State
	mayHaveLost := now.State == CopyBroken || now.State.Suspect()
	hasSameLeader := c.LeaderEpoch == p.LeaderEpoch && c.Leader != model.NoNode && c.Leader != id
	if isNews && mayHaveLost && hasSameLeader {
		c.LeaderEpoch++
	}
	return im.tidy(c)
}

// checkEpoch refuses a report of a node that is not a member, or that has registered again since.
func (im *Image) checkEpoch(id model.NodeID, epoch model.NodeEpoch) error {
	n := im.Nodes[id]
	if n == nil {
		return nodeNotFound(id)
	}
	if n.Epoch != epoch {
		return refusal.New(refusal.StaleNodeEpoch, id.String(),
			fmt.Sprintf("node %d is at epoch %d, got %d", id, n.Epoch, epoch), "register again")
	}
	return nil
}
