package group

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Transaction names the transaction that offsets are committed in.
type Transaction struct {
	Producer model.ProducerID
	Epoch    model.ProducerEpoch
	// Number is that of the markers it will end with, by its coordinator.
	Number int64
	// isGuessed says that Number is only a lower bound, since a replayed record did not have it.
	isGuessed bool
}

// precedes reports that a number is surely that of a later transaction. The marker of this one was lost then.
func (t Transaction) precedes(number int64) bool { return !t.isGuessed && t.Number < number }

// numberHeader names the header in which a pending offset has the number of its transaction, as 8 bytes.
const numberHeader = "ister.transaction"

// pendingHeader marks the tombstone of an offset that deletes the pending ones too. Other tombstones must not: when the
// offset of a deleted topic is forgotten, a pending one may belong to a new topic of that name.
const pendingHeader = "ister.pending"

// mark adds the transaction's number to a record. A replay that begins at a snapshot has no markers to tell it from.
func (t Transaction) mark(r record.Rec) record.Rec {
	if !t.isGuessed {
		r.Headers = []record.KV{{Key: numberHeader, Value: appendInt64(nil, t.Number)}}
	}
	return r
}

// transaction is what an open transaction has committed for groups here. It counts once its marker says so.
type transaction struct {
	Transaction
	offsets map[ID]map[TopicPartition]Offset
	bytes   int
}

// endedTransaction remembers the number of a producer's latest marker, so that a commit that was on its way when its
// transaction ended does not stay pending for ever.
type endedTransaction struct {
	number int64
	at     time.Time
}

// endedKept is how long that is remembered at least: commits are on their way for much less.
const endedKept = time.Minute

var errTransactionOver = refusal.New(refusal.TransactionAbortable, "group",
	"the transaction has ended before its offsets arrived", "abort it, and process the records again")

// CommitInTransaction keeps positions that count when the transaction is committed. Errors are as in Commit. The output's
// records belong to the transaction.
func (s *State) CommitInTransaction(now time.Time, r *CommitRequest, t Transaction) ([]error, Output, error) {
	if s.isAheadOfRestore(r) {
		return nil, Output{}, errRestoreUnseen
	}
	g, err := s.transactionCommitter(now, r)
	if err != nil {
		return nil, s.take(), err
	}
	open := s.transactions[t.Producer]
	isOvertaken := open != nil && t.precedes(open.Number)
	if s.ended[t.Producer].number >= t.Number || isOvertaken {
		return nil, s.take(), errTransactionOver
	}
	errs := make([]error, len(r.Offsets))
	for i, c := range r.Offsets {
		_, isKnown := g.offsets[c.TopicPartition]
		switch {
		case len(c.Metadata) > s.limits.CommitTextMax:
			errs[i] = errCommitText(len(c.Metadata), s.limits.CommitTextMax)
		case s.isOfDeletedTopic(c.Offset):
			// The deletion has overtaken the commit, which counts as made before it. If it were kept, it would replace
			// the offset in a new topic of that name. If it were refused, the client would retry it in that topic.
		case !isKnown && !s.hasRoomForPosition():
			errs[i] = s.errNoPosition()
		case s.isBusy():
			errs[i] = s.errBusy(refusal.GroupStateFull)
		default:
			c.CommittedAt = max(s.commitTime(now, g.id, c.TopicPartition), g.offsets[c.TopicPartition].CommittedAt)
			s.setPending(t, r.Group, c.TopicPartition, c.Offset)
			s.write(t.mark(offsetRecord(r.Group, c.TopicPartition, c.Offset)))
		}
	}
	out := s.take()
	out.Transaction = &t
	return errs, out, nil
}

// commitTime returns a time for a new commit that is after those of the partition's pending offsets. EndTransaction
// orders commits by their times, and the clock of this coordinator may be behind that of the one before.
func (s *State) commitTime(now time.Time, id ID, at TopicPartition) int64 {
	ms := now.UnixMilli()
	for _, one := range s.transactions {
		if pending, ok := one.offsets[id][at]; ok {
			ms = max(ms, pending.CommittedAt+1)
		}
	}
	return ms
}

// transactionCommitter judges who commits in a transaction. Older clients do not say which member they are; what fences them is
// their producer epoch.
func (s *State) transactionCommitter(now time.Time, r *CommitRequest) (*group, error) {
	if r.Group == "" { // Only commits outside of transactions may do without a group id.
		return nil, errInvalidGroup
	}
	if g := s.groups[r.Group]; g != nil && g.phase() != Empty && r.Generation < 0 && r.Member == "" && r.Instance == "" {
		return g, nil
	}
	if s.groups[r.Group] == nil && r.Generation >= 0 {
		return nil, errNotFound
	}
	g, err := s.committer(now, r)
	if err == errRebalancing {
		// The generation is the present one, and the offsets are of what the member had before.
		return s.groups[r.Group], nil
	}
	return g, err
}

func (s *State) setPending(t Transaction, id ID, at TopicPartition, o Offset) {
	one := s.transactions[t.Producer]
	if one == nil || one.precedes(t.Number) {
		s.dropPending(one)
		one = &transaction{Transaction: t, offsets: map[ID]map[TopicPartition]Offset{}}
		s.transactions[t.Producer] = one
	}
	// A producer has one open transaction at a time. After a replay its number was only known to be higher than the last.
	one.Number = max(one.Number, t.Number)
	if one.offsets[id] == nil {
		one.offsets[id] = map[TopicPartition]Offset{}
	}
	grown := sizeOf(at, o)
	if was, ok := one.offsets[id][at]; ok {
		grown -= sizeOf(at, was)
	}
	one.bytes += grown
	s.growActive(grown)
	one.offsets[id][at] = o
}

// pendingPositions lists the partitions for which a group has pending offsets, sorted.
func (s *State) pendingPositions(id ID) []TopicPartition {
	var out []TopicPartition
	for _, one := range s.transactions {
		out = slices.AppendSeq(out, maps.Keys(one.offsets[id]))
	}
	slices.SortFunc(out, TopicPartition.Compare)
	return slices.Compact(out)
}

// deletePending takes a group's offset for a partition out of every open transaction.
func (s *State) deletePending(id ID, at TopicPartition) {
	for _, one := range s.transactions {
		was, ok := one.offsets[id][at]
		if !ok {
			continue
		}
		one.bytes -= sizeOf(at, was)
		s.growActive(-sizeOf(at, was))
		delete(one.offsets[id], at)
		if len(one.offsets[id]) == 0 {
			delete(one.offsets, id)
		}
	}
}

func (s *State) dropPending(one *transaction) {
	if one != nil {
		s.growActive(-one.bytes)
		delete(s.transactions, one.Producer)
	}
}

// EndTransaction ends what a producer committed in its transaction. The caller writes the marker, and then the
// output.
//
// A replay cannot tell which topics existed at the marker. So the marker commits the offsets of deleted topics too, and
// tombstones follow it. Such an offset replaces none in a new topic of that name, since those are committed later.
func (s *State) EndTransaction(now time.Time, m record.Marker) Output {
	one := s.transactions[m.Producer]
	s.applyMarker(now, m)
	if one == nil {
		return Output{}
	}
	for _, id := range slices.Sorted(maps.Keys(one.offsets)) {
		var gone []TopicPartition
		for at, pending := range one.offsets[id] {
			if o, ok := s.Offset(id, at); ok && o.TopicID == pending.TopicID && s.isOfDeletedTopic(o) {
				gone = append(gone, at)
			}
		}
		s.forgetAll(s.groups[id], gone)
	}
	return s.take()
}

func (s *State) applyMarker(now time.Time, m record.Marker) {
	one := s.transactions[m.Producer]
	if m.Decision != record.NoDecision {
		if m.Decision <= s.ended[m.Producer].number || one != nil && m.Decision < one.Number {
			return // a late repetition: what is pending belongs to a later transaction
		}
		s.ended[m.Producer] = endedTransaction{m.Decision, now}
	}
	if one == nil {
		return
	}
	s.dropPending(one)
	if !m.Commit || one.precedes(m.Decision) {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(one.offsets)) {
		g := s.groups[id]
		if g == nil {
			g = s.create(id, now)
		}
		for at, o := range one.offsets[id] {
			// A commit outside the transaction that came later stays: the marker must not rewind it.
			if was, ok := g.offsets[at]; !ok || was.CommittedAt <= o.CommittedAt {
				s.setOffset(g, at, o)
			}
		}
	}
}

// IsPending reports whether a transaction that has not ended has committed an offset for a partition, or for any when at is nil.
func (s *State) IsPending(id ID, at *TopicPartition) bool {
	for _, one := range s.transactions {
		if at == nil && len(one.offsets[id]) > 0 {
			return true
		}
		if at != nil {
			if _, ok := one.offsets[id][*at]; ok {
				return true
			}
		}
	}
	return false
}

// IsUnstable is IsPending without the offsets of deleted topics, which will never count.
func (s *State) IsUnstable(id ID, at *TopicPartition) bool {
	mayCount := func(o Offset) bool { return !s.isOfDeletedTopic(o) }
	return xslices.Any(maps.Values(s.transactions), func(one *transaction) bool {
		if at == nil {
			return xslices.Any(maps.Values(one.offsets[id]), mayCount)
		}
		o, ok := one.offsets[id][*at]
		return ok && mayCount(o)
	})
}

// forgetEnded drops what no commit can be late for any more.
func (s *State) forgetEnded(now time.Time) {
	maps.DeleteFunc(s.ended, func(_ model.ProducerID, e endedTransaction) bool { return now.Sub(e.at) > endedKept })
}

// ReplayBatch applies one record of the log with the header of its batch, which says whether it belongs to a transaction.
func (s *State) ReplayBatch(h record.Header, r record.Rec) error {
	if h.IsControl() {
		if m, ok := record.MarkerIn(h, r); ok {
			s.applyMarker(time.UnixMilli(r.Timestamp), m)
		}
		return nil
	}
	if !h.IsTransactional() {
		return s.Replay(r)
	}
	key, err := decodeKey(r.Key)
	if err != nil || key.part != offsetPart || r.Value == nil {
		return err
	}
	offset, err := decodeOffset(r.Value)
	if err != nil {
		return err
	}
	// Where the record does not say the transaction's number, it is above every one that has ended.
	t := Transaction{Producer: h.ProducerID, Epoch: h.ProducerEpoch, Number: s.ended[h.ProducerID].number + 1}
	t.isGuessed = len(r.Headers) == 0 || r.Headers[0].Key != numberHeader || len(r.Headers[0].Value) != 8
	if !t.isGuessed {
		t.Number = int64(binary.BigEndian.Uint64(r.Headers[0].Value))
	}
	if s.groups[key.group] == nil {
		s.create(key.group, time.UnixMilli(r.Timestamp)) // The commit did so too; without it nobody could delete it.
	}
	s.setPending(t, key.group, key.at, offset)
	return nil
}

// Transactions lists the producers whose transactions have pending offsets, sorted.
func (s *State) Transactions() []model.ProducerID { return slices.Sorted(maps.Keys(s.transactions)) }

// AbortMarkers lists the markers that would abort the transactions with pending offsets, by producer.
func (s *State) AbortMarkers() (markers []record.Marker) {
	for _, id := range s.Transactions() {
		t := s.transactions[id]
		markers = append(markers, record.Marker{Producer: id, Epoch: t.Epoch, Decision: t.Number})
	}
	return markers
}

// SnapshotIDs lists the groups that a snapshot has to write, sorted. A group that has only pending offsets is among
// them, because a marker may create it while the snapshot is being written.
func (s *State) SnapshotIDs() []ID {
	ids := s.IDs()
	for _, one := range s.transactions {
		ids = slices.AppendSeq(ids, maps.Keys(one.offsets))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// TransactionSnapshot returns the records that make up the pending offsets of a producer, to be written in its transaction.
func (s *State) TransactionSnapshot(id model.ProducerID) (Transaction, []record.Rec) {
	one := s.transactions[id]
	if one == nil {
		return Transaction{}, nil
	}
	var out []record.Rec
	for _, id := range slices.Sorted(maps.Keys(one.offsets)) {
		offsets := one.offsets[id]
		for _, at := range slices.SortedFunc(maps.Keys(offsets), TopicPartition.Compare) {
			out = append(out, one.mark(offsetRecord(id, at, offsets[at])))
		}
	}
	return one.Transaction, out
}
