package histories

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// effect runs a command that may take records or positions away, and tells the model what the command said of that
// beforehand: by its arguments, or in a dry run. It does not matter whether the command was drawn or advised.
type effect func(h *history, s *site, i invocation, run func(words ...string) outcome) outcome

func effectOf(path string) effect {
	switch path {
	case "topics delete":
		return deletesTopic
	case "topics delete-records":
		return deletesRecords
	case "topics recover":
		return recoversTopic
	case "cluster recover":
		return recoversCluster
	case "store replace":
		return replacesStore
	case "store restore":
		return restoresFromStore
	case "topics promote":
		return promotes
	case "groups delete", "groups reset-offsets":
		return movesGroup
	}
	return nil
}

func deletesTopic(h *history, s *site, i invocation, run func(...string) outcome) outcome {
	t := s.topicNamed(i.Flags().Arg(0))
	if t == nil {
		return run(i.words...)
	}
	wasAsked := t.mayGo
	t.mayGo = true
	o := run(i.words...)
	h.reconcile(s)
	if o.isDone() { // The model reads the metadata only while a broker is ready.
		h.within(readyBound, func() string {
			h.reconcile(s)
			return lacking(!slices.Contains(s.topics, t))
		})
	} else if !o.isUncertain() {
		t.mayGo = wasAsked
	}
	return o
}

func deletesRecords(h *history, s *site, i invocation, run func(...string) outcome) outcome {
	t, before := s.topicNamed(i.Flags().Arg(0)), int64(math.MaxInt64)
	if offset, err := strconv.ParseInt(i.flag("before"), 10, 64); err == nil {
		before = offset
	}
	o := run(i.with("--output", "json")...)
	if t == nil {
		return o
	}
	h.copyFromSource(t)
	only, _ := i.Flags().GetInt32Slice("partition") // The command has this flag.
	for index, l := range t.logs {
		if len(only) == 0 || xslices.Count(only, func(p int32) bool { return int(p) == index }) > 0 {
			l.release(func(e *entry) bool { return e.offset < before })
		}
	}
	var said adminv1.DeleteRecordsResponse
	o.decode(&said)
	for _, p := range said.GetPartitions() {
		if p.GetError() == "" && int(p.GetPartition()) < len(t.logs) {
			l := t.logs[p.GetPartition()]
			l.start = max(l.start, p.GetLogStartAfter().GetValue())
		}
	}
	return o
}

func recoversTopic(h *history, s *site, i invocation, run func(...string) outcome) (o outcome) {
	h.hushed(func() {
		// The dry run counts. A partition that only the command itself could recover is taken as that describes it.
		told := map[int32]bool{}
		for _, words := range [][]string{i.with("--dry-run"), i.words} {
			var said adminv1.RecoverTopicResponse
			o = run(append(words, "--output", "json")...)
			o.decode(&said)
			for _, p := range said.GetPartitions() {
				if p.GetError() == "" && !told[p.GetPartition()] {
					told[p.GetPartition()] = true
					h.checkRecoveryIsNeeded(s, i.Flags().Arg(0), p.GetPartition())
					end := max(p.GetLogEndOffset().GetValue(), p.GetStoredEndOffset())
					h.lose(s, i.Flags().Arg(0), int(p.GetPartition()), end)
				}
			}
		}
	})
	return o
}

func recoversCluster(h *history, s *site, i invocation, run func(...string) outcome) (o outcome) {
	h.hushed(func() {
		var said adminv1.RecoverClusterResponse
		if o = run("cluster", "recover", "--unsafe", "--dry-run", "--output", "json"); !o.decode(&said) {
			return
		}
		for _, lost := range said.GetLost() {
			if m := s.machineOf(model.NodeID(lost.GetNodeId())); m != nil && !m.isOut && m.Node() != nil {
				h.failf(s, "advice-works", "`cluster recover` would give up %v, which runs", m)
			}
		}
		for _, p := range said.GetDamaged() {
			if p.GetLeader() != 0 || p.GetEmpty() { // The others wait for `topics recover`.
				h.lose(s, p.GetTopic(), int(p.GetPartition()), max(p.GetLogEndOffset(), p.GetStoredEndOffset()))
			}
		}
		accept := fmt.Sprint("--accept-data-loss=", len(said.GetDamaged()) > 0)
		o = run(i.with("--confirm", said.GetConfirmation(), accept)...)
	})
	return o
}

func replacesStore(h *history, s *site, i invocation, run func(...string) outcome) outcome {
	o := run(i.words...)
	for _, t := range xslices.Filter(s.topics, func(t *topic) bool { return t.isTiered }) {
		h.detachFollowers(t)
		t.release(everything)
	}
	return o
}

// restoresFromStore expects the topics that its dry run names, unless the step has a model of them.
func restoresFromStore(h *history, s *site, i invocation, run func(...string) outcome) outcome {
	var said struct{ Topics []struct{ Name string } }
	run(i.with("--dry-run", "--output", "json")...).decode(&said)
	for _, t := range said.Topics {
		if s.expected[t.Name] == nil {
			s.expected[t.Name] = unknownTopic
			defer delete(s.expected, t.Name)
		}
	}
	o := run(i.words...)
	h.reconcile(s)
	return o
}

func promotes(h *history, s *site, i invocation, run func(...string) outcome) (o outcome) {
	t := s.topicNamed(i.Flags().Arg(0))
	if t == nil || t.follows == nil {
		return run(i.words...)
	}
	h.hushed(func() {
		o = run(i.words...)
		if t.follows == nil {
			return // An earlier promotion has taken effect meanwhile.
		}
		if actual := s.Image().Topics.Get(t.id); actual == nil || actual.Follows != nil {
			t.follows.mayBePromoted = t.follows.mayBePromoted || o.isUncertain()
			return
		}
		t.follows.mayBePromoted = false // The model is changed here, not by reconcile.
		h.within(readyBound, func() string { return lacking(!s.mayCopyTo(t)) })
		h.copyFromSource(t)
		if i.isSet("force") && !i.isSet("accept-data-loss") && o.isDone() {
			h.reconcile(t.follows.site)
			h.requireSource(t)
		}
		t.follows = nil
		t.isWarned = t.isWarned || strings.Contains(o.stdout+o.stderr, "schema")
	})
	return o
}

// mayCopyTo reports that a broker takes a topic for a standby. A leader copies until it has learnt of the promotion.
func (s *site) mayCopyTo(t *topic) bool {
	return slices.ContainsFunc(s.up(), func(m *machine) bool {
		if n := m.Node(); n != nil {
			known := n.Image().Topics.Get(t.id)
			return known != nil && known.Follows != nil
		}
		return false
	})
}

func movesGroup(h *history, s *site, i invocation, run func(...string) outcome) (o outcome) {
	h.hushed(func() {
		h.forgetPositions(s, i.Flags().Arg(0))
		o = run(i.words...)
	})
	return o
}

// requireSource has a standby owe what it did not have yet and its source owes.
func (h *history) requireSource(t *topic) {
	source := t.source()
	if source == nil || t.follows.isDetached || t.follows.isHeldBack {
		return
	}
	for i, from := range source.logs {
		l := t.logs[i]
		for e, c := range l.claims {
			// The manual says that a standby misses the tombstones that its source has dropped already.
			if c == awaited && from.claims[e] == required && (e.value != nil || !source.wasCompacted) {
				l.claims[e] = required
			}
		}
	}
}
