package metadata

import (
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Record is one replicated fact. Facts carry the whole new value of the thing
// they are about, so that replay needs no rule: Apply only puts values in place.
type Record interface{ apply(d *draft) }

// Batch is the unit of change: records decided on one base revision. Apply
// drops a batch whose base is not current, and the controller decides again.
type Batch struct {
	Base    model.Revision
	Records []Record
	// AvoidsColumns has each changed partition written by itself, since a release of Level1 reads no columns.
	AvoidsColumns bool
}

// Empty is the image before the cluster is formed.
func Empty() *Image {
	return &Image{
		NextNode: 1, NextProducer: 1, NextOperation: 1,
		Nodes:      map[model.NodeID]*Node{},
		Tombstones: map[model.NodeID]*Tombstone{},
		Namespaces: map[string]*Namespace{},
		Operations: map[model.OperationID]*Operation{},
		Groups:     map[string]map[string]string{},
		JoinTokens: map[string]*JoinToken{},
		Access:     access.New(),
		loads:      map[model.NodeID]Load{},
		held:       holdings{},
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
		r.apply(&d.draft)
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

	nodes, tombstones, namespaces, operations, groups, tokens, loads, held, access bool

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

// ownAccess is the state of access that may be changed.
func (d *draft) ownAccess() *access.State {
	if !d.access {
		d.image.Access, d.access = d.image.Access.Clone(), true
	}
	return d.image.Access
}

// deletedOn notes which nodes may still hold data of a deleted topic.
func (d *draft) deletedOn(id model.TopicID, nodes []model.NodeID) {
	if len(nodes) == 0 {
		d.image.Deleted = d.image.Deleted.Without(id)
		return
	}
	d.image.Deleted = d.image.Deleted.With(id, nodes)
}

// ownTopic is a topic that may be changed, or nil when there is none.
func (d *draft) ownTopic(id model.TopicID) *Topic {
	t := d.image.Topics.Get(id)
	if t == nil || d.topicOwned[id] {
		return t
	}
	copied := *t
	copied.Partitions = slices.Clone(t.Partitions)
	d.image.Topics = d.image.Topics.With(id, &copied)
	d.topicOwned[id] = true
	return &copied
}

func (d *draft) ownOperation(id model.OperationID) *Operation {
	o := d.image.Operations[id]
	if o == nil || d.operationOwned[id] {
		return o
	}
	copied := *o
	own(&d.operations, &d.image.Operations)[id] = &copied
	d.operationOwned[id] = true
	return &copied
}
