package intercept

import (
	"context"
	"slices"
	"time"
)

// catchUpFor bounds the wait for a new owner's commit, which may itself be waiting for a lock of the zombie's.
const catchUpFor = 1500 * time.Millisecond

// AwaitCommit is for a process of which an effect outside Kafka is being held. It returns when the process has
// committed all that it was delivered, when such a commit is overdue, or when it has ended. It reports whether it
// committed offsets meanwhile.
func (e *Endpoint) AwaitCommit(ctx context.Context) bool {
	p := e.proxy
	ctx, cancel := during(ctx, e)
	defer cancel()
	var before int64
	wait := commitSlack // in which produces that are under way arrive
	p.update(func() {
		if before = e.status.Commits; e.mayCommit() {
			wait = min(p.commitInterval()+commitSlack, holdMax)
		}
	})
	p.awaitFor(ctx, wait, func() bool { return e.status.Commits > before && len(e.uncommitted()) == 0 })
	return read(p, func() bool { return e.status.Commits > before })
}

// Supersede makes a zombie of a frozen process. It ends its sessions, and waits until other copies have its partitions
// and have done what it had not committed. It reports whether the process was a member of a group.
func (e *Endpoint) Supersede(ctx context.Context) (wasMember bool, err error) {
	p := e.proxy
	var spans []Span
	var groups []string
	isMember := func(other *Endpoint) bool {
		return !other.ended() && slices.ContainsFunc(other.members, func(m *member) bool {
			return m.joined() && slices.Contains(groups, m.group)
		})
	}
	p.update(func() {
		spans, groups = e.uncommitted(), e.status.Groups
		wasMember = isMember(e)
	})
	if err = e.expel(ctx); err != nil || !wasMember {
		return wasMember, err
	}
	isTakenOver := func(other *Endpoint) bool {
		has := func(s Span) bool {
			return slices.Contains(other.assigned(), s.Partition) && other.delivered[s.Partition] > s.From
		}
		return isMember(other) && other.rebalancing() == "" && (len(spans) == 0 || slices.ContainsFunc(spans, has))
	}
	if p.awaitFor(ctx, takeOverFor, func() bool { return !p.anyCopy(isMember) || p.anyCopy(isTakenOver) }) {
		isOpen := func(s Span) bool { return p.committed[s.Partition] < s.To }
		p.awaitFor(ctx, catchUpFor, func() bool { return !p.anyCopy(isMember) || !slices.ContainsFunc(spans, isOpen) })
	}
	return true, nil
}
