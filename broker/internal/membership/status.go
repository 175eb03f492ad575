package membership

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// State is where the node stands with its cluster.
type State string

// The states of a node's identity.
const (
	StateFresh   State = "fresh"   // formatted; in no cluster
	StateForming State = "forming" // a seed that knows its place, before the cluster exists
	StateMember  State = "member"
	StateRemoved State = "removed" // for ever
)

// WaitsForLease is why a member without the controller's lease is not ready.
const WaitsForLease = "waits for a controller to acknowledge its heartbeats; a majority of the voters has to run"

// LacksOnlyLease reports that a node has no other reason for not being ready. Such a node still answers Metadata, and
// serves the partitions whose whole ISR runs.
func LacksOnlyLease(reasons []string) bool { return len(reasons) == 1 && reasons[0] == WaitsForLease }

// NodeInfo is what GET /ister/node answers.
type NodeInfo struct {
	Cluster     model.ClusterID    `json:"cluster,omitempty"`
	Node        model.NodeID       `json:"node_id,omitempty"`
	Wanted      model.NodeID       `json:"wanted_node_id,omitempty"` // --node-id of a node not yet admitted
	Replaces    model.NodeID       `json:"replaces,omitempty"`       // a dead node whose place it is to take
	Incarnation model.Incarnation  `json:"incarnation"`
	State       State              `json:"state"`
	Endpoints   metadata.Endpoints `json:"endpoints"`
	Rack        string             `json:"rack,omitempty"`
	Version     string             `json:"version,omitempty"`
	Levels      metadata.Levels    `json:"levels,omitzero"` // that its build reads
	// Key is the public key for which the node wants certificates, and Certificate the one that
	// it has, in DER. Both are empty in a cluster that speaks no TLS.
	Key         []byte `json:"key,omitempty"`
	Certificate []byte `json:"certificate,omitempty"`
	// Gateways are known only to the node itself: they are not in the metadata.
	Gateways Gateways `json:"gateways,omitzero"`
	// Capacity is told only by a node that is not yet admitted. A member reports it to the controller.
	Capacity Capacity `json:"capacity,omitzero"`
}

// Capacity is what a node without replicas can take. Each part is zero where it is unknown, as from earlier releases.
type Capacity struct {
	Disk           Disk  `json:"disk,omitzero"`
	ReplicasMax    int   `json:"replicas_max,omitempty"`
	BytesPerSecond int64 `json:"bytes_per_second,omitempty"`
}

// Gateways are the addresses of a node's optional ports; "" for those that are off.
type Gateways struct {
	SchemaRegistry string `json:"schema_registry,omitempty"`
	HTTP           string `json:"http,omitempty"`
	MQTT           string `json:"mqtt,omitempty"`
}

// Member is one member of the quorum. Lag is how many entries it is behind the controller and Alive is whether it
// answers. Both are known only on the controller, and are nil elsewhere.
type Member struct {
	Node        model.NodeID      `json:"node"`
	Incarnation model.Incarnation `json:"incarnation"`
	Address     string            `json:"address"`
	Voter       bool              `json:"voter"`
	Lag         *uint64           `json:"lag,omitempty"`
	Alive       *bool             `json:"alive,omitempty"`
}

// QuorumStatus is the state of the metadata quorum as this node sees it. Absent
// pointers are unknown, never zero.
type QuorumStatus struct {
	Self       model.NodeID    `json:"self"`
	Cluster    model.ClusterID `json:"cluster"`
	State      State           `json:"state"`
	Controller model.NodeID    `json:"controller"` // NoNode: none known
	Term       *model.Term     `json:"term"`
	LastIndex  *model.Index    `json:"last_index"`
	Applied    *model.Index    `json:"applied"`
	Revision   model.Revision  `json:"revision"`
	Members    []Member        `json:"members"` // sorted by node
	Pending    bool            `json:"pending"` // a membership change is not yet committed
	// MembersIndex is the raft index of the latest membership change.
	MembersIndex model.Index `json:"-"`
	// Waiting are the nodes that wait to be added; known on the controller only.
	Waiting []NodeInfo `json:"waiting,omitempty"`
	// RestoreAlarms counts repeated restores of the same snapshot. Any value above 0 needs a person's attention (see
	// package quorum).
	RestoreAlarms uint64 `json:"restore_alarms"`
}

// Has reports whether the node is a voter (or a learner).
func (q QuorumStatus) Has(id model.NodeID, voter bool) bool {
	return slices.ContainsFunc(q.Members, func(m Member) bool { return m.Node == id && m.Voter == voter })
}
