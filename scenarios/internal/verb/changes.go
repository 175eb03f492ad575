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
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups"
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
}

// Changes tells how a wait for the changes of a run has ended.
type Changes struct {
	Left     string // what has not ended, or why that is not known; "" if all has
	IsMoving bool   // something of that is being worked on, and not blocked
	// IsHidden says that the cluster does not list its changes, or not to this user.
	IsHidden bool
}

var errChangesHidden = errors.New("the cluster does not list its changes")

// noteOwnersChanges remembers what a borrowed cluster was doing before the run, which is not the run's to wait for.
func (e *Env) noteOwnersChanges(ctx context.Context) {
	if _, isBorrowed := e.Cluster.(setups.Borrowed); !isBorrowed {
		return
	}
	live, _ := e.liveChanges(ctx) // Without an answer, every change counts as the run's.
	e.ownersChanges = map[string]bool{}
	for _, c := range live {
		e.ownersChanges[c.name] = true
	}
}

// AwaitChanges waits until the cluster has finished the changes that began during the run. It looks at least once.
func (e *Env) AwaitChanges(ctx context.Context, within time.Duration) (out Changes) {
	deadline := time.Now().Add(within)
	answered := time.Now()
	for wasTold := false; ; {
		live, err := e.liveChanges(ctx)
		live = slices.DeleteFunc(live, func(c change) bool { return e.ownersChanges[c.name] })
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

func (e *Env) liveChanges(ctx context.Context) ([]change, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	if e.kafkaOnly() {
		return e.reassignments(ctx)
	}
	admin, done, err := e.verdictAdmin()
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
		state := strings.TrimSpace(strings.ToLower(op.GetState().String()) + " " + op.GetReason())
		live = append(live, change{
			name:     fmt.Sprintf("operation %d (%s)", op.GetOperationId(), strings.ToLower(op.GetKind().String())),
			progress: fmt.Sprintf("is %s, with %d of %d moves done", state, op.GetMovesDone(), op.GetMovesTotal()),
			isMoving: op.GetState() != adminv1.Operation_BLOCKED,
		})
	}
	for _, m := range members.GetMembers() {
		if m.GetGoal() != "" {
			name := fmt.Sprintf("the goal %q of node %d", m.GetGoal(), m.GetNodeId())
			live = append(live, change{name: name, progress: "is not reached"})
		}
	}
	return live, nil
}

func (e *Env) reassignments(ctx context.Context) (live []change, _ error) {
	kafka, err := kgo.NewClient(append(e.bootstrap().Options(), kgo.ClientID("ister-scenario"))...)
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
			live = append(live, change{name: name, progress: "is under way", isMoving: true})
		}
	}
	return live, nil
}
