package kafkaops

import (
	"context"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Status is how the operation on a cluster stands.
type Status struct {
	// State is "idle", "running" or "interrupted".
	State string `json:"state"`
	// Goal and Call are nil if no operation is under way, and Caller names the process that drives or drove it.
	Goal     *Goal  `json:"goal"`
	Call     *Call  `json:"call,omitempty"`
	Caller   string `json:"caller,omitempty"`
	Progress string `json:"progress,omitempty"`
	// Changed names the configs that are not as they were before.
	Changed []string `json:"changed"`
	// Unproven are the proofs that have not passed. While there is one, no broker is safe to remove.
	Unproven []Proof `json:"unproven,omitempty"`
	// Passed is the proof of a stopped call, which has found no loss. The next proof goes on from it.
	Passed *Proof `json:"passed,omitempty"`
	// Emptied are the brokers that have no cordon, and that no plan fills since a decommission has emptied them.
	Emptied []int32 `json:"emptied,omitempty"`
}

// The states of a Status.
const (
	Idle        = "idle"
	Running     = "running"
	Interrupted = "interrupted"
)

// awaitPatience is the lease for a reader that takes nothing over. The loss of a broker holds heartbeats up for longer
// than the lease.
const awaitPatience = 30 * time.Second

// Status takes as long as the lease when the call that drove the operation is dead.
func (c *Cluster) Status(ctx context.Context) (Status, error) {
	j := &journal{kafka: c.kafka}
	if err := j.load(ctx); err != nil {
		return Status{}, err
	}
	isAlive, err := j.isAlive(ctx, lease)
	return j.status(isAlive), err
}

func (j *journal) status(isAlive bool) Status {
	s := j.last.State
	status := Status{
		State: Idle, Changed: xslices.Map(s.Settings, setting.String), Unproven: s.Unproven, Emptied: s.Emptied,
		Passed: s.Passed,
	}
	if isAlive || s.Goal != nil || s.hasChanges() {
		status.State, status.Goal, status.Caller, status.Progress = Interrupted, s.Goal, j.last.Writer, s.Progress
	}
	if s.Goal != nil {
		status.Call = s.Call
	}
	if isAlive {
		status.State = Running
		// The entry for the call's own proof is only there in case the call is killed.
		status.Unproven = xslices.Filter(s.Unproven, func(p Proof) bool { return p.Caller != j.last.Writer || !p.isOpen() })
	}
	return status
}

// Await returns once the call that drives the operation has ended, has died, or has been replaced by another.
func (c *Cluster) Await(ctx context.Context) (Status, error) {
	return c.await(ctx, func(state) bool { return false })
}

// AwaitMoves is Await for that call's own proof. It takes a call that only waits for the verdict for one that has
// ended.
func (c *Cluster) AwaitMoves(ctx context.Context) (Status, error) {
	return c.await(ctx, func(s state) bool { return s.IsJudging })
}

func (c *Cluster) await(ctx context.Context, isOver func(state) bool) (Status, error) {
	j := &journal{kafka: c.kafka}
	if err := j.load(ctx); err != nil {
		return Status{}, err
	}
	for writer := j.last.Writer; !isOver(j.last.State); {
		var isAlive bool
		err := insist(ctx, func() (err error) {
			isAlive, err = j.isAlive(ctx, awaitPatience)
			return err
		})
		if err != nil || !isAlive || j.last.Writer != writer {
			return j.status(isAlive), err
		}
	}
	status := j.status(false)
	status.Unproven = nil
	return status, nil
}

// SetThrottle has the call that runs go on at another rate, in bytes per second. It returns once that call has the
// rate.
func (c *Cluster) SetThrottle(ctx context.Context, rate int64) (Status, error) {
	j := &journal{kafka: c.kafka}
	if err := j.load(ctx); err != nil {
		return Status{}, err
	}
	writer := j.last.Writer
	for began := time.Now(); j.last.isHeld() && j.last.Writer == writer && j.last.State.Goal != nil; {
		if err := j.ask(ctx, entry{Throttles: writer, Rate: rate}); err != nil {
			return Status{}, err
		}
		isAlive, err := j.isAlive(ctx, lease)
		if err != nil {
			return Status{}, err
		}
		if !isAlive {
			break
		}
		call := j.last.State.Call
		if call != nil && call.Throttle == rate {
			return j.status(true), nil
		}
		if call != nil && call.Window == 0 || time.Since(began) >= grace {
			return j.status(true), refuse(adminv1.Refusal_PRECONDITION, reasonConflict,
				writer+" does not take a new rate, as calls of the first release do not",
				"interrupt it, and repeat its command with another --throttle")
		}
	}
	return j.status(false), refuse(adminv1.Refusal_PRECONDITION, "OPERATION_NOT_FOUND", "no call is moving partitions now",
		"give --throttle to the command that starts the moves, or that goes on with them")
}
