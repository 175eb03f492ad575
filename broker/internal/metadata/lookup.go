package metadata

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// Topic finds a topic by full name, or nil.
func (im *Image) Topic(name model.TopicName) *Topic {
	t := im.TopicByKafkaName(name.Kafka())
	if t == nil || t.Name != name {
		return nil
	}
	return t
}

// TopicByKafkaName finds a topic by the name Kafka clients use, or nil.
func (im *Image) TopicByKafkaName(name string) *Topic {
	id, ok := im.topicByKafka.Lookup(name)
	if !ok {
		return nil
	}
	return im.Topics.Get(id)
}

// ParseTopicName reads either name of a topic. A Kafka name stands for the topic that has it, or else for the one that
// a Kafka client would create under it.
func (im *Image) ParseTopicName(text string) (model.TopicName, error) {
	if t := im.TopicByKafkaName(text); t != nil {
		return t.Name, nil
	}
	n, err := names.ParseTopic(text, im.HasNamespace)
	return model.TopicName(n), err
}

// HasNamespace reports whether there is a namespace of this name.
func (im *Image) HasNamespace(name string) bool { return im.Namespaces[name] != nil }

// Partition finds a partition, or nil.
func (im *Image) Partition(id model.Partition) *Partition {
	t := im.Topics.Get(id.Topic)
	if t == nil || id.Index < 0 || int(id.Index) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[id.Index]
}

// SortedTopics lists the topics by full name.
func (im *Image) SortedTopics() []*Topic {
	out := slices.Collect(im.Topics.Values())
	slices.SortFunc(out, compareNames)
	return out
}

// SortedPartitions lists every partition, by topic name and index.
func (im *Image) SortedPartitions() []*Partition { return partitionsOf(im.SortedTopics()) }

func partitionsOf(topics []*Topic) []*Partition {
	var out []*Partition
	for _, t := range topics {
		out = append(out, t.Partitions...)
	}
	return out
}

// SortedNodes lists the nodes by id.
func (im *Image) SortedNodes() []*Node {
	out := slices.Collect(maps.Values(im.Nodes))
	slices.SortFunc(out, func(a, b *Node) int { return int(a.ID) - int(b.ID) })
	return out
}

// SortedOperations lists the operations, oldest first.
func (im *Image) SortedOperations() []*Operation {
	out := slices.Collect(maps.Values(im.Operations))
	slices.SortFunc(out, func(a, b *Operation) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return out
}

// LiveOperations lists the operations that are not done, oldest first.
func (im *Image) LiveOperations() []*Operation {
	var live []*Operation
	for _, o := range im.Operations {
		if !o.State.Done() {
			live = append(live, o)
		}
	}
	slices.SortFunc(live, func(a, b *Operation) int { return cmp.Compare(a.ID, b.ID) })
	return live
}

// ActiveNodes lists the nodes in state active, by id, fenced or not.
func (im *Image) ActiveNodes() []*Node {
	return slices.DeleteFunc(im.SortedNodes(), func(n *Node) bool { return n.State != NodeActive })
}

// CanPlace reports whether a node may take a new replica now.
func (im *Image) CanPlace(id model.NodeID) bool {
	n := im.Nodes[id]
	return n != nil && n.State == NodeActive && !n.Fenced
}

// Unfenced reports whether a node may lead.
func (im *Image) Unfenced(id model.NodeID) bool {
	n := im.Nodes[id]
	return n != nil && !n.Fenced
}

// Load is what one node holds.
type Load struct {
	Leaders  int
	Replicas int
	Retiring int // copies not yet given up after a switch
}

// NodeLoad is what a node holds.
func (im *Image) NodeLoad(id model.NodeID) Load { return im.loads[id] }

// count adds partitions to what the nodes hold, or takes them off with -1.
func count(loads map[model.NodeID]Load, partitions []*Partition, by int) {
	for _, p := range partitions {
		l := loads[p.Leader]
		l.Leaders += by
		setLoad(loads, p.Leader, l)
		for _, id := range p.Replicas {
			l := loads[id]
			l.Replicas += by
			setLoad(loads, id, l)
		}
		for _, id := range p.Retiring {
			l := loads[id]
			l.Retiring += by
			setLoad(loads, id, l)
		}
	}
}

// setLoad keeps no entry for a node that holds nothing, or each removed node would leave one.
func setLoad(loads map[model.NodeID]Load, id model.NodeID, l Load) {
	if l == (Load{}) {
		delete(loads, id)
		return
	}
	loads[id] = l
}

// PartitionCount is how many partitions there are.
func (im *Image) PartitionCount() int { return im.partitions }

// MinISR is the in-sync count that a partition of this topic needs before it
// commits: the topic's min.insync.replicas, lowered to the number of replicas
// that the partition has had before any running move adds to it.
func (im *Image) MinISR(p *Partition) int {
	t := im.Topics.Get(p.ID.Topic)
	if t == nil {
		return 1
	}
	return t.MinISROf(p)
}
