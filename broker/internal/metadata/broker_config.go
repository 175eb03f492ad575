package metadata

import (
	"fmt"
	"maps"
	"math"
	"strconv"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/spelling"
)

func init() {
	registerCommand(&ConfigureBrokers{}, "configure_brokers", Repeatable)
	registerResult(&BrokerConfigResult{}, "broker_config")
	registerRecord(&BrokersConfigured{}, "brokers_configured")
}

// ConfigureBrokers changes the settings of one broker, or the cluster's defaults for all of them. Set, Delete, Lists
// and Replace are as in AlterTopic. Result: BrokerConfigResult.
type ConfigureBrokers struct {
	// Node is the broker, or model.NoNode for the cluster.
	Node    model.NodeID      `json:"node,omitempty"`
	Set     map[string]string `json:"set,omitempty"`
	Delete  []string          `json:"delete,omitempty"`
	Lists   []ListChange      `json:"lists,omitempty"`
	Replace bool              `json:"replace,omitempty"`
	// ValidateOnly decides and writes nothing.
	ValidateOnly bool `json:"validate_only,omitempty"`
}

// BrokerConfigResult is all that is set for the broker, or the cluster, after a change.
type BrokerConfigResult struct {
	Config map[string]string `json:"config,omitempty"`
}

func (c *ConfigureBrokers) decide(im *Image, _ Env) (Decision, error) {
	if c.Node != model.NoNode && im.Nodes[c.Node] == nil {
		return Decision{}, nodeNotFound(c.Node)
	}
	config := c.altered(im)
	if err := checkBrokerConfig(c.Node, config); err != nil {
		return Decision{}, err
	}
	d := Decision{Result: &BrokerConfigResult{Config: config}}
	if maps.Equal(config, im.BrokerConfig[c.Node]) {
		return d, nil
	}
	if config[BrokerRemoteStorage] == "true" && !im.BrokerBool(model.NoNode, BrokerRemoteStorage, false) {
		if err := im.judgeStore(BrokerRemoteStorage); err != nil {
			return Decision{}, err
		}
	}
	configured := &BrokersConfigured{Node: c.Node, Config: config}
	after, _ := im.Apply(Batch{Base: im.Revision, Records: []Record{configured}})
	if err := after.checkBrokerBounds(); err != nil {
		return Decision{}, err
	}
	if err := im.checkDefaultSessions(after); err != nil {
		return Decision{}, err
	}
	if err := im.judgeRaisedDefaultMinISR(after); err != nil {
		return Decision{}, err
	}
	tidied, err := im.tidiedForMinISR(after)
	if err != nil {
		return Decision{}, err
	}
	if !c.ValidateOnly {
		d.Records = append([]Record{configured}, tidied...)
	}
	return d, nil
}

func (c *ConfigureBrokers) altered(im *Image) map[string]string {
	config := map[string]string{}
	if !c.Replace {
		maps.Copy(config, im.BrokerConfig[c.Node])
	}
	for _, name := range c.Delete {
		delete(config, name)
	}
	maps.Copy(config, canonical(c.Set, func(name string) (ConfigKey, bool) {
		k, isKnown := LookupBrokerKey(name)
		return k.ConfigKey, isKnown
	}))
	for _, change := range c.Lists {
		value, isSet := config[change.Name]
		if k, _ := LookupBrokerKey(change.Name); !isSet {
			value = k.Default
		}
		config[change.Name] = changedList(value, change)
	}
	return config
}

func checkBrokerConfig(node model.NodeID, config map[string]string) error {
	for _, name := range sortedKeys(config) {
		k, isKnown := LookupBrokerKey(name)
		switch {
		case !isKnown:
			return ErrUnknownBrokerSetting(name)
		case k.Scope == ReadOnly:
			return refusal.New(refusal.InvalidConfig, name, name+" cannot be changed while the broker runs",
				"see docs/reference/broker-config.md for where it comes from")
		case k.Scope == ClusterWide && node != model.NoNode:
			return refusal.New(refusal.InvalidConfig, name, name+" is the same for all brokers",
				"set it for the cluster: without --broker-id, or with --entity-default in kafka-configs")
		}
		if err := k.checkNew(config[name]); err != nil {
			return err
		}
	}
	return nil
}

// ErrUnknownBrokerSetting refuses a name that BrokerKeys lacks, and says which one may be meant.
func ErrUnknownBrokerSetting(name string) error {
	advice := "see `ister admin config list` for those they have"
	if near := spelling.Nearest(name, brokerNames); near != "" {
		advice = "did you mean " + near + "?"
	}
	for _, k := range BrokerKeys {
		if k.Flag == name && k.Scope != ReadOnly {
			advice = "that is a flag; while the broker runs, set " + k.Name
		}
	}
	if k, isOfTopics := LookupConfig(name); isOfTopics && len(k.Broker) > 0 {
		advice = "the default of this topic setting is called " + k.Broker[0]
	}
	return refusal.New(refusal.InvalidConfig, name, fmt.Sprintf("brokers have no setting %q", name), advice)
}

// brokerBounds are pairs of settings of which the first must not exceed the second.
var brokerBounds = [][2]string{
	{BrokerSessionMin, BrokerSessionMax},
	{"log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"},
}

// checkBrokerBounds refuses settings that contradict each other on any broker.
func (im *Image) checkBrokerBounds() error {
	for _, node := range im.SortedNodes() {
		number := func(name string) int64 {
			k, _ := LookupBrokerKey(name)
			standard, _ := strconv.ParseInt(k.Default, 10, 64)
			return im.BrokerNumber(node.ID, name, standard)
		}
		for _, pair := range brokerBounds {
			if least, most := number(pair[0]), number(pair[1]); least > most {
				return refusal.New(refusal.InvalidConfig, pair[0],
					fmt.Sprintf("on broker %d, %s would be %d, which is more than %s with %d",
						node.ID, pair[0], least, pair[1], most),
					"lower the first, or raise the second")
			}
		}
	}
	return nil
}

// checkDefaultSessions refuses defaults after which the members of any group would time out between two heartbeats.
func (im *Image) checkDefaultSessions(after *Image) error {
	isTooShort := func(im *Image, group, session, heartbeat string) bool {
		return im.GroupNumber(group, session) <= im.GroupNumber(group, heartbeat)
	}
	for _, group := range append([]string{""}, sortedKeys(im.Groups)...) { // No group has the empty name.
		for _, k := range sessionKeys {
			if !isTooShort(after, group, k.session, k.heartbeat) || isTooShort(im, group, k.session, k.heartbeat) {
				continue
			}
			message := GroupDefaultName(k.session) + " has to be more than " + GroupDefaultName(k.heartbeat)
			if group != "" {
				message = fmt.Sprintf("group %q would have a %s of no more than its %s", group, k.session, k.heartbeat)
			}
			return refusal.New(refusal.InvalidConfig, GroupDefaultName(k.session), message, "change both")
		}
	}
	return nil
}

// tidiedForMinISR returns the partitions that lose their eligible replicas because a lower min ISR lets them commit
// without those.
func (im *Image) tidiedForMinISR(after *Image) ([]Record, error) {
	if im.defaults == after.defaults {
		return nil, nil
	}
	var out []Record
	for _, p := range after.SortedPartitions() {
		if len(p.Eligible) == 0 || after.MinISR(p) == im.MinISR(p) {
			continue
		}
		// BrokersConfigured has given it its next epoch, and one change raises that only once.
		if tidied := after.tidy(im.Partition(p.ID).clone()); len(tidied.Eligible) != len(p.Eligible) {
			out = append(out, &PartitionChanged{Partition: tidied})
		}
	}
	if len(out) > PropagateMax {
		return nil, refusal.New(refusal.InvalidConfig, KeyMinISR,
			fmt.Sprintf("%d partitions are below their min ISR, and one change may concern %d", len(out), PropagateMax),
			"lower it topic by topic, or bring the missing brokers back first")
	}
	return out, nil
}

// BrokersConfigured is all that is set for one broker, or for the cluster with model.NoNode.
//
// Every partition whose min ISR changes by it also gets its next partition epoch, for the reason that underMinISR
// gives. The record does not list them, since that would not fit an entry of the log.
type BrokersConfigured struct {
	Node   model.NodeID      `json:"node,omitempty"`
	Config map[string]string `json:"config,omitempty"`
}

func (r *BrokersConfigured) apply(d *draft) {
	im := d.image
	all := map[model.NodeID]map[string]string{}
	maps.Copy(all, im.BrokerConfig)
	if all[r.Node] = r.Config; len(r.Config) == 0 {
		delete(all, r.Node)
	}
	if im.BrokerConfig = all; len(all) == 0 {
		im.BrokerConfig = nil
	}
	defaults := im.makeTopicDefaults()
	if defaults == im.defaults {
		return
	}
	im.defaults = defaults
	for id := range im.Topics.All() {
		t := d.ownTopic(id)
		was := t.MinISR()
		t.derive(defaults)
		now := t.MinISR()
		for i, p := range t.Partitions {
			if p.loweredMinISR(was) != p.loweredMinISR(now) {
				t.Partitions[i] = p.clone()
			}
		}
	}
}

// loweredMinISR is a topic's min ISR as it counts for this partition. See Image.MinISR.
func (p *Partition) loweredMinISR(ofTopic int) int {
	return max(1, min(ofTopic, len(p.Replicas)-len(p.Adding)))
}

// BrokerSetting returns what is set for a node, or else for the cluster. False: neither has the setting, so the node
// goes by what it was started with.
func (im *Image) BrokerSetting(node model.NodeID, name string) (value string, isSet bool) {
	if value, isSet = im.BrokerConfig[node][name]; !isSet {
		value, isSet = im.BrokerConfig[model.NoNode][name]
	}
	return value, isSet
}

// BrokerNumber is BrokerSetting for numbers, with started where nothing is set.
func (im *Image) BrokerNumber(node model.NodeID, name string, started int64) int64 {
	value, isSet := im.BrokerSetting(node, name)
	if !isSet {
		return started
	}
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		return n
	}
	n, _ := strconv.ParseFloat(value, 64) // It was checked when it was set.
	if n >= math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(math.Ceil(n))
}

// BrokerInt is BrokerNumber for settings of the type int.
func (im *Image) BrokerInt(node model.NodeID, name string, started int) int {
	return int(im.BrokerNumber(node, name, int64(started)))
}

// BrokerDuration is BrokerNumber for times, in the unit that the setting has.
func (im *Image) BrokerDuration(node model.NodeID, name string, started time.Duration) time.Duration {
	if _, isSet := im.BrokerSetting(node, name); !isSet {
		return started
	}
	k, _ := LookupBrokerKey(name)
	ms := im.BrokerNumber(node, name, 0) * max(1, k.unitMs)
	return time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// BrokerBool is BrokerSetting for booleans, with started where nothing is set.
func (im *Image) BrokerBool(node model.NodeID, name string, started bool) bool {
	if value, isSet := im.BrokerSetting(node, name); isSet {
		return value == "true"
	}
	return started
}

// ConfigSource says where the value of a setting comes from.
type ConfigSource string

// The sources, in the order in which they count.
const (
	SourceTopic   ConfigSource = "topic"
	SourceGroup   ConfigSource = "group"
	SourceBroker  ConfigSource = "broker"
	SourceCluster ConfigSource = "cluster"
	SourceStart   ConfigSource = "start" // a flag of the broker, or a fact about it
	SourceDefault ConfigSource = "default"
)

// ConfigValue is one of the values that a setting has in some place.
type ConfigValue struct {
	Name, Value string
	Source      ConfigSource
}

// BrokerValues lists the values that the named settings have on a node, the one that counts first. Started has what
// the node was started with, by the names of BrokerKeys.
func (im *Image) BrokerValues(node model.NodeID, started map[string]string, names ...string) []ConfigValue {
	var out []ConfigValue
	for _, name := range names {
		k, _ := LookupBrokerKey(name)
		if value, isSet := im.BrokerConfig[node][name]; isSet && node != model.NoNode {
			out = append(out, ConfigValue{name, value, SourceBroker})
		}
		if value, isSet := im.BrokerConfig[model.NoNode][name]; isSet {
			out = append(out, ConfigValue{name, value, SourceCluster})
		}
		if value, isSet := started[name]; isSet && (value != k.Default || k.HasNoDefault) {
			out = append(out, ConfigValue{name, value, SourceStart})
		}
		if !k.HasNoDefault {
			out = append(out, ConfigValue{name, k.Default, SourceDefault})
		}
	}
	return out
}
