package quorum

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/quorum/quorumtest"
)

// contractDisk is a quorumtest.Disk in a real directory.
type contractDisk struct {
	t    *testing.T
	dir  string
	open *store
}

func (d *contractDisk) Restart() (quorumtest.Store, raft.SnapshotStore) {
	if d.open != nil {
		d.open.isKept, d.open.hasFailed = false, true // Close then does no more than a kill.
		mustDo(d.t, d.open.Close())
	}
	opened, snapshots, err := openOnDisk(d.dir, quiet())
	mustDo(d.t, err)
	d.t.Cleanup(func() { _ = opened.Close() })
	d.open = opened.(*store)
	d.open.keepsOldFormat = nil
	return d.open, snapshots
}

func (d *contractDisk) Fail(err error) { d.open.disk.flush = func(string) error { return err } }

func TestStoresKeepTheContract(t *testing.T) {
	t.Parallel()
	quorumtest.TestStores(t, func(t *testing.T) quorumtest.Disk { return &contractDisk{t: t, dir: t.TempDir()} })
}
