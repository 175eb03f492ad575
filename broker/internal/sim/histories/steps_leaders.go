package histories

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// These faults hit a leader that keeps its lease, so no fence replaces it. Each step checks that writes resume while
// its fault lasts, and then ends it.

func init() {
	steps = append(steps,
		&step{"isolate-leader", liveLeaders, 8, false, nil, isolateLeader},
		&step{
			"hang-log", liveLeaders, 8, false,
			[]string{"topics create", "topics delete-records", "topics delete"}, hangLog,
		},
	)
}

const (
	// hungTopicFlags keep the settings of the brokers from changing who is eligible, and how records are deleted.
	hungTopicFlags = "--partitions 1 --replication-factor 3 --config min.insync.replicas=2 " +
		"--config flush.policy=sync --config cleanup.policy=delete --config remote.storage.enable=false"
	// stallBound is how long the operator waits for a leader to report that its log hangs.
	stallBound = 10 * time.Second
)

// isolateLeader cuts the links between a leader and its followers. The controller reaches all of them.
func isolateLeader(h *history, s *site) bool {
	if len(s.machines) < 4 {
		return false
	}
	if !h.oneIn(3) { // Otherwise it meets the slowdowns and outages of earlier steps.
		h.settle(s)
	}
	p := pick(h, xslices.Filter(s.partitions(), func(p partition) bool {
		state := p.state()
		if state == nil || len(state.Replicas) < 2 || p.leader() == nil {
			return false
		}
		isUnfit := func(m *machine) bool { return m == nil || m.isOut || m.Governs() }
		return !slices.ContainsFunc(xslices.Map(state.Replicas, s.machineOf), isUnfit) && s.keepsQuorum(p.leader())
	}))
	if p.topic == nil {
		return true
	}
	s.touch(liveLeaders)
	leader, followers := p.leader(), xslices.Map(p.followers(), s.machineOf)
	before := p.state()
	h.stage.Sayf("operator: %v is cut off from %v", leader, followers)
	// It counts as out, since a partition that needs both it and one of those followers cannot take writes.
	h.takeOut(s, leader, func() func() {
		heals := xslices.Map(followers, func(m *machine) func() { return leader.CutLink(m.Machine) })
		return func() {
			for _, heal := range heals {
				heal()
			}
		}
	})
	h.checkWritesResume(s)
	if now := p.state(); now != nil && now.Leader != before.Leader && s.Image().Unfenced(before.Leader) {
		h.stage.Count("isolated leaders that were replaced", 1)
	}
	return endOutages(h, s)
}

// hangLog lets a deletion hang at a leader that is the whole ISR, and then starts its followers again.
func hangLog(h *history, s *site) bool {
	if len(s.voters()) < 5 { // The quorum has to outlast two followers.
		return false
	}
	h.settle(s)
	name := h.newName("/default/h")
	t, _ := h.create(s, name, newTopic, line("topics create %s %s", name, hungTopicFlags))
	if t == nil {
		return true
	}
	s.touch(liveLeaders)
	h.fill(s, t, 2, 0)
	state := func() *metadata.Partition { return s.Image().Topics.Get(t.id).Partitions[0] }
	if p := state(); len(p.ISR) == 3 {
		leader := s.machineOf(p.Leader)
		followers := xslices.Filter(xslices.Map(p.ISR, s.machineOf), func(m *machine) bool { return m != leader })
		for _, m := range followers {
			h.crash(s, m)
		}
		h.waitFenced(s)
		h.stage.Sayf("operator: the checkpoints of %v hang on %v", p.ID, leader)
		release := leader.HangCheckpoints(logDir(leader, p.ID))
		h.may(s, "topics", "delete-records", name, "--before", "1", "--timeout", "2s")
		h.within(stallBound, func() string { return lacking(state().HasStalledLeader()) })
		h.endOutages(s)

		s.outages = append(s.outages, release)
		h.waitReady(s)
		h.checkWritesResume(s)
		if state().Leader != p.Leader {
			h.stage.Count("leaders with a hung log that were replaced", 1)
		}
	}
	h.checkAll()
	h.must(s, "topics", "delete", name)
	return true
}
