package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

const (
	// changesEvery is the time between two looks at the changes that are under way.
	changesEvery = 250 * time.Millisecond
	// changesSilenceMax ends a wait, which may be allowed days, on a cluster that does not answer.
	changesSilenceMax = 30 * time.Second
)

// change is work that the cluster has accepted and not finished.
type change struct {
	name     string // identifies it
	progress string
	isMoving bool
	// isUndoing says that it is being cancelled.
	isUndoing bool

	// A command asks for it with one of the words of requests, and one of subjects unless that is nil.
	requests, subjects []string

	operation uint64       // its id, if it is an operation
	slot      history.Slot // of a reassignment
	adding    []int32      // the brokers that a reassignment gives a replica
}

// requestsOf are the commands of `ister admin` that attach to a running operation of a kind.
var requestsOf = map[adminv1.Operation_Kind][]string{
	adminv1.Operation_REBALANCE:  {"rebalance"},
	adminv1.Operation_UNLOAD:     {"unload", "decommission", "remove", "replace", "scale-in"},
	adminv1.Operation_MOVE_TOPIC: {"move"},
	adminv1.Operation_RESIZE:     {"set-replication"},
}

func changeOf(op *adminv1.Operation) change {
	state := strings.TrimSpace(strings.ToLower(op.GetState().String()) + " " + op.GetReason())
	c := change{
		name:      fmt.Sprintf("operation %d (%s)", op.GetOperationId(), strings.ToLower(op.GetKind().String())),
		progress:  fmt.Sprintf("is %s, with %d of %d moves done", state, op.GetMovesDone(), op.GetMovesTotal()),
		isMoving:  op.GetState() != adminv1.Operation_BLOCKED,
		isUndoing: op.GetState() == adminv1.Operation_CANCELLING,
		requests:  requestsOf[op.GetKind()],
		operation: op.GetOperationId(),
	}
	if op.GetKind() != adminv1.Operation_REBALANCE {
		c.subjects = []string{op.GetSubject(), names.KafkaTopic(op.GetSubject())}
	}
	return c
}

func goalOf(m *adminv1.Member) change {
	c := change{name: fmt.Sprintf("the goal %q of node %d", m.GetGoal(), m.GetNodeId()), progress: "is not reached"}
	switch m.GetGoal() {
	case "leave":
		c.requests = requestsOf[adminv1.Operation_UNLOAD]
		c.subjects = []string{fmt.Sprint(m.GetNodeId())}
	case "serve", "share": // The command names an address, and one rebalance does for all that join.
		c.requests = []string{"add"}
		c.subjects = []string{"brokers"}
	}
	return c
}

// Changes tells how a wait for the changes of a run has ended.
type Changes struct {
	Left     string // what has not ended, or why that is not known; "" if all has
	IsMoving bool   // something of that is being worked on, and not blocked
	// IsHidden says that the cluster does not list its changes, or not to this user.
	IsHidden bool
	// Earlier is a change that began before the run and has not ended, or "".
	Earlier string
}

var errChangesHidden = errors.New("the cluster does not list its changes")

// AwaitChanges waits until the cluster has finished the changes that began during the run. It looks at least once.
func (e *ChangeEnv) AwaitChanges(ctx context.Context, within time.Duration) (out Changes) {
	deadline := time.Now().Add(within)
	answered := time.Now()
	for wasTold := false; ; {
		live, err := liveChanges(ctx, e.ClusterEnv)
		live, out.Earlier = e.changes.sort(live)
		out.IsMoving = slices.ContainsFunc(live, func(c change) bool { return c.isMoving })
		out.IsHidden = errors.Is(err, errChangesHidden)
		switch {
		case err != nil:
			out.Left = "they cannot be read: " + err.Error()
		case len(live) == 0:
			out.Left = ""
			return out
		default:
			out.Left = live[0].name + " " + live[0].progress
			if !wasTold && within > 0 {
				e.Say("waiting: " + out.Left)
			}
			wasTold = true
			answered = time.Now()
		}
		isOver := !time.Now().Before(deadline) || time.Since(answered) > changesSilenceMax
		if out.IsHidden || isOver || sleep.For(ctx, changesEvery) != nil {
			return out
		}
	}
}

func liveChanges(ctx context.Context, env *ClusterEnv) ([]change, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	if env.kafkaOnly() {
		return reassignments(ctx, env)
	}
	admin, done, err := env.verdictAdmin()
	if err != nil {
		return nil, err
	}
	defer done()
	live, err := operationsAndGoals(ctx, admin)
	if isWithheld(err) {
		return nil, fmt.Errorf("%w: %w", errChangesHidden, err)
	}
	return live, err
}

// isWithheld reports an answer of the admin API that no repetition changes.
func isWithheld(err error) bool {
	if r := client.AsRefusal(err); r != nil {
		return r.Kind == adminv1.Refusal_DENIED || r.Kind == adminv1.Refusal_UNAUTHENTICATED
	}
	return connect.CodeOf(err) == connect.CodeUnimplemented
}

func operationsAndGoals(ctx context.Context, admin *client.Client) (live []change, _ error) {
	// The members come first. A goal ends by starting an operation, so the other order could miss both.
	members, err := admin.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
	if err != nil {
		return nil, err
	}
	operations, err := admin.Operations.ListOperations(ctx, &adminv1.ListOperationsRequest{Live: true})
	if err != nil {
		return nil, err
	}
	for _, op := range operations.GetOperations() {
		if op.GetKind() == adminv1.Operation_HEAL && op.GetActor() == "system" {
			continue // It follows from a fault, and nobody has asked for it.
		}
		c := changeOf(op)
		// A decommission that is taken back cancels its unload a moment later.
		stays := func(m *adminv1.Member) bool { return m.GetGoal() == "stay" && m.GetNodeId() == op.GetNodeId() }
		c.isUndoing = c.isUndoing || slices.ContainsFunc(members.GetMembers(), stays)
		live = append(live, c)
	}
	for _, m := range members.GetMembers() {
		if m.GetGoal() != "" {
			live = append(live, goalOf(m))
		}
	}
	return live, nil
}

func reassignments(ctx context.Context, env *ClusterEnv) (live []change, _ error) {
	kafka, err := kgo.NewClient(append(env.bootstrap().Options(), kgo.ClientID("ister-scenario"))...)
	if err != nil {
		return nil, err
	}
	defer kafka.Close()
	served, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, kafka)
	if err != nil {
		return nil, err
	}
	request := kmsg.NewPtrListPartitionReassignmentsRequest()
	if served.ErrorCode == 0 && !kversion.FromApiVersionsResponse(served).HasKey(request.Key()) {
		return nil, errChangesHidden
	}
	response, err := request.RequestWith(ctx, kafka)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); kerr.IsRetriable(err) {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", errChangesHidden, err)
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			name := fmt.Sprintf("the reassignment of %s/%d", t.Topic, p.Partition)
			live = append(live, change{
				name: name, progress: "is under way", isMoving: true,
				slot: history.Slot{Topic: t.Topic, Partition: p.Partition}, adding: p.AddingReplicas,
			})
		}
	}
	return live, nil
}
