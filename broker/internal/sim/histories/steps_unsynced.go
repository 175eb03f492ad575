package histories

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	steps = append(steps, &step{
		"power-cut-unsynced", unsynced, 8, false, []string{"topics create", "topics delete"}, cutPowerUnsynced,
	})
}

// cutPowerUnsynced takes the three replicas of a topic that does not sync out in turn, and starts them in any order.
// The second stops in order while it is still needed for min ISR, so no record may be lost. The topic is deleted
// afterwards, since other steps cut the power of all brokers.
func cutPowerUnsynced(h *history, s *site) bool {
	const replicas = 3
	h.settle(s)
	if len(s.Image().ActiveNodes()) < replicas {
		return false
	}
	name := h.newName("/default/u")
	t, _ := h.create(s, name, newTopic, line(
		"topics create %s --partitions 1 --replication-factor %d --config min.insync.replicas=2 --config flush.policy=%s",
		name, replicas, pick(h, []string{metadata.FlushOS, metadata.FlushInterval})))
	if t == nil {
		return true
	}
	s.touch(unsynced)
	h.fill(s, t, 2, 0)
	if p := s.Image().Topics.Get(t.id).Partitions[0]; len(p.ISR) == replicas {
		h.takeOutInTurn(s, t, xslices.Map(p.ISR, s.machineOf))
	}
	h.checkAll()
	h.must(s, "topics", "delete", name)
	return true
}

func (h *history) takeOutInTurn(s *site, t *topic, order []*machine) {
	h.dice.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	h.crash(s, order[0])
	h.waitFenced(s)
	h.fill(s, t, 2, 0)
	h.stop(s, order[1], true)
	h.sleep(h.upTo(gapMax))
	h.cutPower(s, order[2], h.dice.Uint64())

	h.dice.Shuffle(len(s.outages), func(i, j int) { s.outages[i], s.outages[j] = s.outages[j], s.outages[i] })
	for len(s.outages) > 0 {
		s.endLastOutage()
		h.sleep(h.upTo(8 * time.Second))
	}
}
