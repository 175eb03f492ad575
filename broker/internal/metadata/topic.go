package metadata

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/home"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&CreateTopic{}, "create_topic")
	registerResult(&TopicResult{}, "topic")
	registerRecord(&TopicCreated{}, "topic_created")
}

// CreateTopic makes a topic and places its partitions. Result: TopicResult.
type CreateTopic struct {
	Name       model.TopicName `json:"name"`
	Partitions int             `json:"partitions"` // 0: 1
	// Replicas 0 means the dispatch default (3 or 1), which is kept as DesiredReplicas. The partitions may begin with
	// fewer: see Image.spread. An explicit number above the eligible nodes is refused.
	Replicas int `json:"replicas"`
	// DesiredReplicas, with Replicas 0, takes the place of the dispatch default.
	DesiredReplicas int               `json:"desired_replicas,omitempty"`
	Dispatch        Dispatch          `json:"dispatch,omitempty"` // "": reliable
	Config          map[string]string `json:"config,omitempty"`
	// Assignment, when given, is the replica list of each partition.
	Assignment [][]model.NodeID `json:"assignment,omitempty"`
	// Follows, when given, makes a standby of another topic, with as many partitions as that has.
	Follows *Source `json:"follows,omitempty"`
	// ValidateOnly decides and writes nothing.
	ValidateOnly bool `json:"validate_only,omitempty"`
}

const (
	// TopicPartitionsMax is how many partitions a topic may have, and ReplicasMax how many
	// replicas each.
	TopicPartitionsMax = 10_000
	ReplicasMax        = 32
	// reliableReplicas is the replication factor of reliable topics by default.
	reliableReplicas = 3
)

// ClusterPartitionsMax is how many partitions a cluster carries: as many as its
// restarts, fences and changes of controller have been measured with.
const ClusterPartitionsMax = 100_000

const fewerPartitions = "use fewer partitions, or delete topics whose records are not needed"

// judgeRoom refuses partitions beyond what the cluster carries, and beyond what a node can
// keep open: it would not come back from its next restart.
func judgeRoom(im *Image, name model.TopicName, assignment [][]model.NodeID) error {
	if more := len(assignment); im.PartitionCount()+more > ClusterPartitionsMax {
		return refusal.New(refusal.TooManyPartitions, name,
			fmt.Sprintf("the cluster has %d partitions, and with %d more it would have more than %d", im.PartitionCount(), more, ClusterPartitionsMax), fewerPartitions)
	}
	more := map[model.NodeID]int{}
	for _, replicas := range assignment {
		for _, id := range replicas {
			more[id]++
		}
	}
	return judgeNodes(im, name, more)
}

// judgeNodes refuses more replicas than a node can keep open.
func judgeNodes(im *Image, name model.TopicName, more map[model.NodeID]int) error {
	for _, n := range im.SortedNodes() {
		if has := im.NodeLoad(n.ID).Replicas; more[n.ID] > 0 && n.ReplicasMax > 0 && has+more[n.ID] > n.ReplicasMax {
			return refusal.New(refusal.TooManyPartitions, name,
				fmt.Sprintf("node %d has %d replicas, and with %d more it would have more than the %d that its limit on open files allows",
					n.ID, has, more[n.ID], n.ReplicasMax),
				fewerPartitions+", or raise the limit (ulimit -n) and restart the node")
		}
	}
	return nil
}

func (c *CreateTopic) decide(im *Image, env Env) (Decision, error) {
	given := *c
	given.Config = canonical(c.Config, LookupConfig)
	c = &given
	var deleted Decision
	var err error
	if old := im.replacedBy(c); old != nil {
		deleted, err = (&DeleteTopic{ID: old.ID}).decide(im, env)
	} else {
		err = judgeTopicName(im, c.Name)
	}
	if err != nil {
		return Decision{}, err
	}
	c, err = im.follow(fitRestored(c))
	if err != nil {
		return Decision{}, err
	}
	dispatch := cmp.Or(c.Dispatch, Reliable)
	if dispatch != Reliable && dispatch != NonReliable {
		return Decision{}, refusal.New(refusal.InvalidArgument, "dispatch strategy",
			fmt.Sprintf("dispatch strategy is %q, expected reliable or non_reliable", dispatch), "")
	}
	// A backup or a source may hold values that are not taken any more, and has no policy where it had the built-in one.
	config, had := c.Config, c.Config
	if c.Follows == nil && !c.Name.IsInternal() && !(&Topic{Config: config}).Restoring() {
		config, had = im.withDefaultTiering(im.withDefaultCleanup(config)), nil
	}
	if err := checkChanged(had, config); err != nil {
		return Decision{}, err
	}
	if err := im.judgeTiering(false, config); err != nil {
		return Decision{}, err
	}
	t := &Topic{
		ID: env.NewUUID(), Name: c.Name, Dispatch: dispatch, Config: config, CreatedAt: env.Now, Follows: c.Follows,
	}
	assignment, err := assignTopic(im, c, t, env)
	if err != nil {
		return Decision{}, err
	}
	if err := judgeRoom(im, c.Name, assignment); err != nil {
		return Decision{}, err
	}
	t.Partitions = im.newPartitions(t, assignment)
	d := Decision{Result: &TopicResult{Topic: im.WithDefaults(t)}}
	if !c.ValidateOnly {
		d.Records = append(deleted.Records, &TopicCreated{Topic: t})
	}
	return d, nil
}

// newPartitions are the next partitions of a topic, with these replicas.
func (im *Image) newPartitions(t *Topic, assignment [][]model.NodeID) []*Partition {
	out := make([]*Partition, len(assignment))
	for i, replicas := range assignment {
		out[i] = &Partition{
			ID:       model.Partition{Topic: t.ID, Index: int32(len(t.Partitions) + i)},
			Replicas: replicas, ISR: liveMembers(im, replicas),
		}
		out[i].Leader = im.ChooseLeader(out[i])
	}
	return out
}

func liveMembers(im *Image, replicas []model.NodeID) []model.NodeID {
	isr := slices.DeleteFunc(slices.Clone(replicas), func(id model.NodeID) bool { return !im.Unfenced(id) })
	return model.SortNodes(isr)
}

func judgeTopicName(im *Image, name model.TopicName) error {
	if err := name.Check(); err != nil {
		return refusal.New(refusal.InvalidName, name.String(), err.Error(), "choose another name")
	}
	if im.Namespaces[name.Namespace] == nil {
		return refusal.New(refusal.NamespaceNotFound, name.Namespace,
			fmt.Sprintf("namespace %q does not exist", name.Namespace), fmt.Sprintf("`namespaces create %s` first", name.Namespace))
	}
	if im.Topic(name) != nil {
		return refusal.New(refusal.TopicExists, name, fmt.Sprintf("topic %s exists", name), "use it, or choose another name")
	}
	if t := im.Topics.Get(im.topicByLooks.Get(looks(name))); t != nil {
		return refusal.New(refusal.NameCollision, name,
			fmt.Sprintf("topic %s would look like %s to Kafka clients ('.' and '_' count as the same)", name, t.Name), "choose another name")
	}
	return nil
}

// assignTopic gives the replica list of every partition, and sets the topic's
// desired replicas.
func assignTopic(im *Image, c *CreateTopic, t *Topic, env Env) ([][]model.NodeID, error) {
	if len(c.Assignment) > 0 {
		return assignAsGiven(im, c, t)
	}
	partitions := c.Partitions
	if partitions == 0 {
		partitions = im.BrokerInt(model.NoNode, BrokerPartitions, 1)
	}
	if partitions < 1 || partitions > TopicPartitionsMax {
		return nil, refusal.New(refusal.InvalidPartition, c.Name,
			fmt.Sprintf("%d partitions, expected 1 to %d", partitions, TopicPartitionsMax), "")
	}
	eligible := im.apart(im.eligibleNodes(), c.Follows, max(c.Replicas, c.DesiredReplicas))
	replicas := c.Replicas
	switch {
	case min(replicas, c.DesiredReplicas) < 0 || max(replicas, c.DesiredReplicas) > ReplicasMax:
		return nil, refusal.New(refusal.InvalidReplicas, c.Name,
			fmt.Sprintf("replication factor is %d, expected 1 to %d", replicas, ReplicasMax), "")
	case len(eligible) > 0 && replicas > len(eligible):
		return nil, refusal.New(refusal.InvalidReplicas, c.Name,
			fmt.Sprintf("replication factor is %d, but only %d nodes are active and alive", replicas, len(eligible)),
			"lower it, or add nodes")
	}
	t.DesiredReplicas = replicas
	if replicas == 0 {
		t.DesiredReplicas = 1
		if t.Dispatch == Reliable {
			t.DesiredReplicas = reliableReplicas
		}
		if t.Dispatch == Reliable && !t.Name.IsInternal() {
			t.DesiredReplicas = im.BrokerInt(model.NoNode, BrokerReplicas, reliableReplicas)
		}
		if c.DesiredReplicas != 0 {
			t.DesiredReplicas = c.DesiredReplicas
		}
	}
	return im.spread(t, partitions, eligible, env)
}

func assignAsGiven(im *Image, c *CreateTopic, t *Topic) ([][]model.NodeID, error) {
	if len(c.Assignment) > TopicPartitionsMax {
		return nil, refusal.New(refusal.InvalidPartition, c.Name, fmt.Sprintf("%d partitions, at most %d", len(c.Assignment), TopicPartitionsMax), "")
	}
	t.DesiredReplicas = len(c.Assignment[0])
	return c.Assignment, judgeAssignment(im, t, c.Assignment)
}

// judgeAssignment checks the replicas that somebody chose for the next partitions of a topic.
func judgeAssignment(im *Image, t *Topic, assignment [][]model.NodeID) error {
	for i, replicas := range assignment {
		partition := len(t.Partitions) + i
		seen := map[model.NodeID]bool{}
		for _, id := range replicas {
			if seen[id] || !im.CanPlace(id) {
				return refusal.New(refusal.InvalidReplicas, t.Name,
					fmt.Sprintf("partition %d: node %d is named twice, or is not active and alive", partition, id), "see `cluster members`")
			}
			seen[id] = true
		}
		if len(replicas) == 0 || len(replicas) != t.DesiredReplicas {
			return refusal.New(refusal.InvalidReplicas, t.Name,
				fmt.Sprintf("partition %d has %d replicas, the topic has %d", partition, len(replicas), t.DesiredReplicas), "give each the same number, at least 1")
		}
	}
	return nil
}

// homes describes the eligible nodes to the planner, for new partitions of a topic.
func (im *Image) homes(eligible []*Node, t *Topic, env Env) []home.Node {
	var pressures map[model.NodeID]home.Pressure
	if env.Pressures != nil {
		pressures = env.Pressures()
	}
	ofTopic := map[model.NodeID]Load{}
	count(ofTopic, t.Partitions, 1)
	nodes := make([]home.Node, len(eligible))
	for i, n := range eligible {
		all := im.NodeLoad(n.ID)
		nodes[i] = home.Node{
			ID: n.ID, Rack: n.Rack, ReplicasMax: n.ReplicasMax, Pressure: pressures[n.ID], IsUnreachable: n.IsUnreachable,
			Replicas: home.Count{All: all.Replicas, OfTopic: ofTopic[n.ID].Replicas},
			Leaders:  home.Count{All: all.Leaders, OfTopic: ofTopic[n.ID].Leaders},
		}
	}
	return nodes
}

// named finds the topic that a command is about, by its id where that is given.
func (im *Image) named(id model.TopicID, name model.TopicName) (*Topic, error) {
	t := im.Topics.Get(id)
	if id.IsZero() {
		t = im.Topic(name)
	}
	if t == nil {
		return nil, refusal.New(refusal.TopicNotFound, name, "the topic does not exist",
			"see `topics list`").Then(refusal.ListTopics)
	}
	return t, nil
}

// TopicResult is the topic as created or changed. On ValidateOnly the topic is as it would be.
type TopicResult struct {
	Topic *Topic `json:"topic"`
}

// TopicCreated is a new topic with all its partitions.
type TopicCreated struct {
	Topic *Topic `json:"topic"`
}

func (r *TopicCreated) apply(d *draft) {
	t := *r.Topic
	t.derive(d.image.defaults)
	d.image.Topics = d.image.Topics.With(t.ID, &t)
	d.image.index(&t)
	d.count(r.Topic.Partitions, 1)
	d.topicOwned[r.Topic.ID] = false
	d.followTiering(t.ID)
	d.placementChanged()
}
