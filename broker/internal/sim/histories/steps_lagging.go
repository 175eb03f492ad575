package histories

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	steps = append(steps,
		&step{"lag-metadata", lagging, 4, false, nil, lagMetadata},
		&step{
			"reset-in-new-topics", lagging, 4, false,
			[]string{"topics create", "groups reset-offsets", "topics delete"}, resetInNewTopics,
		},
	)
}

// metadataDelays are added to each sync of one broker's metadata log.
var metadataDelays = []time.Duration{200 * time.Millisecond, 500 * time.Millisecond, time.Second}

// lagMetadata lets one broker learn of each change later than the others, for the steps that follow.
func lagMetadata(h *history, s *site) bool {
	m := pick(h, xslices.Filter(s.up(), func(m *machine) bool { return !m.Governs() && s.keepsQuorum(m) }))
	if m == nil || s.isSlow("metadata") {
		return false
	}
	s.touch(lagging)
	delay := pick(h, metadataDelays)
	slow := slowdown{part: "metadata", roundTrip: 2 * delay, ends: []func(){m.SlowMetadata(delay)}}
	h.slowDown(s, slow, "%v takes %v to store metadata", m, delay)
	return true
}

// resetInNewTopics gives groups their first offsets in topics that their coordinator may not know yet. It reads those
// back when all brokers have caught up.
func resetInNewTopics(h *history, s *site) bool {
	const topicCount = 3
	if len(s.partitions()) == 0 || !s.isSlow("metadata") && !lagMetadata(h, s) {
		return false
	}
	early := []string{h.newName("early"), h.newName("early"), h.newName("early")}
	known := pick(h, s.partitions())
	for _, group := range early {
		h.commit(known, group) // Only a group that exists can be reset.
	}
	var created []string
	reset := map[string][]string{} // topics by group
	inParallel(h, make([]struct{}, topicCount), func(struct{}) {
		h.sleep(h.upTo(gapMax))
		name := h.newName("/default/u")
		if t, _ := h.create(s, name, newTopic, line("topics create %s --replication-factor 1", name)); t == nil {
			return
		}
		created = append(created, name)
		for _, group := range early {
			if h.typeOnce(s, line("groups reset-offsets %s --topic %s --to earliest", group, name)...).isDone() {
				reset[group] = append(reset[group], name)
			}
		}
	})
	losses := s.offsetLosses
	h.settle(s)
	for _, group := range early {
		if s.offsetLosses == losses {
			h.checkResets(s, group, reset[group])
		}
	}
	for _, name := range created {
		h.must(s, "topics", "delete", name)
	}
	return true
}

func (h *history) checkResets(s *site, group string, topics []string) {
	var said adminv1.Group
	h.admin(s, "groups", "describe", group, "--output", "json").decode(&said)
	for _, name := range topics {
		isSet := func(at *adminv1.GroupPosition) bool { return at.GetTopic() == name && at.GetCommitted() != nil }
		if !slices.ContainsFunc(said.GetPositions(), isSet) {
			h.failf(s, "positions-monotone", "group %s has no offset in %s after a reset that succeeded", group, name)
		}
		h.stage.Count("resets read back", 1)
	}
}
