package metadata

import (
	"bytes"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&DeleteTopic{}, "delete_topic")
	registerRecord(&TopicDeleted{}, "topic_deleted")
	registerRecord(&TopicCleared{}, "topic_cleared")
}

// DeleteTopic removes a topic, its partitions and its part of running moves.
// PlacementRevision, when not zero, must be current.
type DeleteTopic struct {
	Name              model.TopicName `json:"name,omitzero"`
	ID                model.TopicID   `json:"id,omitzero"` // instead of Name
	PlacementRevision model.Revision  `json:"placement_revision,omitempty"`
}

func (c *DeleteTopic) decide(im *Image, env Env) (Decision, error) {
	t, err := im.named(c.ID, c.Name)
	if err != nil {
		return Decision{}, err
	}
	if t.Name.IsInternal() {
		return Decision{}, refusal.New(refusal.TopicProtected, t.Name, "this topic holds the consumer groups and what they have read", "delete single groups instead")
	}
	if err := im.CheckPlacement(c.PlacementRevision); err != nil {
		return Decision{}, err
	}
	d := Decision{Records: []Record{&TopicDeleted{ID: t.ID, Nodes: holders(t)}}}
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.OfTopic(t.ID) {
			if !m.State.Done() {
				d.Records = append(d.Records, &MoveChanged{Operation: o.ID, Partition: m.Partition,
					State: MoveCancelled, Reason: string(refusal.TopicNotFound), UpdatedAt: env.Now})
			}
		}
	}
	return d, nil
}

// holders lists the nodes that have a copy of any partition.
func holders(t *Topic) []model.NodeID {
	var out []model.NodeID
	for _, p := range t.Partitions {
		for _, id := range slices.Concat(p.Replicas, p.Retiring) {
			if !model.HasNode(out, id) {
				out = append(out, id)
			}
		}
	}
	return model.SortNodes(out)
}

// DeletedOn lists the deleted topics of which a node may still hold data, by id.
func (im *Image) DeletedOn(node model.NodeID) []model.TopicID {
	var out []model.TopicID
	for id, nodes := range im.Deleted.All() {
		if model.HasNode(nodes, node) {
			out = append(out, id)
		}
	}
	slices.SortFunc(out, compareTopics)
	return out
}

func compareTopics(a, b model.TopicID) int { return bytes.Compare(a[:], b[:]) }

// cleared are the records that take a node off deleted topics.
func (im *Image) cleared(node model.NodeID, topics []model.TopicID) []Record {
	var out []Record
	for _, id := range topics {
		if nodes := im.Deleted.Get(id); model.HasNode(nodes, node) {
			out = append(out, &TopicCleared{ID: id, Nodes: model.WithoutNode(nodes, node)})
		}
	}
	return out
}

// TopicDeleted removes a topic. Only after this fact may its data be deleted. Nodes
// are those that hold a copy of a partition.
type TopicDeleted struct {
	ID    model.TopicID  `json:"id"`
	Nodes []model.NodeID `json:"nodes,omitempty"`
}

func (r *TopicDeleted) apply(d *draft) {
	im := d.image
	if t := im.Topics.Get(r.ID); t != nil {
		im.Topics = im.Topics.Without(r.ID)
		im.unindex(t)
		d.count(t.Partitions, -1)
		d.placementChanged()
	}
	d.deletedOn(r.ID, r.Nodes)
	d.followTiering(r.ID)
}

// TopicCleared is the nodes that are left to delete their data of a deleted topic.
type TopicCleared struct {
	ID    model.TopicID  `json:"id"`
	Nodes []model.NodeID `json:"nodes,omitempty"`
}

func (r *TopicCleared) apply(d *draft) { d.deletedOn(r.ID, r.Nodes) }
