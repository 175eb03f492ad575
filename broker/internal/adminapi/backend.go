package adminapi

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/sizing"
)

// Backend is the node behind the API. Its methods may be called from many
// goroutines. Errors that mean "no" are *refusal.Refusal; any other error is a
// fault. Methods that change something are called on the controller only, except
// in the short time in which a node has just stopped to be it; they then return
// NOT_CONTROLLER, having changed nothing.
type Backend interface {
	// Info is the node's identity; it answers also before admission.
	Info() membership.NodeInfo
	// Self is the node's id and epoch, zero before admission.
	Self() (model.NodeID, model.NodeEpoch)
	// Image is the newest metadata applied on this node, never nil.
	Image() *metadata.Image
	// Access has the rules that count. While a node has old metadata only, they may be stricter than those in
	// Image.
	Access() *access.State
	// RulesAge tells how far Access can be relied on.
	RulesAge() RulesAge
	// Controller is the controller as known here.
	Controller() (model.NodeID, bool)
	// Governs reports whether this node is the controller and has applied everything that was committed before.
	Governs() bool
	// Ready reports whether the node serves, and what it waits for when not.
	Ready() (bool, []string)
	// Status is the metadata quorum as this node sees it.
	Status(ctx context.Context) membership.QuorumStatus

	// Propose has a command decided. The result is the one the command documents.
	Propose(ctx context.Context, cmd metadata.Command) (any, error)
	// AddNode admits the node whose admin address (host:port) is given, as a
	// learner. On a dry run everything is checked and the id stays zero unless
	// the node is a member.
	AddNode(ctx context.Context, adminAddress string, dryRun bool) (membership.NodeInfo, error)
	// ReplaceNode is AddNode for a node that is to serve in the place of old.
	ReplaceNode(ctx context.Context, old model.NodeID, adminAddress string, dryRun bool) (membership.NodeInfo, error)
	// PromoteNode and ActivateNode refuse a node that does not pass its gates.
	PromoteNode(ctx context.Context, node model.NodeID) error
	ActivateNode(ctx context.Context, node model.NodeID, reason string) error
	DemoteNode(ctx context.Context, node model.NodeID) error
	// RemoveNode checks again what a dry run showed.
	RemoveNode(ctx context.Context, node model.NodeID, options membership.RemoveOptions) error
	// Decommission has nodes drained and removed, or taken back. The findings are what keeps them
	// from leaving.
	Decommission(ctx context.Context, request membership.DecommissionRequest) ([]refusal.Finding, error)
	// Check tells what stands in the way of a change of members.
	Check(ctx context.Context, question membership.Question) (membership.Check, error)
	// Standing is what is known of the members without asking them. Complete on the controller only.
	Standing() membership.Evidence
	// BrokersWanted is the controller's latest decision on the cluster's size. Other nodes have none.
	BrokersWanted() (sizing.Wish, bool)
	// Onboard and ScaleIn take a step that a person asks for, and return where the node stands.
	Onboard(ctx context.Context, step membership.StageRequest) (membership.Onboarding, error)
	ScaleIn(ctx context.Context, step membership.StageRequest) (membership.ScaleIn, error)
	// TransferLeadership makes a voter the controller (NoNode: any other) and
	// returns the new one, NoNode when it is not known yet.
	TransferLeadership(ctx context.Context, t membership.Transfer) (model.NodeID, error)

	// StartOperation plans and, unless on a dry run, starts.
	StartOperation(ctx context.Context, request operation.Request) (operation.Started, error)
	// DeleteRecords asks the leader of each partition, and fills the answers in.
	DeleteRecords(ctx context.Context, deletions []Deletion)
	// Recover finds the copy that reaches farthest of each partition without a leader, and has it lead
	// unless on a dry run. It fills the answers in.
	Recover(ctx context.Context, recoveries []Recovery, dryRun bool)
	// AwaitRecovered waits until the new leaders have opened their logs, and gives a Refusal to each recovery whose
	// leader fails or takes too long. The error is the context's.
	AwaitRecovered(ctx context.Context, recoveries []Recovery) error
	// HeldImage is the metadata on this node's disk, committed or not. It is read anew each time.
	HeldImage() *metadata.Image
	// PlanRecovery tells what is left when the majority of the voters is lost for ever. It and
	// RecoverCluster, which carries the plan out on its Node, need no controller.
	PlanRecovery(ctx context.Context) (ClusterRecovery, error)
	RecoverCluster(ctx context.Context, plan ClusterRecovery) error
	// Verify compares the replicas of partitions, and fills the results in.
	Verify(ctx context.Context, comparisons []Comparison)
	// World is what the planner would look at now. Complete on the controller only.
	World() placement.World
	// Observations are the latest reports. Complete on the controller only.
	Observations() operation.Observations
	// ObserveMoves is the part of both that concerns some moves, at the cost of those moves.
	ObserveMoves(moves []*metadata.Move) (placement.World, operation.Observations)

	Groups
	Transactions
	Standbys

	// Security tells or changes how the cluster connects.
	Security(ctx context.Context, r metadata.SecurityRequest) (metadata.SecurityStatus, error)
}

// RulesAge tells how far a node's rules can be relied on. While it starts it passes through old metadata, in which
// people may have had rights that they lost since, or everybody had them.
type RulesAge int

const (
	// RulesUnknown: the node joins a cluster and does not know yet who may do what.
	RulesUnknown RulesAge = iota
	// RulesOld are those that the node knew when it stopped. They have to do for what helps a cluster without a quorum.
	RulesOld
	// RulesPresent are those of the cluster now.
	RulesPresent
)

// Deletion is which records of a partition are to be deleted, and what became of it.
type Deletion struct {
	Partition model.Partition `json:"partition"`
	// Before is the offset of the first record that stays; negative: all that is committed goes.
	Before model.Offset `json:"before"`
	// Time, when not 0, takes the place of Before: the first record of that time or later stays.
	// In milliseconds since 1970.
	Time   int64 `json:"time,omitempty"`
	DryRun bool  `json:"dry_run,omitempty"`

	// Was and Start are where the log started, and where it starts now.
	Was     model.Offset     `json:"was"`
	Start   model.Offset     `json:"start"`
	Refusal *refusal.Refusal `json:"refusal,omitempty"` // nil: done
}

// Recovery is a partition whose leader is lost, and what is left of it.
type Recovery struct {
	Partition model.Partition
	// MayBeginAgain allows an empty replica in the place of replicas that are all down. Only a person who names the
	// partition asks for that. IsEmpty says that Leader gets such a replica.
	MayBeginAgain, IsEmpty bool
	// LeaderEpoch is that of the partition when the request began. It is nil in the plan of an earlier release.
	LeaderEpoch *model.LeaderEpoch
	// HasWaited says that a dry run has just waited for the replicas to return.
	HasWaited bool
	// IsDone says that this request has recovered the partition. In a receipt the plan's basis says so.
	IsDone bool `json:"-"`
	// Leader holds the copy that reaches farthest of those that are alive, and End is how far.
	Leader model.NodeID
	End    model.Offset
	// KnownEnd is how far the lost leader's log reached when it last reported; nil: unknown.
	KnownEnd *model.Offset
	Refusal  *refusal.Refusal // nil: it leads, or could
}
