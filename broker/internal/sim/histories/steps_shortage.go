package histories

import (
	"slices"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// In a shortage only one broker is both active and up. The others are cordoned, drained or down.

func init() {
	steps = append(steps, &step{"create-in-shortage", shortages, 4, false, []string{
		"brokers cordon", "brokers uncordon", "brokers unload", "brokers activate",
		"topics create", "namespaces create", "topics add-partitions",
	}, createInShortage})
}

func createInShortage(h *history, s *site) bool {
	if len(s.machines) < 2 || s.isTroubled() {
		return false
	}
	h.duringShortage(s, func() {
		createTopic(h, s)
		addPartitions(h, s)
	})
	return true
}

// duringShortage runs work, and then writes to every topic and commits for a group. On a new site, that creates the
// groups' topic.
func (h *history) duringShortage(s *site, work func()) {
	left := pick(h, s.up())
	others := xslices.Filter(s.up(), func(m *machine) bool { return m != left })
	var down []*machine
	var undo [][]string
	for _, m := range others {
		if h.oneIn(2) && s.keepsQuorum(append(slices.Clone(down), m)...) {
			down = append(down, m)
			continue
		}
		verbs := pick(h, [][2]string{{"cordon", "uncordon"}, {"unload --wait", "activate"}})
		if h.admin(s, line("brokers %s --broker-id %d", verbs[0], m.id)...).isDone() {
			undo = append(undo, line("brokers %s --broker-id %d", verbs[1], m.id))
		}
	}
	for _, m := range down { // Only now, since a drain would wait for them.
		h.stop(s, m, h.oneIn(2))
	}
	h.waitFenced(s)
	// It is an outage also if nobody is down: a first schema waits for the registry's topic until its command times out.
	s.outages = append(s.outages, func() {})
	work()
	for _, p := range s.partitions() {
		_ = h.write(p, 1, 0) // The model has the outcome.
		h.commit(p, pick(h, groups))
	}
	h.endOutages(s)
	h.waitReady(s)
	for _, words := range undo {
		h.may(s, words...)
	}
}
