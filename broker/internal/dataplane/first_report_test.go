package dataplane

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ister-mq/ister/broker/internal/vfs"
)

// shrinkingDisk loses space after its first reading, as the disk of a new broker does when it gets a metadata log.
type shrinkingDisk struct {
	vfs.FS
	wasRead atomic.Bool
}

func (d *shrinkingDisk) Space(string) (vfs.Space, error) {
	if d.wasRead.Swap(true) {
		return vfs.Space{Total: 400 << 20, Free: 336 << 20}, nil
	}
	return vfs.Space{Total: 400 << 20, Free: 400 << 20}, nil
}

func TestTheFirstReportHasTheFreeSpaceAfterTheAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newDistantCluster(t, 1, 0, func(cfg *Config) { cfg.FS = &shrinkingDisk{FS: cfg.FS} })
		if r := c.nodes[0].plane.Report(); !r.Known || r.Disk.FreeBytes != 336<<20 {
			t.Errorf("got %+v, known: %t", r.Disk, r.Known)
		}
	})
}
