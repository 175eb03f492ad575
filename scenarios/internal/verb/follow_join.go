package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

const (
	// admissionMax bounds the time from the start of a broker until it is a member.
	admissionMax = 2 * time.Minute
	// removedGrace is how long a removed broker, which holds nothing, may take to end after SIGTERM.
	removedGrace = 5 * time.Second
)

// joinScaler starts brokers with a join token, and decommissions them. Starts and stops run in goroutines of their
// own, which touch no field but errs.
type joinScaler struct {
	env    *ProcessEnv
	joiner setups.Joiner
	fail   func(what string) // notes a request that the cluster has refused

	seen     map[int32]bool // every node that has been a member
	starting int            // brokers that were asked for, and have not been members yet
	// drains are the members that this step has asked to leave, the latest last. It takes no other decommission back.
	drains []int32

	tasks sync.WaitGroup
	errs  chan error // has the first error of a task
}

func newJoinScaler(env *ProcessEnv, first sizeView, fail func(string)) (*joinScaler, error) {
	joiner, err := joinerOf(env.ClusterEnv)
	s := &joinScaler{env: env, joiner: joiner, fail: fail, seen: map[int32]bool{}, errs: make(chan error, 1)}
	for _, m := range first.members {
		s.seen[m.GetNodeId()] = true
	}
	return s, err
}

// spawn runs a task beside the reads.
func (s *joinScaler) spawn(task func() error) {
	s.tasks.Go(func() {
		if err := task(); err != nil {
			select {
			case s.errs <- err:
			default: // An earlier error ends the step.
			}
		}
	})
}

func (s *joinScaler) taskError() error {
	select {
	case err := <-s.errs:
		return err
	default:
		return nil
	}
}

func (s *joinScaler) close() error {
	s.tasks.Wait()
	return s.taskError()
}

func (s *joinScaler) observe(ctx context.Context, view sizeView) (int, error) {
	members := xslices.Map(view.members, (*adminv1.Member).GetNodeId)
	// The same view counts a new broker as a member and no longer as starting, so that it never counts twice.
	for _, id := range members {
		if !s.seen[id] {
			s.seen[id] = true
			s.starting = max(0, s.starting-1)
		}
	}
	isRemoved := func(id int32) bool { return !slices.Contains(members, id) }
	for _, id := range xslices.Filter(s.drains, isRemoved) {
		s.spawn(func() error { return stopRemoved(ctx, s.env, id) })
	}
	s.drains = slices.DeleteFunc(s.drains, isRemoved)
	return len(view.staying()) + s.starting, s.taskError()
}

func (s *joinScaler) scale(ctx context.Context, view sizeView, target int) (needsNewView bool, _ error) {
	staying := view.staying()
	headedFor := len(staying) + s.starting
	switch draining := s.cancellable(view); {
	case target > headedFor && len(draining) > 0:
		// The racks of the missing brokers depend on those that stay after all, so a new view comes first.
		return s.cancelDrains(ctx, draining[:min(len(draining), target-headedFor)]), nil
	case target > headedFor:
		s.start(ctx, missingRacks(view.wanted, headedFor, target))
	case target < headedFor && s.starting == 0: // Those that are too many may be the ones that are starting.
		s.decommission(ctx, surplus(view.wanted, staying, target))
	}
	return false, nil
}

// cancellable lists the drains of this step that can still be taken back. The latest has moved least, and is first.
func (s *joinScaler) cancellable(view sizeView) (ids []int32) {
	for _, id := range slices.Backward(s.drains) {
		m, _ := xslices.Find(view.members, func(m *adminv1.Member) bool { return m.GetNodeId() == id })
		if m.GetGoal() == "leave" && m.GetState() != adminv1.Node_LEAVING {
			ids = append(ids, id)
		}
	}
	return ids
}

// cancelDrains reports whether the cluster has agreed. If not, the next read tries again or finds the brokers gone.
func (s *joinScaler) cancelDrains(ctx context.Context, ids []int32) bool {
	err := s.request(ctx, ops.DecommissionInput{NodeIDs: ids, Cancel: true})
	if !isTooLateToCancel(err) {
		s.noteRefusal(fmt.Sprint("cancel the decommission of ", ids), err)
	}
	if err == nil {
		s.drains = slices.DeleteFunc(s.drains, func(id int32) bool { return slices.Contains(ids, id) })
	}
	return err == nil
}

func (s *joinScaler) decommission(ctx context.Context, ids []int32) {
	// They are noted first, since a request without an answer may have been carried out.
	s.drains = slices.DeleteFunc(s.drains, func(id int32) bool { return slices.Contains(ids, id) })
	s.drains = append(s.drains, ids...)
	naming, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	for _, id := range ids {
		_, _ = s.env.brokerOf(naming, int64(id)) // It cannot be asked later. One without a name does not run.
	}
	s.noteRefusal(fmt.Sprint("decommission ", ids), s.request(ctx, ops.DecommissionInput{NodeIDs: ids}))
}

func (s *joinScaler) request(ctx context.Context, in ops.DecommissionInput) error {
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	admin, err := s.env.Admin()
	if err != nil {
		return err
	}
	in.Reason = "scenario"
	_, err = ops.Decommission.Call(ctx, admin, in)
	return err
}

// noteRefusal counts a refusal as a failure, unless it goes away by itself.
func (s *joinScaler) noteRefusal(what string, err error) {
	r := client.AsRefusal(err)
	if r != nil && r.Kind != adminv1.Refusal_UNAVAILABLE && !slices.Contains(ops.Passing, r.Reason) {
		s.fail(fmt.Sprintf("%s: %s: %s", what, r.Reason, r.Message))
	}
}

// start begins one broker for each rack.
func (s *joinScaler) start(ctx context.Context, racks []string) {
	s.starting += len(racks)
	s.spawn(func() error {
		if err := startMembers(ctx, s.env, s.joiner, racks); err != nil {
			return fmt.Errorf("add %s: %w", plural.Count(len(racks), "broker"), err)
		}
		return nil
	})
}

// startMembers starts brokers side by side, so that the controller gives them their shares in one plan. It returns
// when all are members.
func startMembers(ctx context.Context, env *ProcessEnv, joiner setups.Joiner, racks []string) error {
	var token *adminv1.CreateJoinTokenResponse
	// A cluster that is overloaded or electing may not answer at first, and needs its brokers all the more.
	err := poll(ctx, followEvery, func() (_ bool, _ string, err error) {
		token, err = perform(ctx, env.ClusterEnv, ops.CreateJoinToken, ops.JoinTokenInput{Uses: int32(len(racks))})
		if isWithheld(err) {
			return false, "", err
		}
		return err == nil, fmt.Sprint(err), nil
	})
	if err != nil {
		return fmt.Errorf("make a join token: %w", err)
	}
	var names []string
	for _, rack := range racks {
		how := setups.Joining{Token: token.GetToken(), SkipsWait: true}
		b, _, err := startJoining(ctx, env, joiner, how, ownSettings{Rack: rack})
		if err != nil {
			return err
		}
		names = append(names, b.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, admissionMax)
	defer cancel()
	for _, name := range names {
		err := poll(ctx, lookEvery, func() (bool, string, error) {
			_, err := env.nodeID(ctx, name)
			if err != nil && !env.runs(name) {
				return false, "", fmt.Errorf("%s ended before it was a member: %s", name, env.lastLine(name))
			}
			return err == nil, fmt.Sprint(err), nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// stopRemoved ends the process of a removed broker. It would end by itself, but until then it costs broker time.
func stopRemoved(ctx context.Context, env *ProcessEnv, id int32) error {
	name, isKnown := env.NameOf(int64(id))
	if !isKnown || !env.runs(name) {
		return nil
	}
	_, err := env.thawAndStop(ctx, name, removedGrace)
	if env.runs(name) {
		return errors.Join(fmt.Errorf("%s was removed and still runs", name), err)
	}
	return nil
}

// missingRacks has a rack for each broker from headedFor up to target. "" leaves the choice to the setup.
func missingRacks(wanted *adminv1.BrokersWanted, headedFor, target int) []string {
	// The controller's list begins with the brokers that are starting, since it does not know of them yet.
	listed := wanted.GetAddRacks()
	starting := min(max(0, headedFor-int(wanted.GetPresent())), len(listed))
	racks := make([]string, target-headedFor)
	copy(racks, listed[starting:])
	return racks
}

// surplus picks the brokers that have to leave: those that the controller names, and then the newest.
func surplus(wanted *adminv1.BrokersWanted, staying []int32, target int) []int32 {
	named := xslices.Filter(wanted.GetRemoveBrokerIds(), func(id int32) bool { return slices.Contains(staying, id) })
	others := xslices.Filter(staying, func(id int32) bool { return !slices.Contains(named, id) })
	slices.Reverse(others)
	return slices.Concat(named, others)[:len(staying)-target]
}
