package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
)

// A write-ahead log that is gone, or has lost its last transactions whole, looks as if they had never been made. So the
// store counts its writes twice: in the database as a part of each write, and afterwards in a file beside it. The file
// is never ahead of a sound database, so it needs no sync.

const (
	writeCountKey  = "WriteCount"
	writeCountFile = "WRITES"
	// writeCountHeader is the magic and the version. The count and a CRC32C follow.
	writeCountHeader = "ISWC\x01"
)

func encodeWriteCount(count uint64) []byte {
	b := binary.BigEndian.AppendUint64([]byte(writeCountHeader), count)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeWriteCount returns 0 for a file that is torn or damaged, which proves nothing.
func decodeWriteCount(b []byte) uint64 {
	if len(b) < len(writeCountHeader)+8 {
		return 0
	}
	count := binary.BigEndian.Uint64(b[len(writeCountHeader):])
	if !bytes.HasPrefix(b, encodeWriteCount(count)) {
		return 0
	}
	return count
}

// checkWriteCount refuses a database that lacks a write which the store has acknowledged.
func (s *store) checkWriteCount() (err error) {
	s.writeCount, err = s.GetUint64([]byte(writeCountKey))
	if err != nil && !errors.Is(err, errKeyNotFound) {
		return err
	}
	b, err := os.ReadFile(filepath.Join(s.dir, writeCountFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if made := decodeWriteCount(b); s.writeCount < made {
		return fmt.Errorf("it holds %d of the %d writes that were made: a file is missing, cut short or damaged",
			s.writeCount, made)
	}
	return nil
}

// commitCounted is commit for a write that the member acknowledges to others.
func (w *writes) commitCounted() error {
	s := w.store
	// A store that has begun goes on counting. After a start, the format level is known only with the first commit.
	if s.writeCount == 0 && s.keepsOldFormat != nil && s.keepsOldFormat() {
		return w.commit()
	}
	s.writeCount++
	if err := w.set(stableKey([]byte(writeCountKey)), binary.BigEndian.AppendUint64(nil, s.writeCount)); err != nil {
		return err
	}
	if err := w.commit(); err != nil {
		return err
	}
	// The write is durable, so a disk without room for the file must not fail it. An older count is still true.
	if err := s.saveWriteCount(); err != nil {
		s.log.Debug("count of the metadata log's writes was not saved", "reason", err.Error())
	}
	return nil
}

// saveWriteCount overwrites the file in place, which takes no new block.
func (s *store) saveWriteCount() error {
	path := filepath.Join(s.dir, writeCountFile)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) && s.needRoom(0) == nil {
		file, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	}
	if err != nil {
		return err
	}
	_, err = file.Write(encodeWriteCount(s.writeCount))
	return errors.Join(err, file.Close())
}
