package verb

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

// changeBook tells the changes of a run from those of the cluster's owner.
type changeBook struct {
	mu sync.Mutex
	// owners began before the run. They are by name, and guarded by mu like everything below.
	owners map[string]change
	// isUndated says that the operations from before the run are not known.
	isUndated bool
	// awaited are those that a wait has seen going on. No step has cancelled them, since the wait came after it.
	awaited map[string]change
}

// noteOwnersChanges remembers what a borrowed cluster was doing before the run, which is not the run's to wait for.
func (e *ChangeEnv) noteOwnersChanges(ctx context.Context) {
	if _, isBorrowed := e.Cluster.(setups.Borrowed); !isBorrowed {
		return
	}
	live, _ := liveChanges(ctx, e.ClusterEnv) // Without an answer, every change counts as the run's.
	all, err := allOperations(ctx, e.ClusterEnv)
	book := &e.changes
	book.mu.Lock()
	defer book.mu.Unlock()
	book.isUndated = err != nil
	book.owners = map[string]change{}
	for _, op := range all {
		book.owners[changeOf(op).name] = change{} // No command can attach to one that has ended.
	}
	for _, c := range live {
		book.owners[c.name] = c
	}
}

// adopt makes earlier changes the run's own if a command has asked for them again. The cluster keeps no trace of that,
// so it goes by the command's words, and by what `ister admin` has printed to its log.
func (b *changeBook) adopt(line shellLine, log string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.owners, func(_ string, c change) bool {
		attached := fmt.Appendf(nil, "Attached to op-%d,", c.operation)
		saysSo := func(printed []byte) bool { return bytes.Contains(printed, attached) }
		return line.asksFor(c) || c.operation != 0 && firstLineOf(log, saysSo) != ""
	})
}

// sort picks the run's own changes from those that a wait sees, and describes the first of the others.
func (b *changeBook) sort(live []change) (own []change, earlier string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.awaited == nil {
		b.awaited = map[string]change{}
	}
	for _, c := range live {
		if _, isOwners := b.owners[c.name]; isOwners {
			earlier = cmp.Or(earlier, c.name+" "+c.progress)
			continue
		}
		own = append(own, c)
		if !c.isUndoing {
			b.awaited[c.name] = c
		}
	}
	return own, earlier
}

// Abandoned is a change of the run that has ended without being done.
type Abandoned struct {
	What      string
	HasFailed bool // otherwise it was cancelled
	// IsOverruled says that somebody has cancelled it while the run was waiting for it.
	IsOverruled bool

	isTopicGone bool
}

// Abandoned lists such changes. It follows AwaitChanges.
func (e *ChangeEnv) Abandoned(ctx context.Context) ([]Abandoned, error) {
	book := &e.changes
	book.mu.Lock()
	awaited := book.awaited
	book.awaited = nil
	book.mu.Unlock()
	if e.kafkaOnly() {
		return cancelledReassignments(ctx, e.ClusterEnv, awaited)
	}
	all, err := allOperations(ctx, e.ClusterEnv)
	book.mu.Lock()
	defer book.mu.Unlock()
	var found []Abandoned
	for _, op := range all {
		name := changeOf(op).name
		_, isOwners := book.owners[name]
		_, wasAwaited := awaited[name]
		isOwn := wasAwaited || !isOwners && !book.isUndated
		if !isOwn || !isAbandoned(op, all) {
			continue
		}
		a := Abandoned{
			HasFailed:   op.GetState() == adminv1.Operation_FAILED,
			isTopicGone: op.GetReason() == "TOPIC_NOT_FOUND",
		}
		// With a reason, it has ended in the wake of another request, which may have come before the wait.
		a.IsOverruled = wasAwaited && !a.HasFailed && op.GetReason() == ""
		ended := "was cancelled"
		if a.HasFailed {
			ended = "has failed"
		}
		a.What = fmt.Sprintf("%s %s with %d of %d moves done: %s",
			name, ended, op.GetMovesDone(), op.GetMovesTotal(), op.GetMessage())
		found = append(found, a)
	}
	return found, err
}

// isAbandoned reports an operation that has not succeeded, and whose work no later one has done.
func isAbandoned(op *adminv1.Operation, all []*adminv1.Operation) bool {
	// The cluster tries its own operations again for as long as their goal stands.
	hasFailed := op.GetState() == adminv1.Operation_FAILED && op.GetActor() != "system"
	isCancelled := op.GetState() == adminv1.Operation_CANCELLED && op.GetKind() != adminv1.Operation_HEAL
	return (hasFailed || isCancelled) && !slices.ContainsFunc(all, func(other *adminv1.Operation) bool {
		isSame := other.GetKind() == op.GetKind() && other.GetSubject() == op.GetSubject()
		return isSame && other.GetOperationId() > op.GetOperationId() && other.GetState() == adminv1.Operation_SUCCEEDED
	})
}

// allOperations includes those that have ended, as far as the cluster remembers them. Only Ister has any.
func allOperations(ctx context.Context, env *ClusterEnv) ([]*adminv1.Operation, error) {
	if env.kafkaOnly() {
		return nil, nil
	}
	admin, done, err := env.verdictAdmin()
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	response, err := admin.Operations.ListOperations(ctx, &adminv1.ListOperationsRequest{})
	return response.GetOperations(), err
}

// cancelledReassignments finds the partitions that lack a replica which was being added. Kafka lists no reassignment
// that has ended.
func cancelledReassignments(ctx context.Context, env *ClusterEnv, awaited map[string]change) (found []Abandoned, _ error) {
	if len(awaited) == 0 {
		return nil, nil
	}
	admin, err := env.kafkaAdmin()
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	topics, err := admin.ListTopicsWithInternal(ctx)
	for _, name := range slices.Sorted(maps.Keys(awaited)) {
		c := awaited[name]
		replicas := topics[c.slot.Topic].Partitions[c.slot.Partition].Replicas // A deleted topic has none.
		lacking := xslices.Filter(c.adding, func(id int32) bool { return !slices.Contains(replicas, id) })
		if len(replicas) > 0 && len(lacking) > 0 {
			what := fmt.Sprintf("%s was cancelled: broker %d has no replica", name, lacking[0])
			found = append(found, Abandoned{What: what, IsOverruled: true})
		}
	}
	return found, err
}
