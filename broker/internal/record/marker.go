package record

import (
	"encoding/binary"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Marker ends a transaction in one partition (KIP-98). In the log it is a control batch of one record, in Kafka's format. A
// header of that record, which clients pass over, has what this log needs to know of the transaction: so every copy, and
// every recovery, learns it from the marker alone.
type Marker struct {
	Producer model.ProducerID
	Epoch    model.ProducerEpoch
	Commit   bool // false: the transaction's records do not count
	// CoordinatorEpoch is the leader epoch of the coordinator's partition.
	CoordinatorEpoch int32
	// Decision is the coordinator's number of the transaction. It grows from one transaction of a producer to the next, so
	// that a marker that arrives twice is known. NoDecision: a tool sent the marker.
	Decision int64

	// Silence, when not 0, has the marker refused unless the producer has written nothing for so long. It is not part of the
	// record: see NoDecision.
	Silence time.Duration

	// HasBumped says that the transaction had the epoch before Epoch to itself (KIP-890). It is not part of the record.
	HasBumped bool

	// First is where the transaction began in this log; NoOffset when it wrote nothing here. The leader fills it.
	First model.Offset
	// Stable is the least offset at which a transaction may begin whose marker follows this one. The leader fills it.
	Stable model.Offset
}

const (
	// NoOffset is the absence of an offset.
	NoOffset model.Offset = -1
	// NoDecision marks a marker that no coordinator decided on: it ends what no coordinator knows of any more.
	NoDecision int64 = -1

	markerAbort, markerCommit = 0, 1

	markerHeader     = "ister.transaction"
	markerHeaderSize = 3 * 8
)

// BuildMarker makes the batch of a marker. The time is in milliseconds since 1970.
func BuildMarker(m Marker, timestamp int64) Checked {
	kind := uint16(markerAbort)
	if m.Commit {
		kind = markerCommit
	}
	key := binary.BigEndian.AppendUint16(nil, 0) // version
	key = binary.BigEndian.AppendUint16(key, kind)
	value := binary.BigEndian.AppendUint16(nil, 0) // version
	value = binary.BigEndian.AppendUint32(value, uint32(m.CoordinatorEpoch))
	own := binary.BigEndian.AppendUint64(nil, uint64(m.First))
	own = binary.BigEndian.AppendUint64(own, uint64(m.Stable))
	own = binary.BigEndian.AppendUint64(own, uint64(m.Decision))
	return BuildChecked(BuildOptions{
		Control: true, Transactional: true, Producer: &Producer{ID: m.Producer, Epoch: m.Epoch, Sequence: -1},
	}, Rec{Timestamp: timestamp, Key: key, Value: value, Headers: []KV{{markerHeader, own}}})
}

// BuildEndOfGap makes the batch that takes a consumer past a gap at the end of a log. It is never stored. It is a
// commit marker of no producer, because a marker is what the source of a copied log has there, and every client that
// reads transactions skips one. A batch without records makes some clients fail.
func BuildEndOfGap(at model.Offset, epoch model.LeaderEpoch) []byte {
	m := Marker{Producer: model.NoProducer, Epoch: -1, Commit: true, Decision: NoDecision, First: NoOffset, Stable: NoOffset}
	b := BuildMarker(m, -1).Bytes()
	Stamp(b, at, epoch)
	return b
}

// HideEndOfGap is for clients that show markers as records. If the answer to a fetch from an offset is the batch of
// BuildEndOfGap, it returns one that ends at the same offset and has its record before that of the fetch. Clients drop
// such records and go on after the batch, as they must after compaction. Any other answer is returned as it is.
func HideEndOfGap(answer []byte, from model.Offset) []byte {
	h, size, err := Parse(answer)
	if err != nil || size != len(answer) || !h.IsControl() || h.ProducerID != model.NoProducer {
		return answer
	}
	// The batch itself begins at the offset of the fetch, since clients refuse one that begins below 0.
	b := BuildEndOfGap(from, h.LeaderEpoch)
	binary.BigEndian.PutUint32(b[atLastOffsetDelta:], uint32(min(h.LastOffset()-from, GapMax-1)))
	_, lengthBytes := binary.Varint(b[HeaderSize:])
	const attributesAndTimestamp = 2 // bytes, in the first record of a batch
	binary.PutVarint(b[HeaderSize+lengthBytes+attributesAndTimestamp:], -1)
	Seal(b)
	return b
}

// ReadMarker reads a marker out of its whole batch. It reports false for other batches, and for control records of other
// kinds. A marker without this package's header ended a transaction of which nothing is known.
func ReadMarker(h Header, batch []byte) (Marker, bool) {
	m := Marker{Producer: h.ProducerID, Epoch: h.ProducerEpoch, First: NoOffset, Stable: NoOffset, Decision: NoDecision}
	if !h.IsControl() || !h.IsTransactional() || h.Compressed() || h.Size() > len(batch) {
		return m, false
	}
	r, _, err := decodeRecord(batch[HeaderSize:h.Size()], h)
	if err != nil {
		return m, false
	}
	return MarkerIn(h, r)
}

// MarkerIn is ReadMarker for a record that is decoded already.
func MarkerIn(h Header, r Rec) (Marker, bool) {
	m := Marker{Producer: h.ProducerID, Epoch: h.ProducerEpoch, First: NoOffset, Stable: NoOffset, Decision: NoDecision}
	if !h.IsControl() || len(r.Key) < 4 || binary.BigEndian.Uint16(r.Key[2:]) > markerCommit {
		return m, false
	}
	m.Commit = binary.BigEndian.Uint16(r.Key[2:]) == markerCommit
	if len(r.Value) >= 6 {
		m.CoordinatorEpoch = int32(binary.BigEndian.Uint32(r.Value[2:]))
	}
	for _, own := range r.Headers {
		if own.Key == markerHeader && len(own.Value) >= markerHeaderSize {
			m.First = model.Offset(binary.BigEndian.Uint64(own.Value))
			m.Stable = model.Offset(binary.BigEndian.Uint64(own.Value[8:]))
			m.Decision = int64(binary.BigEndian.Uint64(own.Value[16:]))
		}
	}
	return m, true
}
