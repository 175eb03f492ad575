package histories

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	steps = append(steps,
		&step{"add-broker", scaling, 4, false, []string{"brokers add"}, addBroker},
		&step{"add-by-stages", scaling, 2, false, []string{
			"cluster add-node", "cluster promote-node", "brokers activate", "cluster onboarding start",
			"cluster onboarding advance", "cluster onboarding cancel",
		}, addByStages},
		&step{"remove-broker", scaling, 4, false, []string{"brokers remove", "cluster decommission"}, removeBroker},
		&step{"remove-by-stages", scaling, 2, false, []string{
			"cluster scale-in start", "cluster scale-in drain", "cluster scale-in advance", "cluster scale-in remove",
			"cluster scale-in cancel", "cluster remove-node",
		}, removeByStages},
		&step{"replace-broker", scaling, 3, false, []string{"brokers replace"}, replaceBroker},
		&step{"change-voters", scaling, 2, true, []string{
			"cluster voters set", "cluster demote-node", "cluster promote-node", "cluster join-tokens create",
			"cluster join-tokens revoke",
		}, changeVoters},
		&step{"maintain-broker", moves, 2, true, []string{
			"brokers cordon", "brokers uncordon", "brokers unload", "brokers activate",
		}, maintainBroker},
		&step{"move-topic", moves, 8, true, []string{"topics move", "cluster operations cancel"}, moveTopic},
		&step{"set-replication", moves, 3, true, []string{"topics set-replication"}, setReplication},
		&step{"rebalance", moves, 2, true, []string{
			"brokers rebalance", "cluster balancing", "cluster moves throttle",
		}, rebalance},
		&step{"hand-over", "", 1, true, []string{"cluster transfer-leadership"}, handOver},
	)
}

// perhapsWaiting types a command with --wait, or without it and goes on to other steps while the cluster works.
func (h *history) perhapsWaiting(s *site, words []string) outcome {
	if !h.oneIn(3) {
		return h.may(s, append(words, "--wait")...)
	}
	o := h.may(s, words...)
	h.meanwhile(s)
	return o
}

func addBroker(h *history, s *site) bool {
	if len(s.machines) >= machinesMax {
		return false
	}
	s.touch(scaling)
	h.perhapsWaiting(s, line("brokers add %s", h.waitingBroker(s, "").Config().AdminAddr))
	return true
}

func addByStages(h *history, s *site) bool {
	if len(s.machines) >= machinesMax || s.isTroubled() {
		return false
	}
	s.touch(scaling)
	m := h.waitingBroker(s, "")
	if !h.may(s, line("cluster add-node --node-addr %s", m.Config().AdminAddr)...).isDone() {
		return true
	}
	h.within(readyBound, func() string { return lacking(m.isReady()) })
	if h.oneIn(2) {
		h.may(s, line("cluster promote-node --node-id %d", m.id)...)
	}
	h.may(s, line("brokers activate --broker-id %d", m.id)...)
	h.may(s, line("cluster onboarding start --node-id %d --wait", m.id)...)
	h.may(s, line("cluster onboarding advance --node-id %d", m.id)...)
	if h.oneIn(2) {
		h.may(s, line("cluster onboarding cancel --node-id %d --wait", m.id)...)
	}
	return true
}

func removeBroker(h *history, s *site) bool {
	if len(s.machines) < 2 {
		return false
	}
	s.touch(scaling)
	words := line("%s %s", pick(h, []string{"brokers remove", "cluster decommission"}), h.pickBroker(s))
	if h.perhapsWaiting(s, words).isDone() && h.oneIn(4) {
		h.may(s, append(words, "--cancel")...)
	}
	return true
}

// batchesMax bounds the batches of a scale-in.
const batchesMax = 8

func removeByStages(h *history, s *site) bool {
	n := pick(h, s.Image().SortedNodes())
	if len(s.machines) < 2 || s.isTroubled() {
		return false
	}
	s.touch(scaling)
	stage := func(name string) bool { return h.may(s, line("cluster %s --node-id %d", name, n.ID)...).isDone() }
	if !stage("scale-in start") {
		return true
	}
	isGoing := stage("scale-in drain --wait") && !h.oneIn(4)
	for left := batchesMax; isGoing && s.Image().NodeLoad(n.ID).Replicas > 0; left-- {
		isGoing = left > 0 && stage("scale-in advance --max-moves 5 --wait")
	}
	if isGoing {
		h.within(patience, s.unsettled)
	}
	if !isGoing || !stage(pick(h, []string{"scale-in remove", "remove-node"})) {
		stage("scale-in cancel --wait")
	}
	return true
}

// replaceBroker replaces a broker that runs, or one that is lost with its disk and had no partition alone.
func replaceBroker(h *history, s *site) bool {
	h.settle(s)
	s.touch(scaling)
	im := s.Image()
	n := pick(h, im.ActiveNodes())
	if n == nil {
		return false
	}
	old := s.machineOf(n.ID)
	if h.oneIn(2) && s.keepsQuorum(old) && len(alone(im, n.ID)) == 0 {
		h.stage.Sayf("operator: %v is lost with its disk", old)
		s.retire(old)
	}
	successor := h.startJoiner(s, pick(h, []string{n.Rack, n.Rack, ""}))
	h.must(s, line("brokers replace %d --with %s --wait", n.ID, successor.Config().AdminAddr)...)
	return true
}

// alone are the partitions whose only replica in sync is on a node.
func alone(im *metadata.Image, id model.NodeID) []*metadata.Partition {
	return slices.DeleteFunc(im.SortedPartitions(), func(p *metadata.Partition) bool {
		return !slices.Equal(p.ISR, []model.NodeID{id})
	})
}

func changeVoters(h *history, s *site) bool {
	switch h.dice.IntN(4) {
	case 0:
		h.may(s, "cluster", "voters", "set", pick(h, []string{"1", "3", "3", "5"}))
	case 1:
		var made token
		if h.may(s, line("cluster join-tokens create --output json")...).decode(&made) {
			h.may(s, "cluster", "join-tokens", "revoke", made.Info.ID)
		}
	default:
		h.may(s, "cluster", pick(h, []string{"demote-node", "promote-node"}), "--node-id", h.pickBroker(s))
	}
	return true
}

func maintainBroker(h *history, s *site) bool {
	s.touch(moves)
	id, verbs := h.pickBroker(s), pick(h, [][2]string{{"cordon", "uncordon"}, {"unload --wait", "activate"}})
	if h.may(s, line("brokers %s --broker-id %s", verbs[0], id)...).isDone() {
		h.meanwhile(s)
		h.may(s, line("brokers %s --broker-id %s", verbs[1], id)...)
	}
	return true
}

func moveTopic(h *history, s *site) bool {
	t := h.pickTopic(s, moves, anyTopic)
	if t == nil || len(s.machines) < 2 {
		return false
	}
	flags := slices.Concat(h.orNot("--to", h.pickBroker(s)), h.orNot("--replicas"))
	h.perhapsWaiting(s, append(line("topics move %v", t.name), flags...))
	if live := pick(h, s.Image().LiveOperations()); live != nil && h.oneIn(2) {
		h.may(s, "cluster", "operations", "cancel", fmt.Sprint(live.ID))
	}
	return true
}

func setReplication(h *history, s *site) bool {
	t := h.pickTopic(s, moves, anyTopic)
	if t != nil {
		h.perhapsWaiting(s, line("topics set-replication %v %d", t.name, 1+h.dice.IntN(min(4, len(s.machines)))))
	}
	return t != nil
}

func rebalance(h *history, s *site) bool {
	s.touch(moves)
	if h.oneIn(2) {
		h.may(s, "cluster", "balancing", pick(h, []string{"on", "off", "joined"}))
		h.may(s, "cluster", "moves", "throttle", pick(h, []string{"auto", "off", "1MB"}))
	}
	h.perhapsWaiting(s, line("brokers rebalance"))
	return true
}

func handOver(h *history, s *site) bool {
	if len(s.voters()) < 2 {
		return false
	}
	h.may(s, "cluster", "transfer-leadership")
	return true
}
