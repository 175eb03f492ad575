package metadata

import (
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// topicDefaults is what topics inherit from the settings of brokers, by the names of the topic settings. It is derived
// from Image.BrokerConfig and never changes. Its pointer changes only with a value, so topics are compared by it.
type topicDefaults struct {
	// byNode has the cluster's defaults under model.NoNode. A node that has defaults of its own has an entry with
	// those and the cluster's.
	byNode map[model.NodeID]map[string]string
}

// makeTopicDefaults returns nil when no default is set, and the image's own pointer when nothing has changed.
func (im *Image) makeTopicDefaults() *topicDefaults {
	cluster := im.TopicDefaultsOn(model.NoNode)
	byNode := map[model.NodeID]map[string]string{model.NoNode: cluster}
	for node := range im.BrokerConfig {
		if own := im.TopicDefaultsOn(node); !maps.Equal(own, cluster) {
			byNode[node] = own
		}
	}
	switch {
	case len(byNode) == 1 && len(cluster) == 0:
		return nil
	case im.defaults != nil && maps.EqualFunc(im.defaults.byNode, byNode, maps.Equal):
		return im.defaults
	}
	return &topicDefaults{byNode: byNode}
}

// TopicDefaultsOn returns the defaults that are set for a node, or for the cluster, by the names of topic settings.
func (im *Image) TopicDefaultsOn(node model.NodeID) map[string]string {
	out := map[string]string{}
	for _, k := range ConfigKeys {
		for _, name := range k.Broker { // The first name wins, wherever the others are set.
			if value, isSet := im.BrokerSetting(node, name); isSet && k.Name != KeyCleanup {
				key, _ := LookupBrokerKey(name)
				out[k.Name] = key.topicValue(value)
				break
			}
		}
	}
	return out
}

// topicValue converts the value of a broker's setting to that of the topic setting whose default it is.
func (k BrokerKey) topicValue(value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err == nil && n < 0 && k.Topic == KeyRetentionMs:
		return "-1"
	case err == nil && k.unitMs > 0:
		return strconv.FormatInt(n*k.unitMs, 10)
	}
	return value
}

// Inherits reports whether the settings of brokers give this topic the default of a setting. The exceptions keep a
// changed default from deleting records that somebody relies on.
func (t *Topic) Inherits(name string) bool {
	_, hasOwnRetention := t.Config[KeyRetentionMs]
	switch {
	case t.Name.IsInternal():
		return false
	case name == KeyCleanup:
		return false // See withDefaultCleanup.
	case name == KeyRetentionBytes:
		return !hasOwnRetention
	}
	return true
}

// inherited returns the default that the settings of brokers give a topic setting, if they give one.
func (t *Topic) inherited(name string) (value string, isSet bool) {
	if t.defaults == nil || !t.Inherits(name) {
		return "", false
	}
	values, hasOwn := t.defaults.byNode[t.node]
	if !hasOwn {
		values = t.defaults.byNode[model.NoNode]
	}
	value, isSet = values[name]
	return value, isSet
}

// withDefaultCleanup returns settings with the cluster's default cleanup policy, unless they name one. A topic takes
// that default once. If it followed every change, one command would compact, or expire, all topics of a cluster.
func (im *Image) withDefaultCleanup(config map[string]string) map[string]string {
	policy, isSet := im.BrokerSetting(model.NoNode, BrokerCleanup)
	if _, hasOwn := config[KeyCleanup]; hasOwn || !isSet {
		return config
	}
	out := map[string]string{KeyCleanup: policy}
	maps.Copy(out, config)
	return out
}

// InheritedConfig returns the settings that the topic takes from those of brokers. Where brokers differ in retention,
// it has the longest: a backup must not lose what any of them keeps.
func (t *Topic) InheritedConfig() map[string]string {
	if t.defaults == nil {
		return nil
	}
	out := map[string]string{}
	for _, k := range ConfigKeys {
		if _, isOwn := t.Config[k.Name]; isOwn {
			continue
		}
		if value, isSet := t.inherited(k.Name); isSet {
			out[k.Name] = value
		}
		if k.Name != KeyRetentionMs && k.Name != KeyRetentionBytes {
			continue
		}
		longest := t
		for _, node := range slices.Sorted(maps.Keys(t.defaults.byNode)) {
			if on := t.On(node); on.bound(k.Name) > longest.bound(k.Name) {
				longest = on
				out[k.Name], _ = on.Setting(k.Name)
			}
		}
	}
	return out
}

// TopicValues returns the value that a setting has in a topic, and its values in each place, the one that counts first.
func (im *Image) TopicValues(t *Topic, k ConfigKey) (value string, all []ConfigValue) {
	value, isOwn := t.Setting(k.Name)
	if isOwn {
		all = append(all, ConfigValue{k.Name, value, SourceTopic})
	}
	standard := k.DefaultFor(t.Dispatch)
	if k.Name == KeyMinISR { // Tools take a partition with fewer replicas in sync for one that refuses records.
		least, _ := strconv.Atoi(standard)
		for _, p := range t.Partitions {
			least = p.loweredMinISR(least)
		}
		standard = strconv.Itoa(least)
	}
	_, isInherited := t.inherited(k.Name)
	if !isOwn && !isInherited {
		value = standard
	}
	for _, v := range im.BrokerValues(t.node, nil, k.Broker...) {
		if v.Source == SourceDefault && v.Name == k.Broker[0] {
			all = append(all, ConfigValue{v.Name, standard, SourceDefault})
		} else if isInherited {
			all = append(all, v)
		}
	}
	return value, all
}

// bound reads a setting in which a negative number means no limit.
func (t *Topic) bound(name string) int64 {
	if n := t.number(name); n >= 0 {
		return n
	}
	return math.MaxInt64
}

// On returns the topic as one node serves it: with that node's own defaults, where it has any.
func (t *Topic) On(node model.NodeID) *Topic {
	if t.defaults == nil {
		return t
	}
	on := *t
	on.node, on.rules = node, t.RulesOn(node)
	return &on
}

// RulesOn is On(node).Rules() without an allocation, for the produce path.
func (t *Topic) RulesOn(node model.NodeID) *record.Rules {
	if rules := t.nodeRules[node]; rules != nil {
		return rules
	}
	return t.Rules()
}

// derive sets what follows from the topic's settings and the defaults. The caller owns the topic.
func (t *Topic) derive(defaults *topicDefaults) {
	t.defaults, t.nodeRules = defaults, nil
	t.rules = t.makeRules()
	if defaults == nil || len(defaults.byNode) == 1 {
		return
	}
	t.nodeRules = make(map[model.NodeID]*record.Rules, len(defaults.byNode))
	for node := range defaults.byNode {
		on := *t
		on.node = node
		t.nodeRules[node] = on.makeRules()
	}
}

// WithDefaults returns a topic with the defaults of this image. A topic in a command's result has lost them when it
// came from another node.
func (im *Image) WithDefaults(t *Topic) *Topic {
	out := *t
	out.derive(im.defaults)
	return &out
}
