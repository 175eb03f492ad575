package record

import (
	"encoding/binary"
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Rebase makes a batch begin at a later one of its offsets, before which it has no records. The records keep their
// offsets. The batch must have no producer, whose sequence numbers would shift. ErrOpaque reports records that cannot
// be unpacked.
func Rebase(b []byte, base model.Offset, maxBytes int) ([]byte, error) {
	h, size, err := Parse(b)
	if err != nil {
		return nil, err
	}
	if base < h.BaseOffset || base > h.LastOffset() {
		return nil, fmt.Errorf("the batch of the offsets %d to %d cannot begin at %d",
			h.BaseOffset, h.LastOffset(), base)
	}
	body, err := decompress(h.Codec(), b[HeaderSize:size], maxBytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOpaque, err)
	}
	var moved []byte
	for i := range h.Records {
		rec, _, rest, err := nextKeyed(body, h.BaseOffset)
		if err != nil {
			return nil, fmt.Errorf("%w: record %d: %w", ErrOpaque, i, err)
		}
		if rec.Offset < base {
			return nil, fmt.Errorf("a batch with a record at offset %d cannot begin at %d", rec.Offset, base)
		}
		moved = appendWithDelta(moved, body[:len(body)-len(rest)], int64(rec.Offset-base))
		body = rest
	}
	header := append([]byte{}, b[:HeaderSize]...)
	binary.BigEndian.PutUint64(header[atBaseOffset:], uint64(base))
	binary.BigEndian.PutUint32(header[atLastOffsetDelta:], uint32(h.LastOffset()-base))
	return reseal(header, h.Codec(), defaultLevels[h.Codec()], moved)
}

// appendWithDelta appends a well-formed record with another offset delta.
func appendWithDelta(out, rec []byte, offsetDelta int64) []byte {
	_, sizeLength := binary.Varint(rec)
	fields := rec[sizeLength:]
	_, timeLength := binary.Varint(fields[1:])
	before := fields[:1+timeLength] // the attributes and the timestamp delta
	_, deltaLength := binary.Varint(fields[len(before):])
	after := fields[len(before)+deltaLength:]

	delta := binary.AppendVarint(nil, offsetDelta)
	out = binary.AppendVarint(out, int64(len(before)+len(delta)+len(after)))
	return append(append(append(out, before...), delta...), after...)
}
