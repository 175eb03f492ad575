package quorum

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

const killedStoreEntries = 6

// killedStore is the files that a killed process has left after a vote and an entry in each term.
type killedStore struct {
	files map[string][]byte
	wal   string // the name of the write-ahead log
	// The last write lies between these offsets. countBefore is the file of the write count before it.
	lastBegin, lastEnd int
	countBefore        []byte
}

func newKilledStore(t *testing.T, keepsOldFormat bool) killedStore {
	s := must(openStore(t.TempDir(), quiet()))(t)
	defer func() { mustDo(t, s.Close()) }()
	s.keepsOldFormat = func() bool { return keepsOldFormat }
	k := killedStore{files: map[string][]byte{}, wal: filepath.Base(s.wal.path)}
	readWAL := func() []byte { return must(readUsed(storeFile{s.wal.path, 32 << 10}))(t) }
	for i := uint64(1); i <= killedStoreEntries; i++ {
		mustDo(t, storeVote(s, i, i, []byte("a candidate")))
		k.lastBegin, _ = scanWAL(readWAL())
		k.countBefore, _ = os.ReadFile(filepath.Join(s.dir, writeCountFile))
		mustDo(t, s.StoreLog(&raft.Log{Index: i, Term: i, Data: bytes.Repeat([]byte("x"), 200*int(i))}))
	}
	k.files[k.wal] = readWAL()
	k.lastEnd, _ = scanWAL(k.files[k.wal])
	for _, name := range []string{"MANIFEST", "KEYREGISTRY", writeCountFile} {
		if content, err := os.ReadFile(filepath.Join(s.dir, name)); err == nil {
			k.files[name] = content
		}
	}
	if isCounted := k.files[writeCountFile] != nil; isCounted == keepsOldFormat {
		t.Fatalf("it keeps the old format: %t, and has %s: %t", keepsOldFormat, writeCountFile, isCounted)
	}
	return k
}

// with writes the files into a new directory, with a changed write-ahead log. Nil leaves that out.
func (k killedStore) with(t *testing.T, change func(wal []byte) []byte) (dir string) {
	dir = t.TempDir()
	for name, content := range k.files {
		if name == k.wal {
			content = change(bytes.Clone(content))
		}
		if content != nil {
			mustDo(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
	}
	return dir
}

func TestStoreThatLacksAnAcknowledgedWriteIsRefused(t *testing.T) {
	t.Parallel()
	k := newKilledStore(t, false)
	damages := map[string]func(wal []byte) []byte{
		"removed": func([]byte) []byte { return nil },
		"emptied": func(wal []byte) []byte { return wal[:0] },
	}
	for _, at := range []int{logHeaderSize, k.lastBegin / 2, k.lastBegin, k.lastBegin + 100, k.lastEnd - 10} {
		damages[fmt.Sprint("a bit at ", at)] = func(wal []byte) []byte { wal[at] ^= 1; return wal }
		damages[fmt.Sprint("a hole at ", at)] = func(wal []byte) []byte { clear(wal[at : at+sectorSize]); return wal }
		damages[fmt.Sprint("zeros from ", at)] = func(wal []byte) []byte { clear(wal[at:]); return wal }
		damages[fmt.Sprint("cut at ", at)] = func(wal []byte) []byte { return wal[:at] }
	}
	for name, damage := range damages {
		dir := k.with(t, damage)
		for start := range 2 { // A refused start must not take the evidence away.
			if s, err := openStore(dir, quiet()); err == nil {
				t.Errorf("%s: start %d has %d of %d entries", name, start+1, s.last, killedStoreEntries)
				mustDo(t, s.Close())
			}
		}
	}
}

// The count of writes may be missing or old: below its format level, and after a power cut.
func TestWrongBitIsFoundWithoutTheCountOfWrites(t *testing.T) {
	t.Parallel()
	k := newKilledStore(t, true)
	wal := bytes.Clone(k.files[k.wal])
	lastCommit := bytes.LastIndex(wal, []byte(commitKey)) - commitKeyOffset
	for at := logHeaderSize; at < lastCommit; at++ {
		wal[at] ^= 1 << (at % 8)
		if committed, sound := scanWAL(wal); isTorn(wal, committed, sound) {
			t.Errorf("a wrong bit in byte %d of %d passes for a torn write", at, k.lastEnd)
		}
		wal[at] ^= 1 << (at % 8)
	}
	dir := k.with(t, func(wal []byte) []byte { wal[k.lastBegin+100] ^= 1; return wal })
	if _, err := openStore(dir, quiet()); err == nil {
		t.Error("the store opens without its last entry")
	}
}

func TestStoreOpensAfterATornWrite(t *testing.T) {
	t.Parallel()
	k := newKilledStore(t, false)
	k.files[writeCountFile] = k.countBefore
	// A kill leaves any prefix of the last write.
	wal := bytes.Clone(k.files[k.wal])
	for at := k.lastEnd - 1; at > k.lastBegin; at-- {
		wal[at] = 0
		if committed, sound := scanWAL(wal); !isTorn(wal, committed, sound) {
			t.Errorf("a write that ends at byte %d of %d passes for damage", at, k.lastEnd)
		}
	}
	// A power cut leaves any of its sectors.
	first := k.lastBegin / sectorSize
	sectors := (k.lastEnd-1)/sectorSize - first + 1
	for lost := range 1 << sectors {
		dir := k.with(t, func(wal []byte) []byte {
			for i := range sectors {
				if begin := (first + i) * sectorSize; lost>>i&1 == 1 {
					clear(wal[max(begin, k.lastBegin) : begin+sectorSize])
				}
			}
			return wal
		})
		s := must(openStore(dir, quiet()))(t)
		vote := must(s.GetUint64([]byte(voteTermKey)))(t)
		if s.last != killedStoreEntries-uint64(min(lost, 1)) || vote != killedStoreEntries {
			t.Errorf("without the sectors %b it has %d entries and the vote of term %d", lost, s.last, vote)
		}
		mustDo(t, s.Close())
	}
}

func TestTornLogIsDamageOnlyIfALaterOneHasWrites(t *testing.T) {
	t.Parallel()
	k := newKilledStore(t, true)
	for _, later := range [][]byte{{}, k.files[k.wal]} {
		k.files["00002"+walSuffix] = later
		s, err := openStore(k.with(t, func(wal []byte) []byte { clear(wal[k.lastBegin+100:]); return wal }), quiet())
		if (err == nil) != (len(later) == 0) {
			t.Errorf("beside a later log of %d bytes: %v", len(later), err)
		}
		if err == nil {
			mustDo(t, s.Close())
		}
	}
}
