package metadata

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&RestoreFromStore{}, "restore_from_store")
	registerCommand(&PurgeFromStore{}, "purge_from_store", Repeatable)
	registerCommand(&RecoverFromStore{}, "recover_from_store")
	registerRecord(&ObjectsAdopted{}, "objects_adopted")
	registerRecord(&PurgeBegun{}, "purge_begun")
}

// TopicDescription is what the store keeps of a topic's metadata, so that a cluster without it can restore the topic.
type TopicDescription struct {
	Name     model.TopicName   `json:"name"`
	Dispatch Dispatch          `json:"dispatch"`
	Replicas int               `json:"replicas"`
	Config   map[string]string `json:"config"`
	// RetentionMs and RetentionBytes are in force, also where they come from the settings of brokers.
	RetentionMs    int64 `json:"retention_ms"`
	RetentionBytes int64 `json:"retention_bytes"`
	// Starts has the log start of each partition. A manifest learns of a deletion only when a whole chunk goes.
	Starts []model.Offset `json:"starts"`
}

// Describe gives the description of a tiered topic.
func (im *Image) Describe(t *Topic) *TopicDescription {
	inForce := &Topic{Config: map[string]string{}}
	maps.Copy(inForce.Config, t.InheritedConfig())
	maps.Copy(inForce.Config, t.Config)
	d := &TopicDescription{
		Name: t.Name, Dispatch: t.Dispatch, Replicas: t.DesiredReplicas, Config: t.ListedConfig(),
		RetentionMs: inForce.RetentionMs(), RetentionBytes: inForce.RetentionBytes(),
		Starts: make([]model.Offset, len(t.Partitions)),
	}
	for i, p := range t.Partitions {
		if head := im.Head(p.ID); head != nil {
			d.Starts[i] = head.Start
		}
	}
	return d
}

// TopicPrefix begins the names of a topic's objects. It is empty unless the topic is tiered.
func (im *Image) TopicPrefix(id model.TopicID) string {
	if s := im.storedTopic(id); s != nil {
		return s.prefix(id)
	}
	return ""
}

// TopicsByPrefix has the tiered topics, by the prefix of their objects.
func (im *Image) TopicsByPrefix() map[string]*Topic {
	out := map[string]*Topic{}
	if im.Tier != nil {
		for id, s := range im.Tier.Topics.All() {
			out[s.prefix(id)] = im.Topics.Get(id)
		}
	}
	return out
}

// TopicAt is the topic whose objects have a prefix, or nil.
func (im *Image) TopicAt(prefix string) *Topic {
	if im.Tier == nil {
		return nil
	}
	if id, isFound := im.Tier.byPrefix.Lookup(prefix); isFound {
		return im.Topics.Get(id)
	}
	return nil
}

// DiffersInRecords reports that topics have come or gone since an earlier tier, or that records were deleted.
func (t *Tier) DiffersInRecords(before *Tier) bool {
	haveSameStart := func(a, b *Head) bool { return a == b || a != nil && b != nil && a.Start == b.Start }
	differs := func(id model.TopicID) bool {
		was, now := before.Topics.Get(id), t.Topics.Get(id)
		return was == nil || now == nil || !slices.EqualFunc(was.Heads, now.Heads, haveSameStart)
	}
	return !slices.Equal(t.Purges, before.Purges) || slices.ContainsFunc(t.Topics.ChangedSince(before.Topics), differs)
}

// IsPurged reports that the objects under a prefix are being deleted.
func (t *Tier) IsPurged(prefix string) bool { return t != nil && slices.Contains(t.Purges, prefix) }

// IsPurgedIn is IsPurged for the store with a token, which need not be the cluster's.
func (t *Tier) IsPurgedIn(token, prefix string) bool { return t.HasToken(token) && t.IsPurged(prefix) }

func storeChanged[S refusal.Named](subject S) error {
	return refusal.New(refusal.StaleRevision, subject, "the cluster's remote store has changed", "try again")
}

// RestoreFromStore creates a topic whose records are objects that the store has already. Result: TopicResult.
type RestoreFromStore struct {
	// Token is that of the store in which the heads were found. With ValidateOnly it may be any store's.
	Token        string           `json:"token"`
	Prefix       string           `json:"prefix"`
	Topic        TopicDescription `json:"topic"`
	Heads        []Head           `json:"heads"`
	ValidateOnly bool             `json:"validate_only,omitempty"`
}

func (c *RestoreFromStore) decide(im *Image, env Env) (Decision, error) {
	if err := c.judge(im); err != nil {
		return Decision{}, err
	}
	// The topic is judged as in a cluster that uses its store and has the namespace.
	view := *im
	view.Tier = &Tier{Purges: []string{c.Prefix}}
	var records []Record
	if name := c.Topic.Name.Namespace; im.Namespaces[name] == nil {
		created, err := (&CreateNamespace{Name: name}).decide(im, env)
		if err != nil {
			return Decision{}, err
		}
		records, view.Namespaces = created.Records, map[string]*Namespace{name: {Name: name}}
	}
	d, err := (&CreateTopic{
		Name: c.Topic.Name, Partitions: len(c.Heads), DesiredReplicas: c.Topic.Replicas, Dispatch: c.Topic.Dispatch,
		Config: c.config(im),
	}).decide(&view, env)
	if err != nil {
		return Decision{}, err
	}
	t := d.Result.(*TopicResult).Topic // It shares its partitions with the record.
	adopted := &ObjectsAdopted{Topic: t.ID, Prefix: c.Prefix}
	for i, head := range c.Heads {
		head.AtMs, head.IsForeign = 0, true
		if im.Tier != nil {
			head.AtMs = im.Tier.ClockMs + max(im.Tier.StepMs, 1)
		}
		t.Partitions[i].LeaderEpoch = max(head.Epoch+1, 0)
		adopted.Heads = append(adopted.Heads, &head)
	}
	if d.Records = append(append(records, d.Records...), adopted); c.ValidateOnly {
		d.Records = nil
	}
	return d, nil
}

func (c *RestoreFromStore) judge(im *Image) error {
	switch t := im.TopicAt(c.Prefix); {
	case len(c.Heads) == 0 || c.Prefix == "":
		return refusal.New(refusal.InvalidArgument, c.Topic.Name, "got no partition or no prefix", "")
	case !c.ValidateOnly && !im.Tier.HasToken(c.Token):
		return storeChanged(c.Topic.Name)
	case t != nil:
		return refusal.New(refusal.TopicExists, t.Name, "the cluster has this topic, as "+t.Name.String(), "use it")
	case im.Tier.IsPurgedIn(c.Token, c.Prefix):
		return refusal.New(refusal.TopicNotFound, c.Topic.Name, "the topic was deleted, and its objects are going",
			"restore it from a backup")
	}
	return nil
}

// config is the topic's settings, with what keeps this cluster's defaults from deleting or compacting its records.
func (c *RestoreFromStore) config(im *Image) map[string]string {
	config := map[string]string{KeyRemoteStorage: "true"}
	maps.Copy(config, c.Topic.Config)
	here := im.WithDefaults(&Topic{Config: im.withDefaultCleanup(maps.Clone(config))})
	if here.Compacts() {
		config[KeyCleanup] = "delete"
	}
	if here.RetentionMs() != c.Topic.RetentionMs {
		config[KeyRetentionMs] = strconv.FormatInt(c.Topic.RetentionMs, 10)
	}
	if here.RetentionBytes() != c.Topic.RetentionBytes {
		config[KeyRetentionBytes] = strconv.FormatInt(c.Topic.RetentionBytes, 10)
	}
	return config
}

// ObjectsAdopted gives a new tiered topic the objects under a prefix.
type ObjectsAdopted struct {
	Topic  model.TopicID `json:"topic"`
	Prefix string        `json:"prefix"`
	Heads  []*Head       `json:"heads"`
}

func (r *ObjectsAdopted) apply(d *draft) {
	if old := d.image.storedTopic(r.Topic); old != nil {
		d.ownTier().setTopic(r.Topic, &StoredTopic{Era: old.Era, Prefix: r.Prefix, Heads: r.Heads})
	}
}

// PurgeFromStore has the objects of a topic deleted that the store has and the metadata has not.
type PurgeFromStore struct {
	// Token is that of the store in which the objects were seen. Older builds give none, and ignore it.
	Token        string `json:"token,omitempty"`
	Prefix       string `json:"prefix"`
	ValidateOnly bool   `json:"validate_only,omitempty"`
}

func (c *PurgeFromStore) decide(im *Image, _ Env) (Decision, error) {
	if c.Token != "" && !im.Tier.HasToken(c.Token) {
		return Decision{}, storeChanged(c.Prefix)
	}
	if t := im.TopicAt(c.Prefix); t != nil {
		return Decision{}, refusal.New(refusal.TopicExists, t.Name, fmt.Sprintf("these are the objects of %s", t.Name),
			fmt.Sprintf("`ister admin topics delete %s` deletes the topic and its objects", t.Name))
	}
	if im.Tier == nil || c.ValidateOnly || im.Tier.IsPurged(c.Prefix) {
		return Decision{}, nil
	}
	return Decision{Records: []Record{&PurgeBegun{Prefix: c.Prefix}}}, nil
}

// PurgeBegun adds a prefix to Tier.Purges.
type PurgeBegun struct {
	Prefix string `json:"prefix"`
}

func (r *PurgeBegun) apply(d *draft) {
	t := d.ownTier()
	t.Purges = append(slices.Clip(t.Purges), r.Prefix)
}

// RecoverFromStore gives a tiered partition whose replicas are all down an empty one, which goes on where the store
// ends. A person asks for it, since the records that were not uploaded are lost.
type RecoverFromStore struct {
	Partition model.Partition `json:"partition"`
	Outage    Outage          `json:"outage,omitempty"`
}

// HomeFromStore is the node on which RecoverFromStore would make the replica; NoNode if it would be refused.
func (im *Image) HomeFromStore(p *Partition) model.NodeID {
	if !im.AreReplicasDown(p) || im.Head(p.ID) == nil || len(p.Target)+len(p.Adding) > 0 || len(im.staying()) == 0 {
		return model.NoNode
	}
	return im.beginAgain(p).Leader
}

func (c *RecoverFromStore) decide(im *Image, _ Env) (Decision, error) {
	p := im.Partition(c.Partition)
	if !p.IsInOutage(c.Outage) || im.HomeFromStore(p) == model.NoNode {
		return Decision{}, refusal.New(refusal.UncleanRefused, c.Partition.String(),
			"the partition has changed meanwhile", "look again")
	}
	return Decision{Records: []Record{&PartitionChanged{Partition: im.beginAgain(p)}}}, nil
}
