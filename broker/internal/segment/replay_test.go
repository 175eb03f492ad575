package segment

import (
	"strings"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/broker/internal/vfs"
)

// After a power cut the journal may be the only place that has a log's acknowledged records.
func TestReplayThatMeetsAnIOErrorLosesNothing(t *testing.T) {
	m := newMemory(t)
	fl := newFleet(t, m, 4)
	for i := range fl.logs {
		fl.append(i, i)
	}
	fl.mustRound()
	for _, failing := range []vfs.Op{vfs.OpOpen, vfs.OpList, vfs.OpRead, vfs.OpWrite, vfs.OpTruncate, vfs.OpSync} {
		for seed := range uint64(8) {
			crashed := m.CrashClone(seed)
			faulty := vfs.NewFaulty(crashed)
			faulty.Fail(func(op vfs.Op, name string) error {
				if op == failing && strings.HasPrefix(name, "data/p-2") {
					return syscall.EIO
				}
				return nil
			})
			if f, err := NewFlusher(flusherConfig(faulty)); err == nil {
				_ = f.Close() // The disk still fails.
			}
			again := newFleet(t, crashed, len(fl.logs))
			for i, l := range again.logs {
				if l.LogEnd() != fl.logs[i].LogEnd() {
					t.Errorf("%s fails, seed %d: log %d ends at %d, expected %d", failing, seed, i, l.LogEnd(), fl.logs[i].LogEnd())
				}
			}
			again.close()
		}
	}
	fl.close()
}
