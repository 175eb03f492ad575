package verb

import (
	"context"
	"slices"
)

// heldRole is a role that a fault has hit, with the brokers that had it then.
type heldRole struct {
	use     string // the fault's verb
	role    role   // spelled out
	brokers []string
}

type blocksKey struct{}

// WithBlocks returns the context for a step in the `while` blocks of faults, given by the ids of their records, the
// innermost first.
func WithBlocks(ctx context.Context, faults []string) context.Context {
	return context.WithValue(ctx, blocksKey{}, faults)
}

// spelledOut is a role with its defaults, so that leader and leader:orders/0 are equal.
func spelledOut(env *ClusterEnv, r role) role {
	r.isCurrent = false
	if r.kind != roleLeader && r.kind != roleFollower {
		return r
	}
	if r.of == "" {
		r.of, _ = env.firstTopic() // Without a topic the role finds no broker either.
	}
	r.of = kafkaName(r.of)
	return r
}

// holdRole remembers which brokers the fault of the running step has found in a role.
func (e *RoleEnv) holdRole(ctx context.Context, use string, r role, brokers []string) {
	held := heldRole{use, spelledOut(e.ClusterEnv, r), brokers}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.held == nil {
		e.held = map[string][]heldRole{}
	}
	// A step that is done again finds the role again.
	step := stepOf(ctx)
	others := slices.DeleteFunc(e.held[step], func(old heldRole) bool { return old.role == held.role })
	e.held[step] = append(others, held)
}

// heldFor lists the brokers that a role means for a step, because a fault around the step has hit them in that role.
// A broker that is dead, or that has the same fault already, cannot be meant: the role is then its successor's.
func (e *RoleEnv) heldFor(ctx context.Context, use string, r role) []string {
	if r.kind == "" || r.isSeveral() || r.isCurrent {
		return nil
	}
	// Nobody takes over from a follower. Several brokers have such a role, and a step prefers one without a fault.
	isShared := r.kind == roleFollower || r.kind == roleOther
	if isShared && !slices.Contains(removeBrokers, use) {
		return nil
	}
	faults, _ := ctx.Value(blocksKey{}).([]string)
	r = spelledOut(e.ClusterEnv, r)
	for _, fault := range faults {
		e.mu.Lock()
		held := slices.Clone(e.held[fault])
		e.mu.Unlock()
		at := slices.IndexFunc(held, func(h heldRole) bool { return h.role == r })
		if at < 0 {
			continue
		}
		if held[at].use == use || !e.runs(held[at].brokers[0]) {
			return nil
		}
		return held[at].brokers
	}
	return nil
}
