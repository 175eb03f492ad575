package metadata

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Empty is the image before the cluster is formed.
func Empty() *Image {
	return &Image{
		NextNode: 1, NextProducer: 1, NextOperation: 1,
		Nodes:        map[model.NodeID]*Node{},
		Tombstones:   map[model.NodeID]*Tombstone{},
		Namespaces:   map[string]*Namespace{},
		Topics:       map[model.TopicID]*Topic{},
		Operations:   map[model.OperationID]*Operation{},
		Deleted:      map[model.TopicID][]model.NodeID{},
		Groups:       map[string]map[string]string{},
		JoinTokens:   map[string]*JoinToken{},
		Access:       access.New(),
		topicByKafka: map[string]model.TopicID{},
		topicByLooks: map[string]model.TopicID{},
		loads:        map[model.NodeID]Load{},
	}
}

// Apply returns the image after the batch. A batch decided on another revision
// changes nothing, and Apply reports false. The receiver stays as it was.
func (im *Image) Apply(b Batch) (*Image, bool) {
	d := NewDraft(im)
	applied := d.Apply(b)
	return d.Image(), applied
}

// Draft applies many batches to one image at the cost of little more than one: each
// map and each topic is copied at its first change only.
type Draft struct{ draft }

// NewDraft starts from an image, which stays as it is.
func NewDraft(im *Image) *Draft { return &Draft{*newDraft(im)} }

// Apply is Image.Apply.
func (d *Draft) Apply(b Batch) bool {
	if b.Base != d.image.Revision {
		return false
	}
	if d.image == d.base {
		d.draft = *newDraft(d.base).own()
	}
	d.image.Revision++
	for _, r := range b.Records {
		d.apply(r)
	}
	return true
}

// Image is the result so far. It changes with the next Apply, so it may be published
// only when there is none. Without a batch that applied it is the first image itself.
func (d *Draft) Image() *Image { return d.image }

// draft is an image under construction. Each map is copied at its first change;
// each topic too.
type draft struct {
	base  *Image
	image *Image

	nodes, tombstones, namespaces, topics, operations, deleted, groups, tokens, loads, byKafka, byLooks, access bool

	topicOwned     map[model.TopicID]bool
	operationOwned map[model.OperationID]bool
}

func newDraft(im *Image) *draft {
	return &draft{base: im, image: im, topicOwned: map[model.TopicID]bool{}, operationOwned: map[model.OperationID]bool{}}
}

// own makes the image one that may be changed.
func (d *draft) own() *draft {
	copied := *d.base
	d.image = &copied
	return d
}

func own[K comparable, V any](owned *bool, m *map[K]V) map[K]V {
	if !*owned {
		*m, *owned = maps.Clone(*m), true
	}
	return *m
}

func (d *draft) placementChanged() { d.image.PlacementRevision = d.image.Revision }

func (d *draft) apply(r Record) {
	im := d.image
	switch r := r.(type) {
	case *ClusterFormed:
		im.Cluster, im.Level = r.Cluster, max(r.Level, Level1)
	case *LevelRaised:
		im.Level = r.Level
	case *SecurityChanged:
		im.Security = r.Security
	case *VotersWanted:
		im.Voters = r.Count
	case *MovesThrottled:
		im.MoveThrottle = r.Throttle
	case *BalancingChanged:
		im.Balancing = r.Balancing
	case *CompactionHeld:
		im.CompactionHolds = r.Holds
	case *JoinTokenChanged:
		own(&d.tokens, &im.JoinTokens)[r.Token.ID] = r.Token
	case *JoinTokenRemoved:
		delete(own(&d.tokens, &im.JoinTokens), r.ID)
	case *NodeChanged:
		old := im.Nodes[r.Node.ID]
		own(&d.nodes, &im.Nodes)[r.Node.ID] = r.Node
		im.NextNode = max(im.NextNode, r.Node.ID+1)
		if old == nil || old.State != r.Node.State || (old.Goal == GoalLeave) != (r.Node.Goal == GoalLeave) {
			d.placementChanged()
		}
	case *NodeRemoved:
		delete(own(&d.nodes, &im.Nodes), r.Tombstone.ID)
		own(&d.tombstones, &im.Tombstones)[r.Tombstone.ID] = r.Tombstone
		d.placementChanged()
	case *NamespaceCreated:
		own(&d.namespaces, &im.Namespaces)[r.Namespace.Name] = r.Namespace
	case *NamespaceDeleted:
		delete(own(&d.namespaces, &im.Namespaces), r.Name)
	case *TopicCreated:
		t := *r.Topic
		t.rules = t.makeRules()
		d.ownTopics()[t.ID] = &t
		d.ownNames()
		im.index(&t)
		d.count(r.Topic.Partitions, 1)
		d.topicOwned[r.Topic.ID] = false
		d.placementChanged()
	case *TopicDeleted:
		if t := im.Topics[r.ID]; t != nil {
			delete(d.ownTopics(), r.ID)
			d.ownNames()
			delete(im.topicByKafka, t.Name.Kafka())
			delete(im.topicByLooks, looks(t.Name))
			d.count(t.Partitions, -1)
			d.placementChanged()
		}
		d.deletedOn(r.ID, r.Nodes)
	case *TopicCleared:
		d.deletedOn(r.ID, r.Nodes)
	case *TopicConfigured:
		if t := d.ownTopic(r.ID); t != nil {
			t.Config = r.Config
			t.rules = t.makeRules()
		}
	case *TopicPromoted:
		if t := d.ownTopic(r.ID); t != nil {
			t.Follows = nil
		}
	case *SourceIdentified:
		if t := d.ownTopic(r.ID); t != nil && t.Follows != nil {
			t.Follows = t.Follows.withID(r.SourceID)
		}
	case *TopicResized:
		if t := d.ownTopic(r.ID); t != nil {
			t.DesiredReplicas = r.DesiredReplicas
			d.placementChanged()
		}
	case *PartitionsAdded:
		d.addPartitions(r.Partitions)
	case *PartitionChanged:
		d.partition(r.Partition)
	case *GroupConfigured:
		if groups := own(&d.groups, &im.Groups); len(r.Config) == 0 {
			delete(groups, r.Group)
		} else {
			groups[r.Group] = r.Config
		}
	case *ProducersAllocated:
		im.NextProducer = r.Next
	case *OperationStarted:
		own(&d.operations, &im.Operations)[r.Operation.ID] = r.Operation
		d.operationOwned[r.Operation.ID] = false
		im.NextOperation = max(im.NextOperation, r.Operation.ID+1)
	case *OperationChanged:
		if o := d.ownOperation(r.ID); o != nil {
			o.State, o.Reason, o.Message = r.State, r.Reason, r.Message
			o.UpdatedAt, o.EndedAt = r.UpdatedAt, r.EndedAt
		}
	case *MoveChanged:
		if o := d.ownOperation(r.Operation); o != nil {
			o.setMove(r)
		}
	case *MovesPlanned:
		if o := d.ownOperation(r.Operation); o != nil {
			o.planMoves(r)
		}
	case *OperationForgotten:
		delete(own(&d.operations, &im.Operations), r.ID)
	default:
		if !applyAccess(d.ownAccess, r) {
			panic(fmt.Sprintf("metadata: apply: record %T is not known", r))
		}
	}
}

// ownAccess is the state of access that may be changed.
func (d *draft) ownAccess() *access.State {
	if !d.access {
		d.image.Access, d.access = d.image.Access.Clone(), true
	}
	return d.image.Access
}

// deletedOn notes which nodes may still hold data of a deleted topic.
func (d *draft) deletedOn(id model.TopicID, nodes []model.NodeID) {
	deleted := own(&d.deleted, &d.image.Deleted)
	if len(nodes) == 0 {
		delete(deleted, id)
		return
	}
	deleted[id] = nodes
}

func (d *draft) ownTopics() map[model.TopicID]*Topic { return own(&d.topics, &d.image.Topics) }

// ownTopic is a topic that may be changed, or nil when there is none.
func (d *draft) ownTopic(id model.TopicID) *Topic {
	t := d.image.Topics[id]
	if t == nil || d.topicOwned[id] {
		return t
	}
	copied := *t
	copied.Partitions = slices.Clone(t.Partitions)
	d.ownTopics()[id] = &copied
	d.topicOwned[id] = true
	return &copied
}

// ownNames copies the maps of names too, for a topic that comes or goes.
func (d *draft) ownNames() {
	own(&d.byKafka, &d.image.topicByKafka)
	own(&d.byLooks, &d.image.topicByLooks)
}

// index makes a topic be found by its names.
func (im *Image) index(t *Topic) {
	im.topicByKafka[t.Name.Kafka()] = t.ID
	im.topicByLooks[looks(t.Name)] = t.ID
}

// looks is the same for two names that Kafka clients or their metrics would take for
// one another.
func looks(name model.TopicName) string { return strings.ReplaceAll(name.Kafka(), ".", "_") }

func (d *draft) partition(p *Partition) {
	t := d.image.Topics[p.ID.Topic]
	if t == nil || int(p.ID.Index) >= len(t.Partitions) {
		return
	}
	t = d.ownTopic(t.ID)
	old := t.Partitions[p.ID.Index]
	t.Partitions[p.ID.Index] = p
	d.count([]*Partition{old}, -1)
	d.count([]*Partition{p}, 1)
	if !slices.Equal(old.Replicas, p.Replicas) || !slices.Equal(old.Target, p.Target) {
		d.placementChanged()
	}
}

func (d *draft) addPartitions(added []*Partition) {
	t := d.ownTopic(added[0].ID.Topic)
	if t == nil || int(added[0].ID.Index) != len(t.Partitions) {
		return
	}
	t.Partitions = append(t.Partitions, added...)
	d.count(added, 1)
	d.placementChanged()
}

// count keeps what is derived of partitions that come (1) or go (-1).
func (d *draft) count(partitions []*Partition, by int) {
	d.image.partitions += by * len(partitions)
	count(own(&d.loads, &d.image.loads), partitions, by)
}

func (d *draft) ownOperation(id model.OperationID) *Operation {
	o := d.image.Operations[id]
	if o == nil || d.operationOwned[id] {
		return o
	}
	copied := *o
	copied.Moves = slices.Clone(o.Moves)
	own(&d.operations, &d.image.Operations)[id] = &copied
	d.operationOwned[id] = true
	return &copied
}

func (o *Operation) setMove(r *MoveChanged) {
	for i, m := range o.Moves {
		if m.Partition == r.Partition {
			changed := *m
			changed.State, changed.Reason = r.State, r.Reason
			o.Moves[i] = &changed
			o.UpdatedAt = r.UpdatedAt
			return
		}
	}
}

func (o *Operation) planMoves(r *MovesPlanned) {
	at := make(map[model.Partition]int, len(o.Moves))
	for i, m := range o.Moves {
		at[m.Partition] = i
	}
	for _, m := range r.Moves {
		if i, ok := at[m.Partition]; ok {
			o.Moves[i] = m
		} else {
			o.Moves = append(o.Moves, m)
		}
	}
	o.UpdatedAt = r.UpdatedAt
}
