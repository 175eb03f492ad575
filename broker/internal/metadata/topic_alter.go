package metadata

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&AlterTopic{}, "alter_topic", Repeatable)
	registerCommand(&AddPartitions{}, "add_partitions")
	registerRecord(&TopicConfigured{}, "topic_configured")
	registerRecord(&PartitionsAdded{}, "partitions_added")
}

// ListChange adds the elements of Value, which commas part, to a setting that is a list, or removes them.
type ListChange struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Remove bool   `json:"remove,omitempty"`
}

// AlterTopic changes the settings of a topic. Set and Delete change single settings, of
// which Delete takes back to their defaults; with Replace, all that Set lacks goes back,
// except for the state of a restore. flush.policy stays as the topic was created with. Result: TopicResult.
type AlterTopic struct {
	Name    model.TopicName   `json:"name,omitzero"`
	ID      model.TopicID     `json:"id,omitzero"` // instead of Name
	Set     map[string]string `json:"set,omitempty"`
	Delete  []string          `json:"delete,omitempty"`
	Replace bool              `json:"replace,omitempty"`
	// Lists add to settings that are lists, or take off.
	Lists []ListChange `json:"lists,omitempty"`
	// ValidateOnly decides and writes nothing.
	ValidateOnly bool `json:"validate_only,omitempty"`
}

func (c *AlterTopic) decide(im *Image, _ Env) (Decision, error) {
	t, err := im.named(c.ID, c.Name)
	if err != nil {
		return Decision{}, err
	}
	if t.Name.IsInternal() {
		return Decision{}, refusal.New(refusal.TopicProtected, t.Name, "the cluster keeps the settings of this topic itself", "")
	}
	changed := *t
	changed.Config = alteredConfig(t, c)
	if _, had := t.Config[KeyCleanup]; had {
		changed.Config = im.withDefaultCleanup(changed.Config)
	}
	if err := judgeAltered(t, &changed); err != nil {
		return Decision{}, err
	}
	if err := im.judgeRaisedMinISR(t, &changed); err != nil {
		return Decision{}, err
	}
	if err := im.judgeTiering(t.Tiered(), changed.Config); err != nil {
		return Decision{}, err
	}
	if t.Tiered() && !changed.Tiered() {
		if err := im.judgeUntiering(t); err != nil {
			return Decision{}, err
		}
	}
	d := Decision{Result: &TopicResult{Topic: &changed}}
	if c.ValidateOnly || maps.Equal(t.Config, changed.Config) {
		return d, nil
	}
	d.Records = append(d.Records, &TopicConfigured{ID: t.ID, Config: changed.Config})
	d.Records = append(d.Records, im.standbysKeepingUp(t, &changed)...)
	if changed.MinISR() != t.MinISR() {
		d.Records = append(d.Records, im.underMinISR(&changed)...)
	}
	return d, nil
}

func alteredConfig(t *Topic, c *AlterTopic) map[string]string {
	out := map[string]string{}
	for name, value := range t.Config {
		if !c.Replace || isRestoreState(name) {
			out[name] = value
		}
	}
	for _, name := range c.Delete {
		delete(out, name)
	}
	maps.Copy(out, canonical(c.Set, LookupConfig))
	for _, l := range c.Lists {
		has, _ := (&Topic{Dispatch: t.Dispatch, Config: out}).Setting(l.Name)
		out[l.Name] = changedList(has, l)
	}
	return out
}

func judgeAltered(t, changed *Topic) error {
	if err := checkChanged(t.Config, changed.Config); err != nil {
		return err
	}
	// After a crash the metadata decides by the flush policy whether a copy may lack records.
	// What was committed under the old policy would be judged by the new one.
	was, _ := t.Setting(KeyFlushPolicy)
	if now, _ := changed.Setting(KeyFlushPolicy); now != was {
		return refusal.New(refusal.InvalidConfig, KeyFlushPolicy,
			fmt.Sprintf("flush.policy is %s since the topic was created and cannot become %s", was, now),
			fmt.Sprintf("leave it at %s, or create another topic", was))
	}
	return nil
}

// underMinISR are the partitions of a topic whose min ISR changes. Replicas that are eligible
// to lead are so only while nothing is committed without them, which a lower min ISR ends.
//
// Every partition gets a new epoch. A leader that does not know the new min ISR yet has its ISR
// changes refused by that. Otherwise it could take a follower out of the ISR and commit without
// it by the old min ISR, while that follower counts as eligible by the new one.
func (im *Image) underMinISR(changed *Topic) []Record {
	after := *im
	after.Topics = after.Topics.With(changed.ID, changed)
	return xslices.Map(changed.Partitions, func(p *Partition) Record {
		return &PartitionChanged{Partition: after.tidy(p.clone())}
	})
}

// AddPartitions gives a topic more partitions, placed as those of a new topic are. Result:
// TopicResult.
type AddPartitions struct {
	Name model.TopicName `json:"name,omitzero"`
	ID   model.TopicID   `json:"id,omitzero"` // instead of Name
	// Partitions is how many the topic has afterwards, more than it has now.
	Partitions int `json:"partitions"`
	// Assignment, when given, is the replica list of each new partition.
	Assignment [][]model.NodeID `json:"assignment,omitempty"`
	// AsSource: the topic is a standby, and the one that it follows has so many partitions.
	AsSource bool `json:"as_source,omitempty"`
	// FromStore: the remote store has objects of the new partitions, which their leaders have to find. Level 4.
	FromStore bool `json:"from_store,omitempty"`
	// ValidateOnly decides and writes nothing.
	ValidateOnly bool `json:"validate_only,omitempty"`
}

func (c *AddPartitions) decide(im *Image, env Env) (Decision, error) {
	t, err := im.named(c.ID, c.Name)
	if err != nil {
		return Decision{}, err
	}
	have := len(t.Partitions)
	switch {
	case t.Name.IsInternal():
		return Decision{}, refusal.New(refusal.TopicProtected, t.Name,
			"groups are found by the number of partitions of this topic, which stays", "")
	case t.Follows != nil && !c.AsSource && !c.FromStore:
		return Decision{}, errFollows(t)
	case t.Restoring():
		return Decision{}, ErrRestoring(t)
	case c.Partitions <= have || c.Partitions > TopicPartitionsMax:
		return Decision{}, refusal.New(refusal.InvalidPartition, t.Name,
			fmt.Sprintf("the topic has %d partitions and cannot have %d, expected %d to %d", have, c.Partitions, have+1, TopicPartitionsMax),
			"say how many it is to have in all; partitions are never taken away")
	}
	assignment, err := assignAdded(im, c, t, env)
	if err != nil {
		return Decision{}, err
	}
	if err := judgeRoom(im, t.Name, assignment); err != nil {
		return Decision{}, err
	}
	added := im.newPartitions(t, assignment)
	changed := *t
	changed.Partitions = slices.Concat(t.Partitions, added)
	d := Decision{Result: &TopicResult{Topic: &changed}}
	if !c.ValidateOnly {
		d.Records = []Record{&PartitionsAdded{Partitions: added}}
		for i := 0; c.FromStore && i < len(added); i++ {
			d.Records = append(d.Records, &HeadChanged{Partition: added[i].ID, Head: im.doubted(added[i].ID)})
		}
	}
	return d, nil
}

// assignAdded gives the replicas of each new partition. A cluster that is too small for the
// topic's replication factor is healed when it grows, as with a new topic.
func assignAdded(im *Image, c *AddPartitions, t *Topic, env Env) ([][]model.NodeID, error) {
	more := c.Partitions - len(t.Partitions)
	if len(c.Assignment) > 0 {
		if len(c.Assignment) != more {
			return nil, refusal.New(refusal.InvalidReplicas, t.Name,
				fmt.Sprintf("replicas are given for %d partitions, and %d are new", len(c.Assignment), more), "give them for each new partition, and for no other")
		}
		return c.Assignment, judgeAssignment(im, t, c.Assignment)
	}
	eligible := im.apart(im.eligibleNodes(), t.Follows, t.DesiredReplicas)
	return im.spread(t, more, eligible, env)
}

// TopicConfigured is all explicit settings of a topic.
type TopicConfigured struct {
	ID     model.TopicID     `json:"id"`
	Config map[string]string `json:"config"`
}

func (r *TopicConfigured) apply(d *draft) {
	if t := d.ownTopic(r.ID); t != nil {
		compacted := t.Compacts()
		t.Config = r.Config
		t.derive(d.image.defaults)
		if compacted && !t.Compacts() && d.image.Level >= Level4 {
			t.CompactionStops++
		}
		d.followTiering(r.ID)
	}
}

// PartitionsAdded are new partitions of a topic that exists, from the next index on. They
// have replicas, an ISR and a leader and nothing else. There is at least one.
type PartitionsAdded struct {
	Partitions []*Partition
}

func (r *PartitionsAdded) apply(d *draft) { d.addPartitions(r.Partitions) }

func (d *draft) addPartitions(added []*Partition) {
	t := d.ownTopic(added[0].ID.Topic)
	if t == nil || int(added[0].ID.Index) != len(t.Partitions) {
		return
	}
	t.Partitions = append(t.Partitions, added...)
	d.count(added, 1)
	d.placementChanged()
}
