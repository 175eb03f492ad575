package verify

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// The codes that only findings of a comparison use.
const (
	// ReplicasDiffer: a replica holds other records than the rest.
	ReplicasDiffer refusal.Reason = "REPLICAS_DIFFER"
	// ReplicaUnreadable: a replica is there and cannot be read.
	ReplicaUnreadable refusal.Reason = "REPLICA_UNREADABLE"
)

// ExtentsCall is the peer call that asks a node for the Extent of some partitions.
const ExtentsCall = "replicas.extents"

// NotOpen is the Fault of a replica that is not open yet, or no longer. Earlier releases send this text too.
const NotOpen = "the node has not opened it"

// Extent is what one node says of its replica before anything is compared.
type Extent struct {
	Partition     model.Partition `json:"partition"`
	Start         model.Offset    `json:"start"`
	End           model.Offset    `json:"end"`
	HighWatermark model.Offset    `json:"high_watermark"`
	// CleanTo is how far the log is compacted; 0: it is not.
	CleanTo model.Offset `json:"clean_to,omitempty"`
	Bytes   int64        `json:"bytes"`
	// Fault says why the replica cannot be read; "" when it can.
	Fault string `json:"fault,omitempty"`
	// IsIncomplete says that Fault is about committed records that the replica has lost.
	IsIncomplete bool `json:"is_incomplete,omitempty"`
	// LastEpoch is the leader epoch of the last record. It is nil from earlier releases.
	LastEpoch *model.LeaderEpoch `json:"last_epoch,omitempty"`
}

// Question asks every node for checksums of its batches that begin in [From, To),
// one for each Step offsets.
type Question struct {
	Partition model.Partition `json:"partition"`
	From      model.Offset    `json:"from"`
	To        model.Offset    `json:"to"`
	Step      int64           `json:"step"`
	// ByKey asks for checksums of the last record of each key instead, each counted
	// where that record is.
	ByKey bool `json:"by_key,omitempty"`
}

// Sums is how many checksums the answer has.
func (q Question) Sums() int {
	if q.Step <= 0 || q.To <= q.From {
		return 0
	}
	return int((int64(q.To-q.From) + q.Step - 1) / q.Step)
}

// Answer is one node's answer to a Question.
type Answer struct {
	Partition model.Partition `json:"partition"`
	Sums      []uint64        `json:"sums"`
	// Start and CleanTo are as they were after the reading. Records can have been
	// deleted or compacted meanwhile; then the answer is worth nothing.
	Start   model.Offset `json:"start"`
	CleanTo model.Offset `json:"clean_to,omitempty"`
	Fault   string       `json:"fault,omitempty"`
	// Unable says why the replica cannot be compared although nothing is wrong with it.
	Unable string `json:"unable,omitempty"`
}

// Result is what is known of one partition.
type Result struct {
	Partition model.Partition
	Leader    model.NodeID
	// From and To bound the offsets that were compared; equal when none were.
	From, To model.Offset
	// More: the log goes on behind To and was not compared yet, for it is long.
	More  bool
	ByKey bool
	Bytes int64 // that each replica read, about
	// Agree are the nodes whose replicas hold the same.
	Agree    []model.NodeID
	Problems []Problem
}

// Problem is a replica that differs, cannot be read, or is unknown.
type Problem struct {
	Code refusal.Reason // ReplicasDiffer, ReplicaUnreadable, or why it is unknown
	Node model.NodeID
	// From and To bound the offsets that differ.
	From, To model.Offset
	Message  string
	Remedy   string
}

// Known reports that the replica was looked at.
func (p Problem) Known() bool {
	return p.Code == ReplicasDiffer || p.Code == ReplicaUnreadable || p.Code == refusal.StoreDamaged
}

// Differs reports a replica that holds other records than the rest.
func (r Result) Differs() bool {
	return slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Code == ReplicasDiffer })
}

// Matches reports whether at least one other replica has the same records as that of a node. Nothing is known of a
// replica that was not compared, or had no other to be compared with.
func (r Result) Matches(id model.NodeID) (isSame, isKnown bool) {
	if !slices.Contains(r.Agree, id) {
		differs := func(p Problem) bool { return p.Node == id && p.Code == ReplicasDiffer }
		return false, slices.ContainsFunc(r.Problems, differs)
	}
	isSame = len(r.Agree) > 1
	return isSame, isSame || r.Differs()
}
