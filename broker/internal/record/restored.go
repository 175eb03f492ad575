package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// CheckRestored judges batches of a backup: whole batches that follow each other without a gap in
// their offsets, as CheckProduce wants them or empty. Empty batches cover the offsets of records
// that are no more. None may belong to a producer or a transaction: the state of those ended with
// the cluster that they wrote to, and would refuse a new producer that is given the same id.
func CheckRestored(b []byte) error {
	first := model.Offset(-1)
	for next := first; len(b) > 0; {
		h, err := Check(b)
		if errors.Is(err, ErrShort) {
			return corrupt(fmt.Sprintf("a restored batch is cut short at %d bytes", len(b)))
		}
		if err != nil {
			return err
		}
		batch, rest := b[:h.Size()], b[h.Size():]
		if first < 0 {
			first, next = h.BaseOffset, h.BaseOffset
		}
		switch {
		case h.BaseOffset != next || next < 0:
			return invalid(fmt.Sprintf("a restored batch begins at offset %d where %d is next", h.BaseOffset, next))
		case h.Idempotent() || h.IsTransactional() || h.IsControl():
			return invalid(fmt.Sprintf("the restored batch at offset %d belongs to a producer or a transaction", next))
		case h.LastOffsetDelta < 0 || h.LastOffset()-first > GapMax:
			return refusal.New(refusal.InvalidArgument, "batch",
				fmt.Sprintf("the restored batches cover the offsets %d to %d, more than %d", first, h.LastOffset(), int64(GapMax)), "send them in several requests")
		case h.Gap():
		default:
			if err := checkRestored(batch, h); err != nil {
				return err
			}
		}
		next, b = h.NextOffset(), rest
	}
	return nil
}

// checkRestored judges one batch with records. Compaction may have taken some of them.
func checkRestored(b []byte, h Header) error {
	switch {
	case h.Records < 1 || h.Records > h.LastOffsetDelta+1:
		return invalid(fmt.Sprintf("the restored batch at offset %d counts %d records in %d offsets", h.BaseOffset, h.Records, h.LastOffsetDelta+1))
	case h.Codec() > Zstd || h.Compressed() && !looksPacked(h.Codec(), b[HeaderSize:]):
		return invalid(fmt.Sprintf("the records at offset %d are not compressed as their batch says (codec %d)", h.BaseOffset, h.Codec()))
	case h.Compressed():
		return nil // consumers check what they unpack
	}
	if err := EachKeyed(b, len(b), func(Keyed) bool { return true }); err != nil {
		return invalid(fmt.Sprintf("the records at offset %d do not fit their batch", h.BaseOffset))
	}
	return nil
}

// EachStored is Checked.Each for one whole batch of a log.
func EachStored(b []byte, unpackedMax int, look func(key, value []byte, headers Headers) bool) error {
	return Checked{bytes: b, header: decodeHeader(b)}.Each(unpackedMax, look)
}

// Disown takes the producer and the transaction out of one whole batch, in place.
func Disown(b []byte) []byte {
	if h := decodeHeader(b); !h.Idempotent() && !h.IsTransactional() {
		return b
	}
	binary.BigEndian.PutUint64(b[atProducerID:], math.MaxUint64) // -1: none
	binary.BigEndian.PutUint16(b[atProducerEpoch:], math.MaxUint16)
	binary.BigEndian.PutUint32(b[atBaseSequence:], math.MaxUint32)
	binary.BigEndian.PutUint16(b[atAttributes:], binary.BigEndian.Uint16(b[atAttributes:])&^attrTransactional)
	Seal(b)
	return b
}
