package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
)

// Badger takes the first bad record of a write-ahead log for a torn write, and cuts the file there. If it is damage,
// the member forgets entries and votes that it has acknowledged. The two differ: the store syncs each transaction
// before it begins the next, into a file of zeros. So a crash tears only the last one, and what it lacks is zeros.
//
// A record is two bytes of flags, three varints (the lengths of key and value, and an expiry), key, value and CRC32C.

const (
	// commitKey begins the key of the record that ends a transaction. commitKeyOffset is its place in that record.
	commitKey       = "!badger!txn"
	commitKeyOffset = 5
	// sectorSize is the least that a disk writes whole or not at all.
	sectorSize = 512
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checkWALs refuses a write-ahead log that no crash can have left. It changes nothing.
func (s *store) checkWALs() error {
	files, err := s.files(walSuffix)
	if err != nil {
		return err
	}
	// Badger makes the next file at a start, so a second crash can leave an empty one behind a torn one.
	hasLaterWrites := false
	for _, f := range slices.Backward(files) {
		content, err := readUsed(f)
		if err != nil {
			return err
		}
		committed, sound := scanWAL(content)
		isWhole := isZero(content[committed:])
		if !isWhole && (hasLaterWrites || !isTorn(content, committed, sound)) {
			return fmt.Errorf("the write-ahead log %s is damaged or cut short at byte %d", filepath.Base(f.path), sound)
		}
		hasLaterWrites = hasLaterWrites || !isWhole || committed > logHeaderSize
	}
	return nil
}

// readUsed reads a write-ahead log without most of the zeros at its end.
func readUsed(f storeFile) (content []byte, err error) {
	file, err := os.Open(f.path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	size, err := usedSize(file, f.size)
	if err != nil {
		return nil, err
	}
	content = make([]byte, size)
	_, err = file.ReadAt(content, 0)
	return content, err
}

// scanWAL returns where the whole transactions end, and where the sound records do.
func scanWAL(content []byte) (committed, sound int) {
	sound = min(logHeaderSize, len(content))
	committed = sound
	for {
		size, isCommit := parseRecord(content[sound:])
		if size == 0 {
			return committed, sound
		}
		sound += size
		if isCommit {
			committed = sound
		}
	}
}

// parseRecord returns the size of the record with which b begins, or 0 if that is not sound.
func parseRecord(b []byte) (size int, isCommit bool) {
	header := 2
	var numbers [3]int
	for i := range numbers {
		number, width := binary.Uvarint(b[min(header, len(b)):])
		if width <= 0 || number > uint64(len(b)) {
			return 0, false
		}
		numbers[i] = int(number)
		header += width
	}
	end := header + numbers[0] + numbers[1]
	if end+crc32.Size > len(b) || crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return 0, false
	}
	return end + crc32.Size, bytes.HasPrefix(b[header:end], []byte(commitKey))
}

// isTorn reports that what follows the whole transactions can be one interrupted write.
func isTorn(content []byte, committed, sound int) bool {
	// The file has its full length before the first write, and is never filled to the end.
	if isCutShort := !isZero(content[max(committed, len(content)-sectorSize):]); isCutShort {
		return false
	}
	end := nextCommitEnd(content, sound)
	if end == 0 {
		return true
	}
	if hasLaterWrite := !isZero(content[end:]); hasLaterWrite {
		return false
	}
	// The end of the last transaction is on the disk. A power cut may have kept an earlier sector from it.
	for sector := sound - sound%sectorSize; sector+sectorSize < end; sector += sectorSize {
		if isZero(content[max(sector, committed) : sector+sectorSize]) {
			return true
		}
	}
	return false
}

// nextCommitEnd returns the end of the first sound commit record from an offset on, or 0 if there is none.
func nextCommitEnd(content []byte, from int) int {
	for {
		found := bytes.Index(content[from:], []byte(commitKey))
		if found < 0 {
			return 0
		}
		begin := from + found - commitKeyOffset
		if size, isCommit := parseRecord(content[begin:]); isCommit {
			return begin + size
		}
		from += found + 1
	}
}

func isZero(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }
