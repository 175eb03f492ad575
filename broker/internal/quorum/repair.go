package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
)

// Sizes in badger's files.
const (
	logHeaderSize      = 20 // of a write-ahead log and of a value log
	discardSize        = 1 << 20
	keyRegistrySize    = 28 // without keys, as it is here
	manifestHeaderSize = 8
	tableChecksumMax   = 32
)

// repair removes what a kill, a power cut or a full disk leaves half made and badger fails or crashes on. No such file
// holds an entry. It refuses damage that does take entries: badger would crash on it, or go on without them.
func (s *store) repair(opts badger.Options) error {
	least := map[string]int64{"DISCARD": discardSize, badger.KeyRegistryFileName: keyRegistrySize}
	for _, suffix := range []string{walSuffix, ".vlog"} {
		files, err := s.files(suffix)
		if err != nil {
			return err
		}
		for _, f := range files {
			least[filepath.Base(f.path)] = logHeaderSize
		}
	}
	tables, err := s.files(tableSuffix)
	if err != nil {
		return err
	}
	info, err := os.Stat(filepath.Join(s.dir, badger.ManifestFilename))
	if len(tables) == 0 && (err != nil || info.Size() <= manifestHeaderSize) {
		least[badger.ManifestFilename] = manifestHeaderSize
	} else if err := s.checkTables(opts, tables); err != nil {
		return err
	}
	if err := s.checkWALs(); err != nil {
		return err
	}
	for name, size := range least {
		path := filepath.Join(s.dir, name)
		if info, err := os.Stat(path); err == nil && info.Size() < size {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkTables looks whether the manifest is there, and the tables that it names have their ends. Badger deletes every
// table that the manifest does not name. That is right only while its entries are still elsewhere: in a write-ahead log
// that was being flushed, or in the tables of a compaction.
func (s *store) checkTables(opts badger.Options, tables []storeFile) error {
	path := filepath.Join(s.dir, badger.ManifestFilename)
	if _, err := os.ReadFile(path); err != nil { // Badger would call a failed read a wrong magic number.
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	manifest, _, err := badger.ReplayManifestFile(file, opts.ExternalMagicVersion, opts)
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("read %s: %w", badger.ManifestFilename, err)
	}
	if wals, err := s.files(walSuffix); err == nil && len(wals)+len(manifest.Tables) == 0 && len(tables) > 0 {
		return fmt.Errorf("%s names none of the %d tables", badger.ManifestFilename, len(tables))
	}
	for id := range manifest.Tables {
		if err := checkFooter(table.NewFilename(id, s.dir)); err != nil {
			return err
		}
		if err := checkBlocks(table.NewFilename(id, s.dir), id); err != nil {
			return err
		}
	}
	return nil
}

// checkBlocks compares the checksums of a table. Badger does not, and panics on a damaged one in a goroutine of its own.
func checkBlocks(path string, id uint64) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	err = readMaps(func() error {
		t, err := table.OpenInMemoryTable(content, id, &table.Options{ChkMode: options.OnBlockRead})
		if err != nil {
			return err
		}
		return t.VerifyChecksum()
	})
	if err != nil { // Badger's own words are a dump of the index.
		return fmt.Errorf("the table %s does not match its checksums", filepath.Base(path))
	}
	return nil
}

// checkFooter checks the end of a table: index, its length, checksum, its length. Both lengths have four bytes.
func checkFooter(path string) (err error) {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	end := info.Size()
	for _, most := range []int64{tableChecksumMax, end} {
		var length [4]byte
		_, err := file.ReadAt(length[:], end-4)
		if isFailedRead := err != nil && end >= 4; isFailedRead {
			return err
		}
		n := int64(binary.BigEndian.Uint32(length[:]))
		if end -= 4 + n; err != nil || n == 0 || n > most || end < 0 {
			return fmt.Errorf("the table %s of %d bytes is cut short", filepath.Base(path), info.Size())
		}
	}
	return nil
}

// needRoomToOpen refuses a disk without room for the tables that badger makes of the write-ahead logs that it finds.
// On such a disk it first cuts off their unused ends, which badger would do too late. That is often room enough.
func (s *store) needRoomToOpen() error {
	files, err := s.files(walSuffix)
	if err != nil || s.needRoom(int64(len(files))*flushMax) == nil {
		return err
	}
	var used int64
	for _, f := range files {
		size, err := trim(f)
		if err != nil {
			return err
		}
		used += min(2*size, flushMax) // A table has an index beside the entries.
	}
	return s.needRoom(used)
}

// trim cuts the zeros off the end of a write-ahead log, and returns its size.
func trim(f storeFile) (size int64, err error) {
	file, err := os.OpenFile(f.path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if size, err = usedSize(file, f.size); err != nil {
		return 0, err
	}
	return size, file.Truncate(size)
}

// usedSize is the size of a write-ahead log without the zeros at its end. One block of them counts, since the last
// entry may end with some.
func usedSize(file *os.File, fileSize int64) (size int64, err error) {
	const block = 64 << 10
	buffer := make([]byte, block)
	for size = fileSize; size > block; size -= block {
		if _, err := file.ReadAt(buffer, size-block); err != nil {
			return 0, err
		}
		if !isZero(buffer) {
			break
		}
	}
	return min(size+block, fileSize), nil
}
