package realnode

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/quorum/quorumtest"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// contractDisk is a quorumtest.Disk whose restarts are power cuts.
type contractDisk struct {
	t      *testing.T
	seed   uint64
	memory *vfs.Memory
	drive  *vfs.Faulty
}

func (d *contractDisk) Restart() (quorumtest.Store, raft.SnapshotStore) {
	d.memory = d.memory.CrashClone(d.seed)
	d.drive = vfs.NewFaulty(d.memory)
	store, snapshots, err := openRaftStores(d.drive)("/raft", nil)
	if err != nil {
		d.t.Fatal(err)
	}
	return store.(*raftStore), snapshots
}

func (d *contractDisk) Fail(err error) { d.drive.Fail(func(vfs.Op, string) error { return err }) }

func TestRaftStoresKeepTheContract(t *testing.T) {
	for seed := range uint64(10) {
		quorumtest.TestStores(t, func(t *testing.T) quorumtest.Disk {
			return &contractDisk{t: t, seed: seed, memory: vfs.NewMemory()}
		})
	}
}
