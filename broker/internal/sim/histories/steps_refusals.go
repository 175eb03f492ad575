package histories

import (
	"github.com/ister-mq/ister/broker/internal/sim/realnode"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// reserveBytes is the --disk-reserve-bytes of brokers that have one. It is so large that the share of the disk that is
// free says nothing about it.
const reserveBytes = realnode.DiskBytes / 4

func init() {
	steps = append(steps,
		&step{"fill-disk", fullDisks, 6, false, nil, fillDisk},
		&step{"block-port", firewalls, 1, false, nil, blockPort},
	)
}

// fillDisk has another program fill the disk of one broker, or of all.
func fillDisk(h *history, s *site) bool {
	machines := xslices.Filter(s.machines, func(m *machine) bool { return !m.isFull })
	if len(machines) == 0 {
		return false
	}
	if !h.oneIn(4) {
		machines = []*machine{pick(h, machines)}
	}
	s.touch(fullDisks)
	for _, m := range machines {
		// Without a reserve, the last bytes run out in the middle of a write.
		free := pick(h, []int64{0, h.dice.Int64N(64 << 10)})
		if reserve := m.Config().DiskReserveBytes; reserve > 0 && !h.oneIn(4) {
			free = reserve - 1
		}
		h.stage.Sayf("operator: %v has %d bytes free, and a reserve of %d", m, free, m.Config().DiskReserveBytes)
		m.isFull = true
		s.outages = append(s.outages, m.FillDisk(free), func() { m.isFull = false })
	}
	if t := pick(h, s.topics); t != nil {
		h.fill(s, t, 2, 0)
	}
	h.meanwhile(s)
	return true
}

// blockPort keeps clients from a broker that the cluster takes for sound.
func blockPort(h *history, s *site) bool {
	m := pick(h, s.up())
	if m.isBlocked {
		return false
	}
	s.touch(firewalls)
	h.stage.Sayf("operator: the Kafka port of %v is blocked", m)
	m.isBlocked = true
	s.outages = append(s.outages, m.BlockKafkaPort(), func() { m.isBlocked = false })
	return true
}
