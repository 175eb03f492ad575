package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// ErrTooManyKeys ends a comparison by key that would need more memory than allowed.
var ErrTooManyKeys = errors.New("segment: the log has more keys than can be compared at once")

// Sums are checksums of the batches that begin in [from, to), one for each step
// offsets. Replicas that agree on these batches have the same. May run at any time.
func (l *Log) Sums(from, to model.Offset, step int64) ([]uint64, error) {
	if err := l.dropTail(); err != nil {
		return nil, err
	}
	var out []uint64
	for at := from; at < to; at += model.Offset(step) {
		sum, err := l.CRC(at, min(to, at+model.Offset(step)))
		if err != nil {
			return nil, err
		}
		out = append(out, uint64(sum))
	}
	return out, nil
}

// dropTail has all batches that the log holds now read from its files. The newest ones are otherwise read from memory,
// which would hide damage. Only the active segment has a tail.
func (l *Log) dropTail() error {
	l.mu.Lock()
	if l.usable() != nil { // Such a log writes nothing any more.
		l.mu.Unlock()
		return nil
	}
	s := l.active()
	h := s.handle
	h.refs++
	l.mu.Unlock()
	defer l.release(h)
	if err := h.file.settle(); err != nil {
		return l.poison(fmt.Errorf("append to %s: %w", segmentName(s.base), err))
	}
	return nil
}

// lastRecord is the last record of a key.
type lastRecord struct {
	offset    model.Offset
	sum       uint32
	tombstone bool
}

// KeySums are checksums of the last record of each key in [from, to), each counted
// where that record is. They are the same before and after a compaction that knew no
// record from to on. Keys whose last record is a tombstone do not count, for it may be
// gone. Error: ErrTooManyKeys beyond keysMax. May run at any time.
func (l *Log) KeySums(from, to model.Offset, step int64, keysMax int) ([]uint64, error) {
	if err := l.dropTail(); err != nil {
		return nil, err
	}
	var last map[[2]uint64]lastRecord
	seeds := [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	err := l.whileSteady(func() error {
		last = map[[2]uint64]lastRecord{}
		aborted, err := l.abortedBy(from, to)
		if err != nil {
			return err
		}
		var inner error
		err = l.each(max(from, l.LogStart()), min(to, l.LogEnd()), func(h record.Header, batch []byte) bool {
			if h.IsControl() || !aborted.counts(h) {
				return true
			}
			records, err := record.Decode(batch, maxCompactedBatch)
			if err != nil {
				return true // compaction cannot look into it either, and leaves it
			}
			for _, r := range records {
				if r.Key == nil || r.Offset < from || r.Offset >= to {
					continue
				}
				key := [2]uint64{maphash.Bytes(seeds[0], r.Key), maphash.Bytes(seeds[1], r.Key)}
				last[key] = lastRecord{r.Offset, sumOf(r), r.Value == nil}
				if len(last) > keysMax {
					inner = fmt.Errorf("%w: at most %d", ErrTooManyKeys, keysMax)
					return false
				}
			}
			return true
		})
		return errors.Join(err, inner)
	})
	if err != nil {
		return nil, err
	}
	out := make([]uint64, (int64(to-from)+step-1)/step)
	for _, r := range last {
		if !r.tombstone {
			out[int64(r.offset-from)/step] += mix(uint64(r.offset)<<32 ^ uint64(r.sum))
		}
	}
	return out, nil
}

// sumOf is a checksum of all that a reader sees of a record.
func sumOf(r record.Rec) uint32 {
	var size [8]byte
	number := func(sum uint32, n int64) uint32 {
		binary.BigEndian.PutUint64(size[:], uint64(n))
		return record.CRC32C(sum, size[:])
	}
	field := func(sum uint32, b []byte) uint32 { return record.CRC32C(number(sum, int64(len(b))), b) }
	sum := field(field(number(0, r.Timestamp), r.Key), r.Value)
	for _, h := range r.Headers {
		sum = field(field(sum, []byte(h.Key)), h.Value)
	}
	return sum
}

// mix spreads a number over all bits, so that sums of different records differ.
func mix(n uint64) uint64 {
	n = (n ^ n>>30) * 0xbf58476d1ce4e5b9
	n = (n ^ n>>27) * 0x94d049bb133111eb
	return n ^ n>>31
}
