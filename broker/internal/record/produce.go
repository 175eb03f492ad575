package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Checked is one whole batch that CheckProduce accepted, or BuildChecked made. Nothing else makes one, so
// whoever holds one need not look again. It aliases the bytes that were checked,
// which must not change but by Stamp. The zero value has no batch.
type Checked struct {
	bytes  []byte
	header Header
}

// Bytes is the batch.
func (c Checked) Bytes() []byte { return c.bytes }

// Size is the batch in bytes, header included.
func (c Checked) Size() int { return len(c.bytes) }

// Header is the batch's header as it was checked.
func (c Checked) Header() Header { return c.header }

// AppendTime is the broker's time in milliseconds that the records have, -1 when they have their
// producer's.
func (c Checked) AppendTime() int64 {
	if c.header.LogAppendTime() {
		return c.header.MaxTimestamp
	}
	return -1
}

// IsTransactional reports a batch that belongs to a transaction.
func (c Checked) IsTransactional() bool { return c.header.Attributes&attrTransactional != 0 }

// Stamp writes base offset and leader epoch into the batch and returns the header
// that it has now. Both lie outside the checksum.
func (c Checked) Stamp(base model.Offset, epoch model.LeaderEpoch) Header {
	Stamp(c.bytes, base, epoch)
	h := c.header
	h.BaseOffset, h.LeaderEpoch = base, epoch
	return h
}

// ErrInvalid marks what no repetition of the same bytes can mend: the batch arrived as it
// was sent, and is wrong. Clients must not send it again.
var ErrInvalid = errors.New("record: the batch is invalid")

// invalidError is a refusal that is also ErrInvalid.
type invalidError struct{ error }

func (e invalidError) Unwrap() []error { return []error{e.error, ErrInvalid} }

func invalid(message string) error {
	return invalidError{refusal.New(refusal.CorruptBatch, "batch", message, "mend the client that made it; the same batch is refused again")}
}

// CheckProduce judges what a client sent for one partition: exactly one whole
// batch of format 2 with a matching checksum, record counts that agree, and for
// uncompressed batches record lengths that add up and offset deltas 0..n-1. Records
// inside a compressed batch are not looked at, since that would cost a leader more
// than everything else it does; their count is bounded by what the header states,
// and consumers check what they unpack. See Unpacked for clients that are not trusted to
// have done it right. A largest timestamp that is not the records' is corrected in place.
// Refusals: CORRUPT_BATCH, which is ErrInvalid unless the bytes were damaged on their
// way, and UNSUPPORTED_FORMAT.
func CheckProduce(b []byte) (Checked, error) {
	h, err := Check(b)
	if err == nil {
		h, err = checkClient(b, h)
	} else if errors.Is(err, ErrShort) {
		err = corrupt(fmt.Sprintf("the batch is cut short at %d bytes", len(b)))
	}
	if err != nil {
		return Checked{}, err
	}
	return Checked{bytes: b, header: h}, nil
}

// checkClient judges what the checksum cannot.
func checkClient(b []byte, h Header) (Header, error) {
	if h.LogAppendTime() && len(b) == h.Size() { // The topic says whose time the records have, and not the client.
		binary.BigEndian.PutUint16(b[atAttributes:], uint16(h.Attributes&^attrLogAppendTime))
		Seal(b)
		h = decodeHeader(b)
	}
	switch {
	case len(b) != h.Size():
		return h, invalid(fmt.Sprintf("%d bytes follow the first batch; a produce request holds one batch per partition", len(b)-h.Size()))
	case h.Records < 1 || h.LastOffsetDelta != h.Records-1:
		return h, invalid(fmt.Sprintf("the batch counts %d records but its last offset delta is %d", h.Records, h.LastOffsetDelta))
	case h.IsControl():
		return h, invalid("clients may not send control batches")
	case h.IsTransactional() && !h.Idempotent():
		return h, invalid("a transactional batch has no producer id")
	case h.Codec() > Zstd:
		return h, refusal.New(refusal.UnsupportedFormat, "batch", fmt.Sprintf("compression codec %d is unknown", h.Codec()),
			"use none, gzip, snappy, lz4 or zstd")
	case h.Idempotent() && (h.ProducerEpoch < 0 || h.BaseSequence < 0):
		return h, invalid(fmt.Sprintf("producer %d sent epoch %d and sequence %d", h.ProducerID, h.ProducerEpoch, h.BaseSequence))
	case h.Compressed():
		if !looksPacked(h.Codec(), b[HeaderSize:]) {
			return h, invalid(fmt.Sprintf("the records are not compressed as the batch says (codec %d)", h.Codec()))
		}
		return h, nil
	}
	latest, err := checkLayout(b[HeaderSize:], h.Records)
	if err != nil {
		return h, err
	}
	return correctTime(b, h, h.FirstTimestamp+latest), nil
}

// noTimestamp stands for the time of a record that has none.
const noTimestamp = -1

// correctTime makes latest the batch's largest timestamp. Some clients write that of the
// last record, and look-ups by time would then miss others.
func correctTime(b []byte, h Header, latest int64) Header {
	if latest = max(latest, noTimestamp); h.MaxTimestamp != latest {
		binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(latest))
		Seal(b)
		h.MaxTimestamp, h.CRC = latest, binary.BigEndian.Uint32(b[atCRC:])
	}
	return h
}

// checkLayout walks record lengths and offset deltas without touching keys, values
// or headers. latest is the largest timestamp, after that of the batch's first record.
func checkLayout(b []byte, records int32) (latest int64, err error) {
	latest = math.MinInt64
	for i := int32(0); i < records; i++ {
		size, n := varint(b)
		if n <= 0 || size < minRecordBody || size > int64(len(b)-n) {
			return 0, invalid(fmt.Sprintf("record %d does not fit its batch", i))
		}
		body := b[n : n+int(size)]
		timestamp, m := varint(body[1:])
		if m <= 0 {
			return 0, invalid(fmt.Sprintf("record %d has a broken timestamp", i))
		}
		delta, m2 := varint(body[1+m:])
		if m2 <= 0 || delta != int64(i) {
			return 0, invalid(fmt.Sprintf("record %d has offset delta %d", i, delta))
		}
		latest = max(latest, timestamp)
		b = b[n+int(size):]
	}
	if len(b) != 0 {
		return 0, invalid(fmt.Sprintf("%d bytes follow the last record", len(b)))
	}
	return latest, nil
}

// varint is binary.Varint, without a loop for the one or two bytes that nearly all numbers of
// a batch take: every record that is produced passes here.
func varint(b []byte) (int64, int) {
	if len(b) > 1 {
		if b[0] < 0x80 {
			return int64(b[0]>>1) ^ -int64(b[0]&1), 1
		}
		if b[1] < 0x80 {
			v := uint64(b[0]&0x7f) | uint64(b[1])<<7
			return int64(v>>1) ^ -int64(v&1), 2
		}
	}
	return binary.Varint(b)
}
