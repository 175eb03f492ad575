package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const scanBytes = 256 << 10

// errScanEnd ends a scan at its limit, on a batch boundary.
var errScanEnd = errors.New("segment: end of scan")

// scanner walks the batches of one file between two positions, in file order.
type scanner struct {
	f     io.ReaderAt
	at    int64 // of the next batch
	limit int64
	buf   []byte
	from  int64 // position of buf[0]
}

func newScanner(f io.ReaderAt, from, limit int64) *scanner {
	return &scanner{f: f, at: from, limit: limit, from: from}
}

// jump goes on at another position of a file that was changed.
func (s *scanner) jump(at, limit int64) {
	s.at, s.limit, s.from, s.buf = at, limit, at, s.buf[:0]
}

// window returns what is buffered from s.at on, at least n bytes of it unless the
// limit is nearer.
func (s *scanner) window(n int64) ([]byte, error) {
	n = min(n, s.limit-s.at)
	buffered := s.buf[min(s.at-s.from, int64(len(s.buf))):]
	if int64(len(buffered)) >= n {
		return buffered, nil
	}
	want := min(max(n, scanBytes), s.limit-s.at)
	if int64(cap(s.buf)) < want {
		s.buf = make([]byte, want)
	}
	s.buf, s.from = s.buf[:want], s.at
	kept := copy(s.buf, buffered)
	got, err := s.f.ReadAt(s.buf[kept:], s.at+int64(kept))
	s.buf = s.buf[:kept+got]
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read at byte %d: %w", s.at, err)
	}
	return s.buf, nil
}

// badBatch is what a scan meets where no whole, sound batch stands.
type badBatch struct{ err error }

func (b *badBatch) Error() string {
	if r := refusal.As(b.err); r != nil {
		return r.Message // the advice is for clients
	}
	return b.err.Error()
}
func (b *badBatch) Unwrap() error { return b.err }

// next returns the next batch, its checksum verified when check is set, and moves
// on. Without it the records may be cut short; a control batch is always whole and verified.
// The batch is valid until the following call. Errors: errScanEnd, *badBatch, or a fault of the disk.
func (s *scanner) next(check bool) (record.Header, []byte, error) {
	if s.at >= s.limit {
		return record.Header{}, nil, errScanEnd
	}
	b, err := s.window(record.HeaderSize)
	if err != nil {
		return record.Header{}, nil, err
	}
	h, size, err := record.Parse(b)
	if errors.Is(err, record.ErrShort) && size > len(b) {
		if check || h.IsControl() || int64(size) > s.limit-s.at {
			if b, err = s.window(int64(size)); err != nil {
				return record.Header{}, nil, err
			}
			h, size, err = record.Parse(b)
		} else {
			// The header is enough: the records are skipped unread.
			s.at += int64(size)
			return h, b, nil
		}
	}
	if err == nil && (check || h.IsControl()) {
		_, err = record.Check(b)
	}
	if err != nil {
		return h, nil, &badBatch{err}
	}
	s.at += int64(size)
	return h, b[:size:size], nil
}

// expect is next for a segment that was found sound before, where the batch must begin at offset: no checksum covers
// that field. The segment begins at base. Errors: errScanEnd, *CorruptError, or a fault of the disk.
func (s *scanner) expect(base, offset model.Offset, check bool) (record.Header, []byte, error) {
	at := s.at
	h, batch, err := s.next(check)
	if err == nil && h.BaseOffset != offset {
		err = &badBatch{errMisplaced(h.BaseOffset, offset)}
	}
	if bad, isBad := err.(*badBatch); isBad {
		err = &CorruptError{segmentName(base), at, offset, bad}
	}
	return h, batch, err
}

func errMisplaced(got, want model.Offset) error {
	return fmt.Errorf("a batch of offset %d stands where offset %d is next", got, want)
}
