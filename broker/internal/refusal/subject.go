package refusal

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Subject is what a finding or a refusal is about, for programs. Fields that do not apply are zero.
type Subject struct {
	Broker    model.NodeID      `json:"broker,omitempty"`
	Topic     model.TopicName   `json:"topic,omitzero"`
	Operation model.OperationID `json:"operation,omitempty"`
	Group     string            `json:"group,omitempty"`
}

// Object is a subject with the name that people see, such as "node 4". The quorum has a name only.
type Object struct {
	Name string
	Subject
}

// OfNode names a node.
func OfNode(id model.NodeID) Object { return Object{"node " + id.String(), Subject{Broker: id}} }

// OfTopic names a topic.
func OfTopic(name model.TopicName) Object {
	return Object{"topic " + name.String(), Subject{Topic: name}}
}

// OfPartition names a partition. Its subject is the topic.
func OfPartition(topic model.TopicName, index int32) Object {
	return Object{fmt.Sprintf("partition %s-%d", topic, index), Subject{Topic: topic}}
}

// OfGroup names a group of any type.
func OfGroup[ID ~string](id ID) Object { return Object{string(id), Subject{Group: string(id)}} }

// OfOperation names an operation.
func OfOperation(id model.OperationID) Object { return Object{id.String(), Subject{Operation: id}} }

// Named is what can stand as the subject of a refusal. Give the id itself, not its String, so that it keeps its type.
type Named interface {
	string | Object | model.NodeID | model.TopicName | model.OperationID
}

func objectOf[S Named](subject S) Object {
	switch s := any(subject).(type) {
	case Object:
		return s
	case model.NodeID:
		return Object{s.String(), Subject{Broker: s}}
	case model.TopicName:
		return Object{s.String(), Subject{Topic: s}}
	case model.OperationID:
		return OfOperation(s)
	}
	return Object{Name: any(subject).(string)}
}

// Action is a request that front ends can offer as a tool call or a button. The values are those of
// adminv1.NextAction_Action.
type Action string

// The actions.
const (
	Add            Action = "ADD"
	Activate       Action = "ACTIVATE"
	Uncordon       Action = "UNCORDON"
	Drain          Action = "DRAIN"
	Decommission   Action = "DECOMMISSION"
	Replace        Action = "REPLACE"
	ShowOperation  Action = "SHOW_OPERATION"
	ShowTopic      Action = "SHOW_TOPIC"
	ShowGroup      Action = "SHOW_GROUP"
	ListOperations Action = "LIST_OPERATIONS"
	ListTopics     Action = "LIST_TOPICS"
	ListGroups     Action = "LIST_GROUPS"
	ListBrokers    Action = "LIST_BROKERS"
)

// Next is the advice as a request, where it is one.
type Next struct {
	Do Action  `json:"do"`
	On Subject `json:"on"`
}

// OnNode is an action on a node.
func (a Action) OnNode(id model.NodeID) Next { return Next{Do: a, On: Subject{Broker: id}} }

// OnOperation is an action on an operation.
func (a Action) OnOperation(id model.OperationID) Next {
	return Next{Do: a, On: Subject{Operation: id}}
}

// Then gives a new refusal its next action, which is on the refusal's own subject, and returns the refusal.
func (r *Refusal) Then(do Action) *Refusal { return r.ThenDo(Next{Do: do, On: r.About}) }

// ThenDo is Then for an action on another subject.
func (r *Refusal) ThenDo(next Next) *Refusal {
	r.Next = next
	return r
}
