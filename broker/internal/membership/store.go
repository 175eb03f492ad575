package membership

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// StoreCheck says whether the remote store has every object that the manifests of a node's partitions list. A partition
// is either checked or unknown, and a checked partition is either complete or damaged.
type StoreCheck struct {
	Partitions, Checked, Damaged int
	Bytes                        int64 // of the checked ones
	// Sample names the first damaged partitions, and Fault says what the first one lacks.
	Sample []string
	Fault  string
	// Unchecked says why Checked is less than Partitions.
	Unchecked string
}

// StoredPartitions are the partitions with records in the remote store that a node holds, or has given up in an
// operation that the metadata still has. The node's disk may have the last copy of what the store lacks.
func StoredPartitions(im *metadata.Image, node model.NodeID) []model.Partition {
	if !im.Tier.IsUsed() {
		return nil
	}
	left := map[model.Partition]bool{}
	for _, o := range im.Operations {
		for m := range o.Moves.All() {
			if model.HasNode(m.From, node) && !model.HasNode(m.To, node) {
				left[m.Partition] = true
			}
		}
	}
	var out []model.Partition
	for _, p := range im.SortedPartitions() {
		if h := im.Head(p.ID); h != nil && !h.IsEmpty() && (left[p.ID] || model.HasNode(p.Replicas, node)) {
			out = append(out, p.ID)
		}
	}
	return out
}

// Damage says what the store lacks, in a sentence.
func (c *StoreCheck) Damage() string {
	return fmt.Sprintf("the remote store lacks records of %s (%s: %s)",
		plural.Count(c.Damaged, "partition"), c.Sample[0], c.Fault)
}

// Blockers keep a node from giving up its replicas while the store is damaged. This is the only check in which an
// unknown result blocks nothing: scaling must go on while the store is unreachable, and every upload was confirmed
// before it counted.
func (c *StoreCheck) Blockers(node model.NodeID) refusal.Findings {
	var out refusal.Findings
	if c == nil || c.Damaged == 0 {
		return out
	}
	f := out.Add(refusal.SeverityError, refusal.StoreDamaged, refusal.OfNode(node),
		fmt.Sprintf("%s, and node %d may have the last copy", c.Damage(), node),
		"`verify --topic NAME` names the objects: put them back, or give the records up with `topics delete-records`")
	f.Count, f.Sample = c.Damaged, c.Sample
	return out
}

// store adds the blockers from the store checks of nodes that are to give up their replicas.
func (l *list) store(e Evidence, nodes ...model.NodeID) {
	for _, node := range nodes {
		l.findings = append(l.findings, e.Stores[node].Blockers(node)...)
	}
}
