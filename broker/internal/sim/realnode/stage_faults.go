package realnode

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// DiskBytes is the size of every machine's disk.
const DiskBytes = diskBytes

// Disk is the machine's file system as another program on it sees it, without the faults that the node meets. A power
// loss or a restored snapshot puts another in its place.
func (m Machine) Disk() vfs.FS {
	m.machine.mu.Lock()
	defer m.machine.mu.Unlock()
	return m.machine.disk
}

// FillDisk leaves only so many bytes of the disk free, until end is called. Removed files give their bytes back.
func (m Machine) FillDisk(freeBytes int64) (end func()) {
	m.machine.harm(func(t *trouble) {
		t.full++
		t.room = freeBytes
	})
	return func() {
		m.machine.harm(func(t *trouble) {
			t.full--
			t.room = 0
		})
	}
}

// SlowDisk adds to the time of each sync, until end is called.
func (m Machine) SlowDisk(by time.Duration) (end func()) {
	m.machine.harm(func(t *trouble) { t.slow += by })
	return func() { m.machine.harm(func(t *trouble) { t.slow -= by }) }
}

// SlowMetadata is SlowDisk for the metadata log alone.
func (m Machine) SlowMetadata(by time.Duration) (end func()) {
	m.machine.harm(func(t *trouble) { t.slowRaft += by })
	return func() { m.machine.harm(func(t *trouble) { t.slowRaft -= by }) }
}

// HangCheckpoints lets no sync return for the files in a log's directory, apart from its segments, until end is called.
func (m Machine) HangCheckpoints(logDir string) (end func()) {
	m.machine.harm(func(t *trouble) { t.hungLog = logDir })
	return func() { m.machine.harm(func(t *trouble) { t.hungLog = "" }) }
}

// CutLink loses all that the machine and another send to each other, until heal is called.
func (m Machine) CutLink(other Machine) (heal func()) {
	return m.machine.cluster.cutLinks([][2]*machine{{m.machine, other.machine}, {other.machine, m.machine}})
}

// SlowLink delays what the machine sends to another, until end is called.
func (m Machine) SlowLink(to Machine, by time.Duration) (end func()) {
	network := m.machine.cluster.net
	network.Slow(m.machine.host, to.machine.host, by)
	return func() { network.Slow(m.machine.host, to.machine.host, -by) }
}

// NarrowLink bounds the bandwidth from the machine to another, until end is called.
func (m Machine) NarrowLink(to Machine, bytesPerSecond int) (end func()) {
	network := m.machine.cluster.net
	network.Narrow(m.machine.host, to.machine.host, bytesPerSecond)
	return func() { network.Narrow(m.machine.host, to.machine.host, 0) }
}

// throttledRun is how long a throttled process runs between two stalls.
const throttledRun = 20 * time.Millisecond

// Throttle stalls every process of the machine again and again, as a CPU quota does, until end is called.
func (m Machine) Throttle(stall time.Duration) (end func()) {
	ctx, cancel := context.WithCancel(m.machine.cluster.ctx)
	m.machine.cluster.work.Go(func() {
		for ; ctx.Err() == nil; _ = sleep.For(ctx, stall+throttledRun) {
			m.machine.mu.Lock()
			if p := m.machine.process; p != nil {
				p.pause.For(stall)
			}
			m.machine.mu.Unlock()
		}
	})
	return cancel
}

// BlockKafkaPort keeps clients from the machine's broker, which the other brokers still reach, until end is called.
func (m Machine) BlockKafkaPort() (end func()) {
	return m.machine.cluster.net.Block(m.machine.config.BrokerAddr)
}
