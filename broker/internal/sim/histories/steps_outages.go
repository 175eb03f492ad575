package histories

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/sim/realnode"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// fenceBound is how long the operator waits for the cluster to notice that a broker is gone.
const fenceBound = 6 * time.Second

func init() {
	steps = append(steps,
		&step{"broker-out", outages, 8, false, nil, takeBrokerOut},
		&step{"rack-out", racks, 5, false, nil, takeRackOut},
		&step{"pause", outages, 4, false, nil, pauseBroker},
		&step{"crash-while-busy", outages, 1, false, []string{"topics delete"}, crashWhileBusy},
		&step{"outages-end", outages, 6, false, nil, endOutages},
		&step{"restart-all", outages, 2, false, nil, restartAll},
		&step{"rolling-restart", "", 1, false, nil, rollingRestart},
		&step{"recover-topic", recoveries, 5, false, []string{"topics recover", "topics alter"}, recoverTopic},
		&step{"recover-cluster", recoveries, 2, false, []string{"cluster recover"}, recoverCluster},
		&step{"lose-replicas", recoveries, 2, false, []string{"topics recover"}, loseReplicas},
	)
}

// crash takes a machine out in a way that is drawn. None loses what the machine has synced.
func (h *history) crash(s *site, m *machine) {
	how, seed := h.dice.IntN(4), h.dice.Uint64()
	if how > 0 {
		h.stop(s, m, how == 1)
		return
	}
	h.cutPower(s, m, seed)
}

func (h *history) cutPower(s *site, m *machine, seed uint64) {
	h.stage.Sayf("operator: %v loses its power", m)
	h.takeOut(s, m, func() func() {
		m.PowerOff(seed)
		return m.On
	})
}

// waitFenced waits until the controller has fenced the machines that are out, if there is a quorum for that.
func (h *history) waitFenced(s *site) {
	isUnnoticed := func(m *machine) bool { return m.isOut && s.Image().Unfenced(m.id) }
	h.within(fenceBound, func() string { return lacking(!slices.ContainsFunc(s.machines, isUnnoticed)) })
}

// takeBrokerOut leaves the broker out for the steps that follow, unless the quorum needs it.
func takeBrokerOut(h *history, s *site) bool {
	s.touch(outages)
	m := h.pickVictim(s)
	hasQuorum := s.keepsQuorum(m)
	if h.oneIn(5) {
		h.stage.Sayf("operator: %v is cut off", m)
		h.takeOut(s, m, m.CutOff)
	} else {
		h.crash(s, m)
	}
	if !hasQuorum {
		h.sleep(h.upTo(3 * time.Second))
		return endOutages(h, s)
	}
	h.waitFenced(s)
	h.meanwhile(s)
	return true
}

// pickVictim draws a machine that is up, and every second time that of the controller.
func (h *history) pickVictim(s *site) *machine {
	m := pick(h, s.up())
	if controller, isThere := xslices.Find(s.up(), (*machine).Governs); isThere && h.oneIn(2) {
		return controller
	}
	return m
}

// pauseBroker freezes a broker.
func pauseBroker(h *history, s *site) bool {
	m := h.pickVictim(s)
	s.touch(outages)
	length := h.upTo(requestBound)
	h.stage.Sayf("operator: %v is paused for %v", m, length)
	h.yield(func() { m.Pause(length) })
	return true
}

// crashWhileBusy crashes a broker and brings it back, each while the brokers delay their rounds of replication. The
// clients of that load do not authenticate, and count on the default settings.
func crashWhileBusy(h *history, s *site) bool {
	if im := s.Image(); im.Access.Enabled || len(im.BrokerConfig) > 0 || len(im.ActiveNodes()) != s.seeds {
		return false
	}
	h.settle(s)
	if len(s.Image().ActiveNodes()) != s.seeds {
		return true // Health has advised to unload a slow broker.
	}
	s.touch(outages)
	h.yield(func() {
		s.WhileBusy(func(keepBusy func()) {
			h.inTurn(func() {
				h.yield(keepBusy)
				h.crash(s, pick(h, s.machines))
				h.sleep(h.upTo(3 * time.Second))
				h.endOutages(s)
				h.yield(keepBusy)
				h.settle(s)
			})
		})
	})
	h.must(s, "topics", "delete", realnode.BusyTopic)
	return true
}

func takeRackOut(h *history, s *site) bool {
	rack := pick(h, s.racks)
	out := xslices.Filter(s.up(), func(m *machine) bool { return m.Config().Rack == rack })
	if len(out) == 0 || !s.keepsQuorum(out...) {
		return false
	}
	s.touch(outages)
	for _, m := range out {
		h.crash(s, m)
	}
	h.waitFenced(s)
	h.meanwhile(s)
	return true
}

func endOutages(h *history, s *site) bool {
	if len(s.outages) == 0 {
		return false
	}
	h.endOutages(s)
	h.waitReady(s)
	return true
}

func restartAll(h *history, s *site) bool {
	s.touch(outages)
	for _, m := range s.up() {
		h.crash(s, m)
	}
	return endOutages(h, s)
}

func rollingRestart(h *history, s *site) bool {
	h.endOutages(s)
	for _, m := range s.machines {
		h.stop(s, m, true)
		endOutages(h, s)
		h.within(patience, s.unsettled)
	}
	return true
}

// recoverTopic lets the leader of a partition go on alone, loses it, and has a replica lead that was away.
func recoverTopic(h *history, s *site) bool {
	h.settle(s)
	p := pick(h, xslices.Filter(s.partitions(), func(p partition) bool {
		followers := xslices.Map(p.followers(), s.machineOf)
		return len(followers) > 0 && s.keepsQuorum(followers...)
	}))
	if p.topic == nil {
		return false
	}
	p.topic.touched[recoveries] = true
	h.must(s, line("topics alter %v --config min.insync.replicas=1", p.topic.name)...)
	leader, followers := p.leader(), xslices.Map(p.followers(), s.machineOf)
	if leader == nil {
		return true
	}
	for _, m := range followers {
		h.crash(s, m)
	}
	h.waitFenced(s)
	h.fill(s, p.topic, 2, 0)
	h.meanwhile(s)
	h.hushed(func() {
		back := s.outages
		s.outages = nil
		h.crash(s, leader)
		for _, end := range back {
			end()
		}
		h.waitReady(s)
		h.waitFenced(s)
		h.may(s, line("topics recover %v --accept-data-loss", p.topic.name)...)
	})
	h.fill(s, p.topic, 3, 0)
	h.meanwhile(s)
	return endOutages(h, s)
}

func (p partition) followers() []model.NodeID {
	actual := p.site.Image().Partition(p.id())
	return xslices.Filter(actual.Replicas, func(id model.NodeID) bool { return id != actual.Leader })
}

// recoverCluster loses most voters for ever.
func recoverCluster(h *history, s *site) bool {
	if len(s.voters()) < 2 {
		return false
	}
	h.settle(s)
	s.touch(recoveries)
	voters := xslices.Map(s.voters(), s.machineOf)
	h.dice.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	h.hushed(func() {
		for _, m := range voters[len(voters)/2:] {
			h.stage.Sayf("operator: %v is lost with its disk", m)
			s.retire(m)
		}
		if h.has(backups) && h.oneIn(2) {
			h.admin(s, "backup", "create", "/salvaged") // The manual advises it. It may be incomplete.
		}
		h.sleep(fenceBound)
		// After slow disks or links, raft's timeouts are still long, and the controller steps down later.
		h.within(resumeTime, func() string { return lacking(!slices.ContainsFunc(s.up(), (*machine).Governs)) })
		h.must(s, "cluster", "recover", "--unsafe")
		h.settle(s)
	})
	return true
}

// loseReplicas loses the machines of all replicas of a partition for ever, while the quorum lives. The operator has
// the partition begin again, and then does what health advises.
func loseReplicas(h *history, s *site) bool {
	h.settle(s)
	machinesOf := func(p *metadata.Partition) []*machine { return xslices.Map(p.Replicas, s.machineOf) }
	p := pick(h, xslices.Filter(s.Image().SortedPartitions(), func(p *metadata.Partition) bool {
		return !slices.Contains(machinesOf(p), nil) && s.keepsQuorum(machinesOf(p)...)
	}))
	if p == nil {
		return false
	}
	s.touch(recoveries)
	h.hushed(func() {
		for _, m := range machinesOf(p) {
			h.stage.Sayf("operator: %v is lost with its disk", m)
			s.retire(m)
		}
		// Only then are their partitions offline. After slow links that takes longer than fenceBound.
		unnoticed := func() string { return lacking(!slices.ContainsFunc(p.Replicas, s.Image().Unfenced)) }
		if h.within(greenBound, unnoticed) != "" {
			h.failf(s, "advice-works", "the lost brokers %v are not all fenced after %v", p.Replicas, greenBound)
		}
		for _, t := range s.Image().SortedTopics() {
			var offline []string
			for _, p := range t.Partitions {
				if p.Leader == model.NoNode {
					offline = append(offline, fmt.Sprint(p.ID.Index))
				}
			}
			if len(offline) > 0 {
				h.must(s, "topics", "recover", t.Name.String(), "--partition", strings.Join(offline, ","), "--accept-data-loss")
			}
		}
		h.settle(s)
	})
	return true
}
