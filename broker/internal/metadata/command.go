package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/text"
)

// Command is a change somebody asks for. Decide turns it into records or a
// refusal. Commands are plain JSON values, since any node may send one to the
// controller; EncodeCommand and DecodeCommand add the type name.
type Command interface{ command() }

// CheckText refuses a command of a client or an admin with a string that is not UTF-8. JSON would silently replace its
// bytes, and so give one name's settings, ACLs or quota to another. Call it before the command is sent anywhere.
func CheckText(cmd Command) error {
	s, isFound := text.FindInvalid(cmd)
	if !isFound {
		return nil
	}
	return refusal.New(refusal.InvalidArgument, "name",
		fmt.Sprintf("got %.80q, expected UTF-8: settings, ACLs, quotas and users are kept as text", s),
		"use a name or value in UTF-8")
}

// FormCluster writes the first image: the cluster id and the nodes that form
// it, all active (fenced until they register).
type FormCluster struct {
	Cluster model.ClusterID `json:"cluster"`
	Nodes   []NewNode       `json:"nodes"`
	Level   Level           `json:"level,omitempty"` // 0: the newest
	Voters  int             `json:"voters,omitempty"`
	// Security is how the first nodes have found each other.
	Security *Security `json:"security,omitempty"`
}

// NewNode is a node to be admitted.
type NewNode struct {
	// ID 0 asks for the next free one. A tombstoned or taken id is refused.
	ID          model.NodeID      `json:"id,omitempty"`
	Incarnation model.Incarnation `json:"incarnation"`
	Endpoints   Endpoints         `json:"endpoints"`
	Rack        string            `json:"rack,omitempty"`
	Version     string            `json:"version,omitempty"`
	Levels      Levels            `json:"levels,omitzero"` // that its build reads
	Key         []byte            `json:"key,omitempty"`   // see Node.Key
	// Replaces is a dead node that is decommissioned when this one joins; NoNode: none.
	Replaces model.NodeID `json:"replaces,omitempty"`
}

// AddNode admits a node in state joining. Repeating it with the same
// incarnation returns the same id. Result: NodeResult.
type AddNode struct {
	Node NewNode
	// Token is given by a node that joins by itself. The controller then activates it, too.
	Token *JoinProof `json:",omitempty"`
	// Voters is the wanted number from now on, when Token is given and nobody has set one.
	Voters int `json:",omitempty"`
}

// CreateJoinToken makes a token with which nodes can join by themselves.
type CreateJoinToken struct {
	Token JoinToken `json:"token"`
}

// RevokeJoinToken ends a token. Nodes that have joined with it stay.
type RevokeJoinToken struct {
	ID string `json:"id"`
}

// SetVoters has the controller keep so many voters by itself; 0: people choose them.
type SetVoters struct {
	Count int `json:"count"`
}

// ThrottleMoves sets how fast nodes give data to replicas outside the ISR.
type ThrottleMoves struct {
	Throttle MoveThrottle `json:"throttle"`
}

// SetBalancing says when the controller evens out the nodes by itself.
type SetBalancing struct {
	Balancing Balancing `json:"balancing"`
}

// Decommission has the controller drain nodes, take them out of the quorum and remove them, or
// with Cancel take them back, which is possible until they are leaving. Repeating it is fine.
type Decommission struct {
	Nodes  []model.NodeID `json:"nodes"`
	Cancel bool           `json:"cancel,omitempty"`
	Reason string         `json:"reason,omitempty"`
	// Voters is the wanted number from now on, when nobody has set one.
	Voters int `json:"voters,omitempty"`
	// PlacementRevision, when not zero, must be current.
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
}

// Serve has the controller make nodes active and give them their share of leaders and replicas. It is for
// new nodes and for those that were drained or cordoned. Repeating it is fine.
type Serve struct {
	Nodes []model.NodeID `json:"nodes"`
	// Voters is how many voters the controller keeps from now on, if nobody has set a number.
	Voters int `json:"voters,omitempty"`
}

// PursueGoal takes the next step of a node towards its goal, if From is still the goal.
type PursueGoal struct {
	ID   model.NodeID `json:"id"`
	From NodeGoal     `json:"from"`
}

// RegisterNode is what every node sends at each start. It gives a new epoch.
// Unless Clean, the node leaves the ISR of partitions whose topic does not sync
// before ack, except where it is the last member. It starts fenced.
// Result: NodeResult.
type RegisterNode struct {
	ID          model.NodeID      `json:"id"`
	Cluster     model.ClusterID   `json:"cluster"`
	Incarnation model.Incarnation `json:"incarnation"`
	Endpoints   Endpoints         `json:"endpoints"`
	Rack        string            `json:"rack,omitempty"`
	Version     string            `json:"version,omitempty"`
	Clean       bool              `json:"clean"` // the last stop was orderly
	ReplicasMax int               `json:"replicas_max,omitempty"`
	Levels      Levels            `json:"levels,omitzero"`
}

// ReportLevels corrects the levels that a registered node reads.
type ReportLevels struct {
	ID     model.NodeID    `json:"id"`
	Epoch  model.NodeEpoch `json:"epoch"`
	Levels Levels          `json:"levels"`
}

// RaiseLevel has the cluster write at a later level, once every member reads it. Result:
// LevelResult.
type RaiseLevel struct {
	To     Level `json:"to,omitempty"` // 0: the newest
	DryRun bool  `json:"dry_run,omitempty"`
}

// FenceNode takes a node out of leadership and of every ISR where it is not the
// last member, and elects new leaders, in one batch. No-op when already fenced
// or when Epoch is not current. StopLeading alone (controlled shutdown) does the
// same for a live node.
type FenceNode struct {
	ID     model.NodeID    `json:"id"`
	Epoch  model.NodeEpoch `json:"epoch"`
	Reason string          `json:"reason"`
}

// UnfenceNode lets a node with this epoch lead and join ISRs; offline
// partitions whose ISR holds it get it as leader.
type UnfenceNode struct {
	ID    model.NodeID    `json:"id"`
	Epoch model.NodeEpoch `json:"epoch"`
}

// Propagate goes on with telling partitions of changes of nodes that concern more of them
// than fit one change. To be repeated while Image.Propagating has nodes.
type Propagate struct{}

// SetNodeState activates, cordons or marks a node. Refused where the present
// state does not allow it.
// PlacementRevision, when not zero, must be current.
type SetNodeState struct {
	ID                model.NodeID   `json:"id"`
	State             NodeState      `json:"state"`
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
	Reason            string         `json:"reason,omitempty"`
}

// RemoveNode tombstones a node. Refused, with each blocker named, while it
// holds a replica, leads, is retiring a copy or has a live operation. To be repeated
// while the result is a RemoveResult that says so.
// PlacementRevision, when not zero, must be current.
type RemoveNode struct {
	ID                model.NodeID   `json:"id"`
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
	Reason            string         `json:"reason,omitempty"`
}

// CreateNamespace and DeleteNamespace manage namespaces. The default namespace
// cannot be deleted, nor one that holds topics.
type CreateNamespace struct {
	Name string `json:"name"`
}

// DeleteNamespace removes an empty namespace. PlacementRevision, when not zero,
// must be current.
type DeleteNamespace struct {
	Name              string         `json:"name"`
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
}

// CreateTopic makes a topic and places its partitions. Result: TopicResult.
type CreateTopic struct {
	Name       model.TopicName `json:"name"`
	Partitions int             `json:"partitions"` // 0: 1
	// Replicas 0 means the dispatch default (3 or 1) lowered to the number of
	// eligible nodes, with the default kept as DesiredReplicas; an explicit
	// number above the eligible nodes is refused.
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

// DeleteTopic removes a topic, its partitions and its part of running moves.
// PlacementRevision, when not zero, must be current.
type DeleteTopic struct {
	Name              model.TopicName `json:"name,omitzero"`
	ID                model.TopicID   `json:"id,omitzero"` // instead of Name
	PlacementRevision model.Revision  `json:"placement_revision,omitempty"`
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

// ListChange adds the elements of Value, which commas part, to a setting that is a list, or removes them.
type ListChange struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Remove bool   `json:"remove,omitempty"`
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
	// ValidateOnly decides and writes nothing.
	ValidateOnly bool `json:"validate_only,omitempty"`
}

// AlterISR is how a leader proposes ISR changes (KIP-497, KIP-903). Each change
// succeeds or is refused alone. Result: AlterISRResult.
type AlterISR struct {
	Leader  model.NodeID    `json:"leader"`
	Epoch   model.NodeEpoch `json:"epoch"` // of the leader's node
	Changes []ISRChange     `json:"changes"`
}

// ISRChange is the wanted ISR of one partition with the node epoch of each
// member, fenced on leader epoch and partition epoch.
type ISRChange struct {
	Partition      model.Partition      `json:"partition"`
	LeaderEpoch    model.LeaderEpoch    `json:"leader_epoch"`
	PartitionEpoch model.PartitionEpoch `json:"partition_epoch"`
	ISR            []ISRMember          `json:"isr"`
}

// ISRMember is a node at the epoch under which the leader saw it fetch.
type ISRMember struct {
	Node  model.NodeID    `json:"node"`
	Epoch model.NodeEpoch `json:"epoch"`
}

// ElectLeaders hands partition leaderships over. Each is refused alone unless
// the wanted leader is an unfenced member of the ISR. Result: ElectResult.
type ElectLeaders struct {
	Elections []Election `json:"elections"`
	// AcceptLoss, which a person asks for, takes any live replica that can be written as the leader of
	// a partition that has none. Records that only others hold are lost.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// Election is one wanted hand-over. Leader NoNode means the best choice by
// itself (preferred first).
type Election struct {
	Partition model.Partition `json:"partition"`
	Leader    model.NodeID    `json:"leader"`
}

// AllocateProducers reserves a block of producer ids for a node.
// Result: ProducersResult.
type AllocateProducers struct {
	Node  model.NodeID `json:"node"`
	Count int          `json:"count"`
}

// StartOperation makes a plan durable. A live operation with the same Key is
// returned instead (Attached). Fenced on PlacementRevision. An unload also sets
// the node draining. Result: OperationResult.
type StartOperation struct {
	Kind              OperationKind  `json:"kind"`
	Subject           string         `json:"subject,omitempty"`
	Actor             string         `json:"actor,omitempty"`
	Key               string         `json:"key"`
	Node              model.NodeID   `json:"node,omitempty"`
	Moves             []*Move        `json:"moves,omitempty"`
	PlacementRevision model.Revision `json:"placement_revision"`
}

// ExtendOperation adds moves to a live unload or rebalance whose plan is used up while there is more
// to do: the cluster has changed since, or the plan was cut.
type ExtendOperation struct {
	Operation model.OperationID `json:"operation"`
	Moves     []*Move           `json:"moves"`
}

// AdvanceMove takes one move one stage on: planned -> adding (or the hand-over),
// adding -> switched (one record; needs every adding node in the ISR and
// |ISR minus removing| >= min ISR), switched -> done (when Retiring is empty).
// Refused, unchanged, when the conditions do not hold.
type AdvanceMove struct {
	Operation model.OperationID `json:"operation"`
	Partition model.Partition   `json:"partition"`
	To        MoveState         `json:"to"` // adding, switched, done, cancelled or failed
	Reason    string            `json:"reason,omitempty"`
}

// FinishOperation sets a final or blocked state (or running again). An unload
// that succeeds also sets its node drained.
type FinishOperation struct {
	Operation model.OperationID `json:"operation"`
	State     OperationState    `json:"state"`
	Reason    string            `json:"reason,omitempty"`
	Message   string            `json:"message,omitempty"`
}

// CancelOperation asks a live operation to stop: planned moves are dropped,
// adding ones reverted, switched ones finish. A new copy stays where min ISR needs it.
type CancelOperation struct {
	Operation model.OperationID `json:"operation"`
	Actor     string            `json:"actor,omitempty"`
}

// Reassign has partitions moved to replicas that somebody chose. Each change is taken or refused
// by itself. A move that is under way is taken back first, whoever started it; one with the same
// aim goes on. Result: ReassignResult.
type Reassign struct {
	Actor   string         `json:"actor,omitempty"`
	Changes []Reassignment `json:"changes"`
	// KeepFactor refuses to change how many replicas a partition has.
	KeepFactor bool `json:"keep_factor,omitempty"`
}

// Reassignment is what one partition is to have.
type Reassignment struct {
	Partition model.Partition `json:"partition"`
	// To has the preferred leader first. None: the move under way is taken back and no other begun.
	To []model.NodeID `json:"to,omitempty"`
}

// ReplicaRetired is a node's word that it gave up its copies: of partitions after a
// switch, and of topics that were deleted.
type ReplicaRetired struct {
	Node       model.NodeID      `json:"node"`
	Epoch      model.NodeEpoch   `json:"epoch"`
	Partitions []model.Partition `json:"partitions"`
	Topics     []model.TopicID   `json:"topics,omitempty"`
}

// ReportCopies is a node's word on copies that may not lead like the others, or may do
// so again. A node sends it for each copy that is not whole, before the copy leads or
// follows. The controller elects others then, and the copy comes back by catching up.
// Result: ReportResult.
type ReportCopies struct {
	Node   model.NodeID    `json:"node"`
	Epoch  model.NodeEpoch `json:"epoch"`
	Copies []CopyReport    `json:"copies"`
}

// CopyReport is the state of one copy and how far its log reaches.
type CopyReport struct {
	Partition model.Partition   `json:"partition"`
	State     CopyState         `json:"state,omitempty"`
	Epoch     model.LeaderEpoch `json:"epoch"` // of the last record
	End       model.Offset      `json:"end"`   // log end offset
}

// Results. A command without one returns nil.
type (
	// NodeResult is the node as admitted or registered.
	NodeResult struct {
		ID    model.NodeID    `json:"id"`
		Epoch model.NodeEpoch `json:"epoch"`
	}
	// LevelResult is the level that the cluster writes, or would on a dry run.
	LevelResult struct {
		Level Level `json:"level"`
	}
	// RemoveResult: the node had more copies to be forgotten than fit one change, and
	// is not removed yet.
	RemoveResult struct {
		Unfinished bool `json:"unfinished"`
	}
	// TopicResult is the topic as created or changed. On ValidateOnly the topic is as it would be.
	TopicResult struct {
		Topic *Topic `json:"topic"`
	}
	// OperationResult is the operation, attached to or new.
	OperationResult struct {
		ID       model.OperationID `json:"id"`
		Attached bool              `json:"attached"`
	}
	// ReassignResult has one refusal per change, in order; nil is success. Operation is 0 when
	// nothing has to be moved.
	ReassignResult struct {
		Operation model.OperationID  `json:"operation,omitempty"`
		Refusals  []*refusal.Refusal `json:"refusals"`
	}
	// AlterISRResult has one entry per change, in order; Refusal nil is success.
	AlterISRResult struct {
		Changes []ISRChangeResult `json:"changes"`
	}
	// ISRChangeResult is the partition as it now stands, or why not.
	ISRChangeResult struct {
		Partition model.Partition `json:"partition"`
		State     *Partition      `json:"state,omitempty"`
		Refusal   string          `json:"refusal,omitempty"` // a refusal.Reason
	}
	// ElectResult has one reason per election, in order; "" is success.
	ElectResult struct {
		Refusals []string `json:"refusals"`
	}
	// ReportResult has one partition epoch per copy, in order: from it on, the
	// metadata takes the report into account.
	ReportResult struct {
		Decided []model.PartitionEpoch `json:"decided"`
	}
	// ProducersResult is the reserved block [First, First+Count).
	ProducersResult struct {
		First model.ProducerID `json:"first"`
		Count int              `json:"count"`
	}
)

func (*FormCluster) command()       {}
func (*AddNode) command()           {}
func (*RegisterNode) command()      {}
func (*CreateJoinToken) command()   {}
func (*RevokeJoinToken) command()   {}
func (*SetVoters) command()         {}
func (*ThrottleMoves) command()     {}
func (*SetBalancing) command()      {}
func (*Decommission) command()      {}
func (*Serve) command()             {}
func (*PursueGoal) command()        {}
func (*ReportLevels) command()      {}
func (*RaiseLevel) command()        {}
func (*FenceNode) command()         {}
func (*UnfenceNode) command()       {}
func (*Propagate) command()         {}
func (*SetNodeState) command()      {}
func (*RemoveNode) command()        {}
func (*CreateNamespace) command()   {}
func (*DeleteNamespace) command()   {}
func (*CreateTopic) command()       {}
func (*DeleteTopic) command()       {}
func (*AlterTopic) command()        {}
func (*AddPartitions) command()     {}
func (*AlterISR) command()          {}
func (*ElectLeaders) command()      {}
func (*AllocateProducers) command() {}
func (*StartOperation) command()    {}
func (*ExtendOperation) command()   {}
func (*AdvanceMove) command()       {}
func (*FinishOperation) command()   {}
func (*CancelOperation) command()   {}
func (*Reassign) command()          {}
func (*ReplicaRetired) command()    {}
func (*ReportCopies) command()      {}
