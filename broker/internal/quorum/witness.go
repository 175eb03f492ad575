package quorum

import (
	"io"

	"github.com/hashicorp/raft"
)

// Witness is told what one process of a member stores and applies, so that a test can compare the members. Package
// quorumtest implements it. Storing comes from raft's main loop, the others from the goroutine that applies.
type Witness interface {
	// Storing is called before entries are appended. inForce is the configuration by which raft counts until then.
	Storing(entries []*raft.Log, inForce raft.Configuration)
	// Applied is called after commands and configurations were applied. encodeState gives the machine's state then.
	Applied(entries []*raft.Log, encodeState func() ([]byte, error))
	// Restored is called after a snapshot has replaced the machine's state.
	Restored()
}

// witnessed puts Config.Witness, if there is one, between raft and its machine and log.
func (q *Quorum) witnessed(log *raft.LogCache) (raft.FSM, raft.LogStore) {
	if q.cfg.Witness == nil {
		return q.fsm, log
	}
	return witnessedFSM{q.fsm, q.cfg.Witness}, witnessedLog{log, q}
}

type witnessedLog struct {
	*raft.LogCache
	quorum *Quorum
}

// StoreLog implements raft.LogStore.
func (l witnessedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l witnessedLog) StoreLogs(entries []*raft.Log) error {
	var inForce raft.Configuration
	if r := l.quorum.started.Load(); r != nil {
		inForce = r.GetConfiguration().Configuration()
	}
	l.quorum.cfg.Witness.Storing(entries, inForce)
	return l.LogCache.StoreLogs(entries)
}

type witnessedFSM struct {
	*fsm
	witness Witness
}

// ApplyBatch implements raft.BatchingFSM.
func (f witnessedFSM) ApplyBatch(entries []*raft.Log) []any {
	results := f.fsm.ApplyBatch(entries)
	f.witness.Applied(entries, f.machine.Snapshot())
	return results
}

// Restore implements raft.FSM.
func (f witnessedFSM) Restore(snapshot io.ReadCloser) error {
	defer f.witness.Restored()
	return f.fsm.Restore(snapshot)
}
