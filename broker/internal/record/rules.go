package record

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
)

// AnyCodec in Rules leaves batches compressed as they are.
const AnyCodec Codec = -1

// Rules are what a topic asks of the batches that clients send. Complete it before use.
type Rules struct {
	// BatchBytesMax is the size of the largest batch.
	BatchBytesMax int
	// RecordBytesMax is the size of the largest record in a compressed batch, once decompressed; 0: no bound.
	RecordBytesMax int
	// Keyed: a record without a key is refused.
	Keyed bool
	// AppendTime gives the records the broker's time. Otherwise they have their producer's, which
	// may be BeforeMax milliseconds behind the broker's clock, and AfterMax ahead.
	AppendTime          bool
	BeforeMax, AfterMax int64
	// Codec is what records are stored in, with Level where the codec has levels.
	Codec Codec
	Level int
	// Restoring: batches come from a backup and name their offsets. See CheckRestored.
	Restoring bool
	// Key and Value say how far they have to follow a schema. Conform does not see to that: the schema registry does.
	Key, Value Validation

	plain bool // nothing but the size is asked for
}

// Validation is what a topic asks of the keys or of the values of its records.
type Validation struct {
	Depth    ValidationDepth
	Strategy SubjectStrategy
}

// ValidationDepth says how much of a key or a value is looked at.
type ValidationDepth uint8

// The depths.
const (
	ValidateOff     ValidationDepth = iota
	ValidateID                      // It names a version of its subject.
	ValidatePayload                 // It also matches that schema.
)

// SubjectStrategy says which subject a key or a value belongs to. The names are those of Confluent's serializers.
type SubjectStrategy uint8

// The strategies.
const (
	TopicName       SubjectStrategy = iota // TOPIC-key or TOPIC-value
	RecordName                             // the full name of its record or message
	TopicRecordName                        // TOPIC-NAME
)

// Validates reports that keys or values have to follow schemas.
func (r *Rules) Validates() bool { return r.Key.Depth != ValidateOff || r.Value.Depth != ValidateOff }

// Complete makes the rules ready for use.
func (r *Rules) Complete() {
	r.plain = !r.Keyed && !r.AppendTime && r.BeforeMax == math.MaxInt64 && r.AfterMax == math.MaxInt64 && r.Codec == AnyCodec &&
		r.RecordBytesMax == 0
}

// Plain reports that Conform has nothing to do. Nearly every topic has such rules.
func (r *Rules) Plain() bool { return r.plain }

// badRecordsMax is how many records a refusal names.
const badRecordsMax = 100

// BadRecords says which records of a batch break the rules of its topic. Nothing of the batch
// may be appended.
type BadRecords struct {
	Indexes  []int32 // of the first ones, from 0
	Untimely bool    // their time is refused, else the records themselves
	Message  string
}

// Error implements error.
func (b *BadRecords) Error() string {
	return fmt.Sprintf("%s (%d records, the first is number %d of the batch)", b.Message, len(b.Indexes), b.Indexes[0])
}

// Conform judges a batch by the rules, and makes of it what is to be stored: in place, or in
// fresh memory when it has to be compressed again. now is the broker's time in milliseconds.
// Errors: *BadRecords, and refusals as of Unpacked.
func (r *Rules) Conform(c Checked, now int64, unpackedMax int) (Checked, error) {
	if r.plain {
		return c, nil
	}
	if err := r.judge(c, now, unpackedMax); err != nil {
		return Checked{}, err
	}
	if r.Codec != AnyCodec && r.Codec != c.header.Codec() {
		var err error
		if c, err = r.repack(c, unpackedMax); err != nil {
			return Checked{}, err
		}
	}
	if r.AppendTime {
		b := c.bytes
		binary.BigEndian.PutUint16(b[atAttributes:], uint16(c.header.Attributes|attrLogAppendTime))
		binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(now))
		Seal(b)
		c.header = decodeHeader(b)
	}
	return c, nil
}

// judge looks for records that break the rules. It unpacks a batch only where its header does
// not say enough.
func (r *Rules) judge(c Checked, now int64, unpackedMax int) error {
	earliest, latest := int64(math.MinInt64), int64(math.MaxInt64)
	if !r.AppendTime {
		if r.BeforeMax < now {
			earliest = now - r.BeforeMax
		}
		if r.AfterMax < math.MaxInt64-now {
			latest = now + r.AfterMax
		}
	}
	isSized := r.RecordBytesMax > 0 && c.header.Compressed()
	if !r.Keyed && !isSized && earliest == math.MinInt64 && c.header.MaxTimestamp <= latest {
		return nil
	}
	unkeyed := &BadRecords{Message: "a compacted topic takes no record without a key"}
	untimely := &BadRecords{Untimely: true, Message: fmt.Sprintf(
		"the topic takes records of up to %d ms before and %d ms after the broker's time, which is %d",
		r.BeforeMax, r.AfterMax, now)}
	large := &BadRecords{Message: fmt.Sprintf(
		"a record decompresses to more than max.decompressed.message.bytes, which is %d", r.RecordBytesMax)}
	err := eachHead(c, unpackedMax, func(i int32, head recordHead) {
		if isSized && head.size > int64(r.RecordBytesMax) {
			large.Add(i)
		}
		if r.Keyed && !head.keyed {
			unkeyed.Add(i)
		}
		if at := c.header.FirstTimestamp + head.time; at != noTimestamp && (at < earliest || at > latest) {
			untimely.Add(i)
		}
	})
	switch {
	case err != nil:
		return err
	case len(large.Indexes) > 0:
		return large
	case len(unkeyed.Indexes) > 0:
		return unkeyed
	case len(untimely.Indexes) > 0:
		return untimely
	}
	return nil
}

// Add notes a record, and reports whether there is room for another.
func (b *BadRecords) Add(i int32) bool {
	if len(b.Indexes) < badRecordsMax {
		b.Indexes = append(b.Indexes, i)
	}
	return len(b.Indexes) < badRecordsMax
}

// eachHead gives the beginning of every record to look.
func eachHead(c Checked, maxBytes int, look func(i int32, head recordHead)) error {
	h := c.header
	unpacked, end, err := unpack(h.Codec(), c.bytes[HeaderSize:], maxBytes)
	if err != nil {
		return invalid(fmt.Sprintf("the records do not unpack (codec %d): %v", h.Codec(), err))
	}
	defer end()
	in := bufio.NewReaderSize(&bounded{r: unpacked, left: maxBytes}, sinceBuffer)
	for i := int32(0); i < h.Records; i++ {
		head, err := nextHead(in)
		if errors.Is(err, errTooLarge) {
			return errUnpacksTooLarge(maxBytes)
		}
		if err != nil {
			return invalid(fmt.Sprintf("record %d of %d does not unpack: %v", i, h.Records, err))
		}
		look(i, head)
	}
	return nil
}

func errUnpacksTooLarge(maxBytes int) error {
	return invalid(fmt.Sprintf(
		"the records unpack to more than %d bytes, which is too much to look at them as this topic asks", maxBytes))
}

// repack makes the same batch with the codec of the rules.
func (r *Rules) repack(c Checked, unpackedMax int) (Checked, error) {
	body, err := decompress(c.header.Codec(), c.bytes[HeaderSize:], unpackedMax)
	if errors.Is(err, errTooLarge) {
		return Checked{}, errUnpacksTooLarge(unpackedMax)
	}
	if err != nil {
		return Checked{}, invalid(fmt.Sprintf("the records do not unpack (codec %d): %v", c.header.Codec(), err))
	}
	b, err := reseal(c.bytes[:HeaderSize], r.Codec, r.Level, body)
	if err != nil {
		return Checked{}, err
	}
	return Checked{bytes: b, header: decodeHeader(b)}, nil
}

// reseal makes a batch of a header and other records, given unpacked. The caller sees to counts,
// offsets and times.
func reseal(header []byte, codec Codec, level int, records []byte) ([]byte, error) {
	b := make([]byte, HeaderSize, HeaderSize+len(records)/2+64)
	copy(b, header)
	b, err := pack(b, codec, level, records)
	if err != nil {
		return nil, fmt.Errorf("compress records again: %w", err)
	}
	attributes := binary.BigEndian.Uint16(b[atAttributes:])&^attrCodecMask | uint16(codec)
	binary.BigEndian.PutUint16(b[atAttributes:], attributes)
	binary.BigEndian.PutUint32(b[atLength:], uint32(len(b)-lengthPrefix))
	Seal(b)
	return b, nil
}

// recordHead is the beginning of a record.
type recordHead struct {
	time, offset int64 // after those of the batch
	size         int64
	keyed        bool
}

var errBrokenRecord = errors.New("its fields do not fit its length")

// nextHead reads the head of one record and skips the rest of it.
func nextHead(in *bufio.Reader) (recordHead, error) {
	size, err := binary.ReadVarint(in)
	if err != nil {
		return recordHead{}, err
	}
	if size < minRecordBody || size > MaxBatchBytes {
		return recordHead{}, errBrokenRecord
	}
	b, err := in.Peek(int(min(size, 1+3*binary.MaxVarintLen64)))
	if err != nil {
		return recordHead{}, err
	}
	head := recordHead{size: size}
	b = b[1:] // the attributes, unused in format 2
	for _, field := range []*int64{&head.time, &head.offset} {
		value, n := binary.Varint(b)
		if n <= 0 {
			return recordHead{}, errBrokenRecord
		}
		*field, b = value, b[n:]
	}
	key, n := binary.Varint(b)
	if n <= 0 {
		return recordHead{}, errBrokenRecord
	}
	head.keyed = key >= 0
	if _, err = in.Discard(int(size)); err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return head, err
}
