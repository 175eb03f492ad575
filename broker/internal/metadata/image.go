package metadata

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/trie"
)

// Image is the whole control-plane state at one revision. It is immutable once
// published: Apply copies what it changes. Every node holds one.
type Image struct {
	Cluster  model.ClusterID `json:"cluster"`
	Revision model.Revision  `json:"revision"`
	// PlacementRevision is the revision of the last change to replica sets, node
	// states, node membership or topic existence. Plans are fenced on it.
	PlacementRevision model.Revision `json:"placement_revision"`
	// Lineage changes when the cluster is recovered from the loss of its quorum; see Recover.
	Lineage model.Lineage `json:"lineage,omitempty"`
	// Level is what the members write for each other; 0 before the cluster is formed.
	Level Level `json:"level,omitempty"`

	NextNode      model.NodeID      `json:"next_node"`
	NextProducer  model.ProducerID  `json:"next_producer"`
	NextOperation model.OperationID `json:"next_operation"`

	Nodes      map[model.NodeID]*Node           `json:"nodes"`
	Tombstones map[model.NodeID]*Tombstone      `json:"tombstones"`
	Namespaces map[string]*Namespace            `json:"namespaces"`
	Topics     trie.Map[model.TopicID, *Topic]  `json:"topics"`
	Operations map[model.OperationID]*Operation `json:"operations"`
	// Deleted are topics that some nodes may still hold data of: a node that was away
	// when a topic was deleted learns here that its copies may go. Sorted nodes.
	Deleted trie.Map[model.TopicID, []model.NodeID] `json:"deleted,omitzero"`
	// Groups has the explicit settings of consumer and share groups, by group.
	Groups map[string]map[string]string `json:"groups,omitempty"`
	// BrokerConfig has the settings that were changed while brokers ran: by broker, and under model.NoNode the
	// cluster's.
	BrokerConfig map[model.NodeID]map[string]string `json:"broker_config,omitempty"`

	// Security is how nodes and clients connect; nil: without TLS.
	Security *Security `json:"security,omitempty"`
	// Voters is how many voters the controller keeps by itself; 0: people choose them.
	Voters int `json:"voters,omitempty"`
	// MoveThrottle is how fast nodes give data to replicas outside the ISR.
	MoveThrottle MoveThrottle `json:"move_throttle,omitzero"`
	// Balancing is when the controller evens out the nodes by itself.
	Balancing Balancing `json:"balancing,omitzero"`
	// Tier is the remote store; nil: the cluster has none.
	Tier *Tier `json:"tier,omitempty"`
	// CompactionHolds are those of backups that run, or that died a short time ago.
	CompactionHolds []CompactionHold `json:"compaction_holds,omitempty"`
	// JoinTokens are good until they expire or are used up; expired ones are dropped when the
	// next is made.
	JoinTokens map[string]*JoinToken `json:"join_tokens,omitempty"`
	// Receipts let the latest admin requests be repeated. Level 6.
	Receipts Receipts `json:"receipts,omitzero"`

	// Access says who may do what. Its pointer changes only with a row, so decisions may be kept by it.
	Access *access.State `json:"access"`

	// Derived from Topics: by the name Kafka clients use and by what it looks like to
	// them, the number of partitions, and what each node holds.
	topicByKafka trie.Map[string, model.TopicID]
	topicByLooks trie.Map[string, model.TopicID]
	partitions   int
	loads        map[model.NodeID]Load
	held         holdings
	topicsIn     trie.Map[string, int] // how many each namespace has
	// untiered has the topics that are not tiered, and have the setting that lets tiering be switched off.
	untiered trie.Map[model.TopicID, struct{}]
	// defaults is derived from BrokerConfig; nil: topics inherit nothing.
	defaults *topicDefaults
}

// NodeState is a node's place in its life. It says nothing of liveness (Fenced)
// or of quorum membership (which raft's configuration holds).
type NodeState string

// The states, in order of life.
const (
	NodeJoining  NodeState = "joining"  // admitted; takes no replicas yet
	NodeActive   NodeState = "active"   // takes replicas and leads
	NodeCordoned NodeState = "cordoned" // keeps what it has, takes no new replica
	NodeDraining NodeState = "draining" // gives its leaders away, and its replicas by an unload or by stages
	NodeDrained  NodeState = "drained"  // unloaded; still a member
	NodeLeaving  NodeState = "leaving"  // being decommissioned or removed
)

// Node is one registered member.
type Node struct {
	ID          model.NodeID      `json:"id"`
	Incarnation model.Incarnation `json:"incarnation"`
	// Epoch is the revision of its latest registration; 0 before the first.
	Epoch model.NodeEpoch `json:"epoch"`
	State NodeState       `json:"state"`
	// Goal is where the controller brings the node by itself.
	Goal NodeGoal `json:"goal,omitempty"`
	// Replaces is a node that the controller decommissions once this one is active; NoNode: none.
	Replaces model.NodeID `json:"replaces,omitempty"`
	// Fenced: may not lead nor be in a new ISR. Nodes start fenced and are
	// unfenced when they heartbeat with their current epoch.
	Fenced bool `json:"fenced"`
	// Propagation is what its partitions have not been told yet; see Propagate.
	Propagation Propagation `json:"propagation,omitempty"`
	// Lost: it was given up when the cluster was recovered, and is never let in again.
	Lost bool `json:"lost,omitempty"`
	// IsUnreachable says that clients cannot reach the node at an advertised address. It is elected only where no other
	// replica can be.
	IsUnreachable bool `json:"unreachable,omitempty"`
	// IsOwedShare says that the node could not get its whole share, or has lost it to a rebuild. It gets GoalShare again
	// once nothing is in the way.
	IsOwedShare bool `json:"owed_share,omitempty"`
	// Reason is the text given with the last state change.
	Reason string `json:"reason,omitempty"`

	Endpoints Endpoints `json:"endpoints"`
	Rack      string    `json:"rack,omitempty"`
	Version   string    `json:"version,omitempty"`
	// ReplicasMax is how many replicas the node can keep open, since each takes a file
	// descriptor; 0: no bound is known.
	ReplicasMax int `json:"replicas_max,omitempty"`
	// Levels are those that the node's build reads.
	Levels Levels `json:"levels,omitzero"`
	// Key is the node's public key (PKIX), for which its certificates are made; empty while the
	// cluster speaks no TLS.
	Key []byte `json:"key,omitempty"`
	// Lease is the longest that the node may hold, where slow links need more than the usual one; else zero.
	Lease time.Duration `json:"lease,omitempty"`
}

// Endpoints are a node's advertised addresses, each host:port. Metrics may be
// empty.
type Endpoints struct {
	Kafka   string `json:"kafka"`
	Admin   string `json:"admin"`
	Raft    string `json:"raft"` // all node-to-node traffic
	Metrics string `json:"metrics,omitempty"`
	// Listeners are further addresses for Kafka clients by the names of their listeners. A client is given those of
	// the listener that it came by.
	Listeners map[string]string `json:"listeners,omitempty"`
	// Aliases are further host names that clients call the node by, such as that of a load balancer. They are in its
	// certificate, and several nodes may have the same.
	Aliases []string `json:"aliases,omitempty"`
}

// All lists the addresses, "" for those that the node does not have.
func (e Endpoints) All() []string {
	all := []string{e.Kafka, e.Admin, e.Raft, e.Metrics}
	for _, name := range slices.Sorted(maps.Keys(e.Listeners)) {
		all = append(all, e.Listeners[name])
	}
	return all
}

// Tombstone remembers a removed node for ever.
type Tombstone struct {
	ID          model.NodeID      `json:"id"`
	Incarnation model.Incarnation `json:"incarnation"`
	RemovedAt   time.Time         `json:"removed_at"`
	Reason      string            `json:"reason,omitempty"`
	// Emptied reports that the node itself had given up every replica. Otherwise replicas are left on its disk, and
	// after an accepted loss, earlier or later, they may hold records that no other node has.
	Emptied bool `json:"emptied,omitempty"`
}

// Namespace groups topics.
type Namespace struct {
	Name      string    `json:"name"`
	CreatedAt time.Time `json:"created_at"`
}

// Dispatch is a topic's durability class.
type Dispatch string

// The dispatch strategies. See docs: reliable is RF 3, min ISR 2, fsync before
// ack; non_reliable is RF 1 in the page cache.
const (
	Reliable    Dispatch = "reliable"
	NonReliable Dispatch = "non_reliable"
)

// Topic is one topic with its partitions, which are indexed by partition index.
type Topic struct {
	ID       model.TopicID   `json:"id"`
	Name     model.TopicName `json:"name"`
	Dispatch Dispatch        `json:"dispatch"`
	// DesiredReplicas is the wanted replication factor; a cluster too small for
	// it at creation is healed when it grows.
	DesiredReplicas int               `json:"desired_replicas"`
	Config          map[string]string `json:"config"` // explicit settings only
	CreatedAt       time.Time         `json:"created_at"`
	Partitions      []*Partition      `json:"partitions"`
	// Follows is where the records of a standby topic come from; nil: clients write them.
	Follows *Source `json:"follows,omitempty"`
	// CompactionStops counts how often compaction was switched off, from Level4 on. Backups go by it.
	CompactionStops int32 `json:"compaction_stops,omitempty"`

	// These are derived from Config and the image's defaults, once the topic is in an image.
	rules     *record.Rules
	nodeRules map[model.NodeID]*record.Rules // of nodes with defaults of their own
	defaults  *topicDefaults
	node      model.NodeID // whose defaults count; see On
}

// Partition is the placement and leadership of one partition. Replicas[0] is the
// preferred leader.
type Partition struct {
	ID             model.Partition      `json:"id"`
	Replicas       []model.NodeID       `json:"replicas"` // includes Adding and Removing while a move runs
	ISR            []model.NodeID       `json:"isr"`      // sorted; never empty once created
	Leader         model.NodeID         `json:"leader"`   // NoNode: offline
	LeaderEpoch    model.LeaderEpoch    `json:"leader_epoch"`
	PartitionEpoch model.PartitionEpoch `json:"partition_epoch"`

	// Eligible are replicas outside the ISR that may lead all the same: they left it
	// when it fell below min ISR, and nothing was committed since (KIP-966). Sorted;
	// empty while the partition has a leader and min ISR is met.
	Eligible []model.NodeID `json:"eligible,omitempty"`
	// Impaired are members of the ISR or of Eligible whose copy is not known to be
	// whole, and all replicas whose copy cannot be written, by node. They lead only when
	// there is no better copy.
	Impaired []Impairment `json:"impaired,omitempty"`
	// LossEpoch is the latest leader epoch that began with a loss that a person accepted, from Level4 on; 0: none did.
	// In the transaction log, a restore of all members from snapshots counts as such a loss.
	// A replica whose log ends in an earlier epoch may have to drop records that were committed.
	LossEpoch model.LeaderEpoch `json:"loss_epoch,omitempty"`

	// A running reassignment. Target is the wanted final replica set in order
	// (Target[0] the preferred leader); Adding = Target minus the old set;
	// Removing = the old set minus Target. All empty when none runs.
	Target    []model.NodeID    `json:"target,omitempty"`
	Adding    []model.NodeID    `json:"adding,omitempty"`
	Removing  []model.NodeID    `json:"removing,omitempty"`
	Operation model.OperationID `json:"operation,omitempty"`

	// Retiring are nodes that left the replica set by a SWITCH and have not yet
	// confirmed that they gave up their copy.
	Retiring []model.NodeID `json:"retiring,omitempty"`

	// LogStart is an offset before which all records are deleted, although some replica may still have them. It is
	// noted only for deletions that a replica has missed, so the log may begin later. Level 4.
	LogStart model.Offset `json:"log_start,omitempty"`
}

// OperationKind names what an operation does.
type OperationKind string

// The kinds.
const (
	OpRebalance  OperationKind = "rebalance"   // spread leaders and replicas
	OpUnload     OperationKind = "unload"      // drain a node
	OpMoveTopic  OperationKind = "move_topic"  // relocate or hand over one topic
	OpAddNode    OperationKind = "add_node"    // learner admission
	OpPromote    OperationKind = "promote"     // learner to voter
	OpRemoveNode OperationKind = "remove_node" // leave the quorum, tombstone
	OpHeal       OperationKind = "heal"        // raise a topic to its desired replicas
	OpResize     OperationKind = "resize"      // give the partitions of a topic more or fewer replicas
	OpReassign   OperationKind = "reassign"    // replicas that a Kafka client chose
)

// OperationState is where an operation stands.
type OperationState string

// The states. Running, Blocked and Cancelling are live.
const (
	OpRunning    OperationState = "running"
	OpBlocked    OperationState = "blocked" // cannot go on; Reason says why; resumes by itself
	OpCancelling OperationState = "cancelling"
	OpSucceeded  OperationState = "succeeded"
	OpFailed     OperationState = "failed"
	OpCancelled  OperationState = "cancelled"
)

// Done reports a final state.
func (s OperationState) Done() bool {
	return s == OpSucceeded || s == OpFailed || s == OpCancelled
}

// Operation is an accepted plan under way: durable, resumable, cancellable.
type Operation struct {
	ID    model.OperationID `json:"id"`
	Kind  OperationKind     `json:"kind"`
	State OperationState    `json:"state"`
	// Subject is what it is about: a node id or a topic's full name.
	Subject string `json:"subject,omitempty"`
	// Actor says who asked (cli, mcp, scenario, kafka, system) and, after a
	// colon, any name given.
	Actor string `json:"actor,omitempty"`
	// Key makes a re-sent request attach to the running operation: same kind,
	// subject and arguments give the same key.
	Key string `json:"key"`
	// Node is the node an unload, promote or remove is about.
	Node model.NodeID `json:"node,omitempty"`

	Moves MoveList `json:"moves,omitzero"`

	Reason    string         `json:"reason,omitempty"` // reason code of Blocked or Failed, e.g. NO_PLACEMENT
	Message   string         `json:"message,omitempty"`
	StartedAt time.Time      `json:"started_at"`
	UpdatedAt time.Time      `json:"updated_at"`
	EndedAt   time.Time      `json:"ended_at,omitzero"`
	Revision  model.Revision `json:"revision"` // revision of its creation
}

// MoveState is one partition's stage inside an operation.
type MoveState string

// The stages. A pure leader hand-over goes planned -> done.
const (
	MovePlanned   MoveState = "planned"
	MoveAdding    MoveState = "adding"    // new replicas copy
	MoveSwitched  MoveState = "switched"  // replica set changed; removed nodes give up their copies
	MoveDone      MoveState = "done"      //
	MoveCancelled MoveState = "cancelled" // reverted before the switch
	MoveFailed    MoveState = "failed"    // Reason says why
)

// Done reports a final stage.
func (s MoveState) Done() bool { return s == MoveDone || s == MoveCancelled || s == MoveFailed }

// Move is the planned change of one partition: its replica set From -> To (both
// in order), and its leader afterwards.
type Move struct {
	Partition model.Partition `json:"partition"`
	From      []model.NodeID  `json:"from"`
	To        []model.NodeID  `json:"to"`
	// Leader is the leader wanted afterwards; NoNode keeps the present one if it
	// stays a replica.
	Leader model.NodeID `json:"leader,omitempty"`
	State  MoveState    `json:"state"`
	Reason string       `json:"reason,omitempty"`
	// Attempts is how often the operation planned this partition before, without success.
	Attempts int `json:"attempts,omitempty"`
}

// Yields reports whether another operation may plan the partition of this move instead:
// nothing has been done for it, its operation is blocked, and that is an unload, which
// plans what is left once its moves are done.
func (o *Operation) Yields(m *Move) bool {
	return o.Kind == OpUnload && o.State == OpBlocked && m.State == MovePlanned
}

// ReplicasChange reports whether the move changes the replica set rather than
// only the leader or the order.
func (m *Move) ReplicasChange() bool {
	if len(m.From) != len(m.To) {
		return true
	}
	return slices.ContainsFunc(m.To, func(n model.NodeID) bool { return !model.HasNode(m.From, n) })
}
