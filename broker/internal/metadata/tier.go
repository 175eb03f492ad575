package metadata

import (
	"slices"
	"strconv"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/trie"
)

func init() {
	registerCommand(&ReachStore{}, "reach_store", Repeatable)
	registerCommand(&AdvanceTierClock{}, "advance_tier_clock", Repeatable)
	registerCommand(&EndPurge{}, "end_purge", Repeatable)
	registerRecord(&StoreReached{}, "store_reached")
	registerRecord(&TierClockAdvanced{}, "tier_clock_advanced")
	registerRecord(&PurgeEnded{}, "purge_ended")
}

// Tier is the cluster's remote store, and what is in it.
type Tier struct {
	// Location is for the nodes that were not given one.
	Location string `json:"location"`
	// Token names the object by which a node knows that it sees this store.
	Token string `json:"token"`
	// Nodes have reached the store at some time. Sorted.
	Nodes []model.NodeID `json:"nodes,omitempty"`
	// ClockMs is the time by which records in the store age. It runs no faster than the controllers' monotonic clocks,
	// so no wrong wall clock deletes anything. StepMs bounds its next advance.
	ClockMs int64 `json:"clock_ms,omitempty"`
	StepMs  int64 `json:"step_ms,omitempty"`
	// Topics has an entry for each tiered topic.
	Topics trie.Map[model.TopicID, *StoredTopic] `json:"topics,omitzero"`
	// Purges are the prefixes of topics that were deleted or are no longer tiered, until they are empty. They
	// concern only this store: another one may have the same prefixes, if one of the two began as a copy.
	Purges []string `json:"purges,omitempty"`

	// byPrefix is derived from Topics.
	byPrefix trie.Map[string, model.TopicID]
}

// StoredTopic is what the store has of one topic.
type StoredTopic struct {
	// Era is the revision at which the topic became tiered. It keeps its objects apart from those of an earlier time.
	Era model.Revision `json:"era"`
	// Prefix is that of the objects of a topic which was restored from the store; empty for any other. Level 4.
	Prefix string `json:"prefix,omitempty"`
	// Heads is indexed by partition. It may be shorter than the topic, and have nil entries.
	Heads []*Head `json:"heads,omitempty"`
}

func (s *StoredTopic) prefix(id model.TopicID) string {
	if s.Prefix != "" {
		return s.Prefix
	}
	return "topics/" + id.String() + "-" + strconv.FormatUint(uint64(s.Era), 10) + "/"
}

// IsUsed reports whether the store holds anything, or may soon.
func (t *Tier) IsUsed() bool { return t != nil && t.Topics.Len()+len(t.Purges) > 0 }

// HasToken reports that the store with a token is the cluster's.
func (t *Tier) HasToken(token string) bool { return t != nil && t.Token == token }

// ownTier returns a Tier that may be changed. Its slices have to be replaced, not written.
func (d *draft) ownTier() *Tier {
	var copied Tier
	if d.image.Tier != nil {
		copied = *d.image.Tier
	}
	d.image.Tier = &copied
	return &copied
}

func (t *Tier) setTopic(id model.TopicID, s *StoredTopic) {
	if old := t.Topics.Get(id); old != nil {
		t.byPrefix = t.byPrefix.Without(old.prefix(id))
	}
	if s == nil {
		t.Topics = t.Topics.Without(id)
		return
	}
	t.Topics = t.Topics.With(id, s)
	t.byPrefix = t.byPrefix.With(s.prefix(id), id)
}

// followTiering brings Tier.Topics in line with a topic that was created, configured or deleted.
func (d *draft) followTiering(id model.TopicID) {
	im := d.image
	defer im.indexUntiered(id) // It reads Tier.Topics.
	if im.Tier == nil {
		return
	}
	stored, isTiered := im.Tier.Topics.Get(id), im.Topics.Get(id) != nil && im.Topics.Get(id).Tiered()
	switch {
	case isTiered && stored == nil:
		d.ownTier().setTopic(id, &StoredTopic{Era: im.Revision})
	case !isTiered && stored != nil:
		t := d.ownTier()
		t.setTopic(id, nil)
		t.Purges = append(slices.Clip(t.Purges), stored.prefix(id))
		for i, head := range stored.Heads { // Replicas may still have records that the head has deleted.
			if head != nil && im.Level >= Level4 {
				(&LogStartRaised{Partition: model.Partition{Topic: id, Index: int32(i)}, Offset: head.Start}).apply(d)
			}
		}
	}
}

// ReachStore says that a node has found the token in its store. The first one makes that the cluster's store. A
// command with another token changes nothing, unless it replaces a store that no topic uses, or keeps the topics.
// The pending purges go on in the new store only if the topics do.
type ReachStore struct {
	Node     model.NodeID `json:"node"`
	Location string       `json:"location"`
	Token    string       `json:"token"`
	// Replaces is the token of the store that this one is to replace.
	Replaces string `json:"replaces,omitempty"`
	// KeepsTopics says that the tiered topics go on in this store: it is a copy, or the other one is lost.
	KeepsTopics bool `json:"keeps_topics,omitempty"`
	// Manifests is Image.ManifestsDigest of the heads that a copy was checked against. The command changes nothing if
	// they have other manifests by now. It is empty if nothing was checked. Older builds ignore it.
	Manifests string `json:"manifests,omitempty"`
	// ClockMs is Tier.ClockMs of the cluster that the store was taken over from, by which its records have their age.
	ClockMs int64 `json:"clock_ms,omitempty"`
}

func (c *ReachStore) decide(im *Image, _ Env) (Decision, error) {
	if im.Nodes[c.Node] == nil {
		return Decision{}, nodeNotFound(c.Node)
	}
	if c.Location == "" || c.Token == "" {
		return Decision{}, refusal.New(refusal.InvalidArgument, "remote store", "got no location or no token", "")
	}
	if c.Manifests != "" && c.Manifests != im.ManifestsDigest() {
		return Decision{}, nil
	}
	reached := &StoreReached{Location: c.Location, Token: c.Token, Nodes: []model.NodeID{c.Node}}
	d := Decision{Records: []Record{reached}}
	switch t := im.Tier; {
	case t == nil, t.Token == c.Replaces && c.KeepsTopics:
	case t.Token == c.Replaces && t.Topics.Len() == 0:
		// The purges end in the same batch, so that no image has them together with the new store.
		for _, prefix := range t.Purges {
			d.Records = append(d.Records, &PurgeEnded{Prefix: prefix})
		}
	case t.Token != c.Token, model.HasNode(t.Nodes, c.Node):
		return Decision{}, nil
	default:
		members := slices.DeleteFunc(slices.Clone(t.Nodes), func(id model.NodeID) bool { return im.Nodes[id] == nil })
		reached.Location, reached.Nodes = t.Location, model.SortNodes(append(members, c.Node))
	}
	if c.ClockMs > 0 && (im.Tier == nil || im.Tier.Topics.Len() == 0) {
		d.Records = append(d.Records, &TierClockAdvanced{ClockMs: c.ClockMs})
	}
	return d, nil
}

// StoreReached is the cluster's store, and all nodes that have reached it.
type StoreReached struct {
	Location string         `json:"location"`
	Token    string         `json:"token"`
	Nodes    []model.NodeID `json:"nodes"`
}

func (r *StoreReached) apply(d *draft) {
	t := d.ownTier()
	t.Location, t.Token, t.Nodes = r.Location, r.Token, r.Nodes
}

// AdvanceTierClock adds the time that has passed since its sender first saw Tier.ClockMs at FromMs.
type AdvanceTierClock struct {
	FromMs int64 `json:"from_ms"`
	ByMs   int64 `json:"by_ms"`
	StepMs int64 `json:"step_ms"`
}

func (c *AdvanceTierClock) decide(im *Image, _ Env) (Decision, error) {
	t := im.Tier
	if t == nil || t.ClockMs != c.FromMs || c.ByMs < 1 || c.StepMs < 1 {
		return Decision{}, nil
	}
	advanced := &TierClockAdvanced{ClockMs: t.ClockMs + min(c.ByMs, max(t.StepMs, 1)), StepMs: c.StepMs}
	return Decision{Records: []Record{advanced}}, nil
}

// TierClockAdvanced is the new time of the store.
type TierClockAdvanced struct {
	ClockMs int64 `json:"clock_ms"`
	StepMs  int64 `json:"step_ms"`
}

func (r *TierClockAdvanced) apply(d *draft) {
	t := d.ownTier()
	t.ClockMs, t.StepMs = r.ClockMs, r.StepMs
}

// EndPurge says that nothing is left under a prefix of Tier.Purges.
type EndPurge struct {
	Prefix string `json:"prefix"`
}

func (c *EndPurge) decide(im *Image, _ Env) (Decision, error) {
	if im.Tier == nil || !slices.Contains(im.Tier.Purges, c.Prefix) {
		return Decision{}, nil
	}
	return Decision{Records: []Record{&PurgeEnded{Prefix: c.Prefix}}}, nil
}

// PurgeEnded takes a prefix off Tier.Purges.
type PurgeEnded struct {
	Prefix string `json:"prefix"`
}

func (r *PurgeEnded) apply(d *draft) {
	t := d.ownTier()
	t.Purges = slices.DeleteFunc(slices.Clone(t.Purges), func(prefix string) bool { return prefix == r.Prefix })
	if len(t.Purges) == 0 {
		t.Purges = nil
	}
}
