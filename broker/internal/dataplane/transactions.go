package dataplane

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// IsInTransaction implements kafka.Backend.
func (p *Plane) IsInTransaction(id model.Partition, producer model.ProducerID, epoch model.ProducerEpoch) bool {
	l := p.local(id)
	if l == nil || !l.leads.Load() || l.ownForClient() != nil {
		return false
	}
	defer l.mu.Unlock()
	if l.serving(model.NoEpoch) != nil {
		return false
	}
	t := l.log.Transaction(producer)
	return t.Open && t.Epoch == epoch && !l.mayLackMarker(t, epoch)
}

// mayJoin reports whether a transactional batch goes on with a transaction, or may begin one: its coordinator said so, and
// the marker of that transaction has not overtaken the batch. A batch that came after the marker would be open for ever. Under mu.
func (l *local) mayJoin(part *dataapi.ProducePartition) bool {
	h := part.Batch.Header()
	t := l.log.Transaction(h.ProducerID)
	if l.mayLackMarker(t, h.ProducerEpoch) {
		return false
	}
	return t.Open && t.Epoch == h.ProducerEpoch || part.Transaction > max(t.Ended, 0)
}

// mayLackMarker reports an open transaction that may have ended in records which were lost. It takes no more batches,
// since the commit of the producer's next transaction would cover its records too. A marker ends that: the abort of
// that next transaction, or the one for a transaction that hangs. Under mu.
func (l *local) mayLackMarker(t segment.Transaction, epoch model.ProducerEpoch) bool {
	// A coordinator lets a new epoch write only after all markers of the one before.
	isOvertaken := epoch > t.Epoch
	return t.Open && isOvertaken || l.isOpenSinceLoss(t)
}

// isOpenSinceLoss reports an open transaction that began before the latest accepted loss. Under mu.
func (l *local) isOpenSinceLoss(t segment.Transaction) bool {
	return t.Open && l.assigned != nil && l.assigned.LossEpoch > 0 && t.LeaderEpoch < l.assigned.LossEpoch
}

// abortIfUnsure turns a commit into an abort if it may belong to a later transaction than the open one. A loss can take
// the abort of the open one together with all batches of the later one. Under mu.
func (l *local) abortIfUnsure(m record.Marker) record.Marker {
	t := l.log.Transaction(m.Producer)
	// The leader epoch is forgotten once the transaction's first record is deleted, however long ago the loss was.
	isSuspect := l.isOpenSinceLoss(t) && t.LeaderEpoch != model.NoEpoch
	hasNextNumber := m.Decision <= max(t.Ended, 0)+1
	hasOwnEpoch := m.HasBumped && m.Epoch == t.Epoch+1
	if m.Commit && isSuspect && !hasNextNumber && !hasOwnEpoch {
		m.Commit = false
		l.plane.log(telemetry.CommitAborted{Partition: l.id, Producer: m.Producer})
	}
	return m
}

// isStrayMarker reports a marker that ends nothing here, and would take the offset of a record that a restore or a
// standby has yet to copy. It is meant for an earlier topic of this name: below format level 7, a coordinator may know
// only the names of a transaction's topics. Under mu.
func (l *local) isStrayMarker(m record.Marker) bool {
	t := l.plane.control.Image().Topics.Get(l.id.Topic)
	isFromCoordinator := m.Silence == 0 // The log refuses any other for a producer that it does not know.
	return t != nil && t.IsBeingCopied() && isFromCoordinator && l.log.Transaction(m.Producer).Epoch < 0
}

// dropMarker answers a stray marker. No commit shows that this node still leads, so that is confirmed as for a read.
func (l *local) dropMarker(mayWait bool) error {
	p := l.plane
	if mayWait && p.Leads(l.id) || !mayWait && l.isConfirmed(standing{since: time.Now()}) {
		return nil
	}
	return errOutOfDate(l.id)
}

// errNotJoined has the client send the batch again, which asks the coordinator again.
func errNotJoined(id model.Partition) error {
	return refusal.New(refusal.NodeNotReady, id.String(),
		"the transaction that the batch belongs to was ended here, or is not known to this leader yet", "send the batch again")
}

// SilentTransactions lists the transactions in which nothing was written for a time, by the partitions led here.
func (p *Plane) SilentTransactions(silence time.Duration) map[model.Partition][]segment.OpenTransaction {
	out := map[model.Partition][]segment.OpenTransaction{}
	for _, l := range p.changed(&p.feeds.transactions) {
		if !l.leads.Load() {
			continue
		}
		l.own()
		if l.serving(model.NoEpoch) == nil {
			if _, isOpen := l.log.FirstOpen(); isOpen {
				p.feeds.transactions.keep(l)
			}
			if found := l.log.SilentTransactions(silence); len(found) > 0 {
				out[l.id] = found
			}
		}
		l.mu.Unlock()
	}
	return out
}
